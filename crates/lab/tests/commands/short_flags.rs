//! `-q` and `-n` mean the same in every command that has them.

use lab::fixtures::tcpcheck_director::{Director, two_servers};
use lab::fixtures::vrrp_routers::{VRRPD, file, router};
use lab::{Host, Lab};

/// Asserts that `-q` removes the output of a command, but neither its errors nor its exit status.
#[track_caller]
fn assert_quiet(host: &Host, command: &str, status: i32) {
    let (normal, quiet) = (host.run(command), host.run(&format!("{command} -q")));
    assert_eq!(normal.status, status, "{normal}");
    assert_eq!((quiet.status, quiet.stdout.as_str(), &quiet.stderr), (status, "", &normal.stderr), "{quiet}");
}

#[test]
fn quiet_tcpcheck_status_only_sets_the_exit_status() {
    let director = Director::new(&two_servers(""));
    assert_quiet(&director.host, "tcpcheck status", 1);
    let (_first, _watch) = (director.serve(1001), director.watch(""));
    director.expect(&[1]);
    assert_quiet(&director.host, "tcpcheck status", 1);
    let _second = director.serve(1002);
    director.expect(&[1, 2]);
    assert_quiet(&director.host, "tcpcheck status", 0);
}

#[test]
fn quiet_vrrpd_status_only_sets_the_exit_status() {
    let host = router(&file(100, ""));
    assert_quiet(&host, "vrrpd status", 1);
    let _vrrpd = host.spawn(VRRPD);
    host.ok("vrrpd is-master --wait 20s");
    assert_quiet(&host, "vrrpd status", 0);
}

#[test]
fn quiet_status_conflicts_with_other_output() {
    let host = Lab::new().bare_host("h");
    for tool in ["tcpcheck", "vrrpd"] {
        for option in ["--json", "--watch"] {
            let output = host.run(&format!("{tool} status --quiet {option}"));
            assert!(output.status == 2 && output.stderr.contains("cannot be used with"), "{output}");
        }
    }
}

#[test]
fn ipvsctl_apply_n_is_a_dry_run() {
    let host = Lab::new().host("d", &["10.0.0.1/24"]);
    host.write("/run/rules", "-A -t 10.0.0.100:80 -s rr\n");
    assert_eq!(host.ok("ipvsctl apply -n /run/rules"), "-A -t 10.0.0.100:80 -s rr\n");
    assert_eq!(host.ok("ipvsctl -Sn"), "");
}
