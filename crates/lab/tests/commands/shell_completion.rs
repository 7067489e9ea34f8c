//! Dynamic completion in bash, zsh and fish.

use lab::fixtures::tcpcheck_director::{Director, two_servers};
use lab::fixtures::vrrp_routers::{VRRPD, file, router};
use lab::{Host, SECONDS, wait};

/// Returns the completions of bash, zsh and fish for `line`, one per line. Shell functions stub the line editors'
/// builtins.
#[track_caller]
fn completions(host: &Host, line: &str) -> [String; 3] {
    let tool = line.split(' ').next().unwrap_or_default();
    let function = format!("_{tool}");
    let complete = |shell: &str, script: &str| {
        // fish needs a writable home directory.
        let output = host.run(&["env", "HOME=/run", shell, "-c", script]);
        assert_eq!((output.status, output.stderr.as_str()), (0, ""), "{shell}: {script}: {output}");
        output.stdout.replace("\\:", ":")
    };
    let words = line.split(' ').map(|word| format!("'{word}'")).collect::<Vec<_>>().join(" ");
    let bash = format!(
        "compopt() {{ :; }}; source <({tool} completions bash); COMP_LINE='{line}' COMP_POINT={}; {function}; printf '%s\\n' \"${{COMPREPLY[@]}}\"",
        line.len()
    );
    let zsh = format!(
        "compdef() {{ :; }}; compadd() {{ shift 3; print -rl -- $@; }}; _describe() {{ print -rl -- ${{(P)2}}; }}
         eval \"$({tool} completions zsh)\"; words=({words}); CURRENT=$#words; {function}"
    );
    let fish = format!("{tool} completions fish | source; complete -C '{line}'");
    [complete("bash", &bash), complete("zsh", &zsh), complete("fish", &fish)]
}

#[track_caller]
fn assert_completes(host: &Host, line: &str, values: &[&str]) {
    for found in completions(host, line) {
        for value in values {
            assert!(
                found.lines().any(|l| l.trim().starts_with(value)),
                "'{line}': {value} is not in:\n{found}"
            );
        }
    }
}

#[test]
fn completion_offers_subcommands_options_and_servers() {
    let director = Director::new(&two_servers(""));
    let _servers = (director.serve(1001), director.serve(1002));
    let _watch = director.watch("");
    director.expect(&[1, 2]);
    let host = &director.host;
    assert_completes(host, "ipvsctl ", &["drain", "resume"]);
    assert_completes(host, "ipvsctl -d -t ", &["10.0.0.100:80"]);
    assert_completes(host, "ipvsctl -d -t 10.0.0.100:80 -r ", &["10.0.0.1:80", "10.0.0.2:80"]);
    assert_completes(host, "ipvsctl drain --", &["--remove", "--wait"]);
    assert_completes(host, "ipvsctl drain ", &["10.0.0.1:80"]);
    assert_completes(host, "tcpcheck drain ", &["10.0.0.1:80", "10.0.0.2:80"]);
    assert_completes(host, "tcpcheck check --format ", &["text", "json"]);
    assert_completes(host, "rs-prep probe 10.0.0.100 --dev ", &["lo"]);
    assert_completes(host, "lvs-apply --", &["--dry-run", "--force"]);
    // File arguments complete to paths.
    assert_completes(host, "ipvsctl check /run/checks", &["/run/checks.conf"]);
}

#[test]
fn completion_offers_vrrp_instances() {
    let host = router(&file(100, ""));
    let _vrrpd = host.spawn(VRRPD);
    wait(10 * SECONDS, "vrrpd responds to status queries", || host.run("vrrpd status").status == 0);
    assert_completes(&host, "vrrpd release ", &["VI_1"]);
    assert_completes(&host, "vrrpd ", &["release", "status"]);
}
