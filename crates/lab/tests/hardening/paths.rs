//! Links and named pipes of other users, and paths that must keep working.

use lab::fixtures::tcpcheck_director::two_servers;
use lab::fixtures::vrrp_routers::{VRRPD, file, holds, router};
use lab::{Host, Lab, SECONDS, wait};

use crate::shell;

/// Creates `private/secret` for root only, the user's directory `home`, and the sticky directory `tmp`.
fn prepare(host: &Host) {
    shell(
        host,
        "mkdir -m 700 private; echo 4711 >private/secret; mkdir -m 1777 tmp; install -d -o 65534 home",
    );
}

#[test]
fn commands_refuse_links_and_pipes_of_other_users() {
    let host = Lab::new().host("d", &["10.0.0.101/24"]);
    prepare(&host);
    shell(
        &host,
        "user ln -s ../private/secret home/file; user ln -s ../private home/dir; user ln -s ../private/new home/dangling
         user ln -s ../private/secret tmp/file; user ln -s /proc/self/maps home/proc; user ln -s /dev/zero home/device
         user mkfifo home/pipe; ln -s home/file chain
         install -m 600 private/secret private/hard; ln private/hard home/hard",
    );
    for (command, paths) in [
        (
            "ipvsctl metrics -o",
            "home/file home/dir/secret home/dangling tmp/file home/pipe home/device chain",
        ),
        ("vrrpd check", "home/file home/dir/secret home/proc home/pipe home/device home/hard"),
        ("ipvsctl apply", "home/file home/pipe"),
        ("rs-prep up 10.0.0.100 --state-dir", "home/dir"),
        ("rs-prep persist 10.0.0.100 --format sysctl.d --write --root", "home/dir"),
    ] {
        for path in paths.split(' ') {
            let result = host.run(&format!("{command} /run/t/{path}"));
            let output = result.to_string();
            assert_ne!(result.status, 0, "{output}");
            assert!(output.contains("refusing"), "{output}");
            assert!(!output.contains("4711"), "{output}");
        }
    }
    assert_eq!(shell(&host, "ls -A private; cat private/secret"), "hard\nsecret\n4711\n");
}

#[test]
fn legitimate_links_and_streams_work() {
    let host = Lab::new().host("d", &["10.0.0.101/24"]);
    prepare(&host);
    host.write("/run/t/public.conf", &two_servers(""));
    shell(
        &host,
        "chmod 644 public.conf; cp public.conf private/a.conf; ln -s ../private/a.conf home/of-root
         user mkdir -m 700 home/v1; user install -m 600 public.conf home/v1/a.conf
         user ln -s v1 home/current; user ln -s ../public.conf home/public
         for path in home/of-root home/current/a.conf home/public; do tcpcheck check $path; done
         tcpcheck check <(cat public.conf); cat public.conf | tcpcheck check /dev/stdin
         user ln -s v1/ipvs.prom home/ipvs.prom; ipvsctl metrics -o home/ipvs.prom; test -s home/v1/ipvs.prom",
    );
}

#[test]
fn vrrpd_starts_without_touching_planted_files() {
    let track =
        |name: &str| format!("track_file {name} {{\nfile /run/t/home/{name}\ninit_file 0 overwrite\n}}\n");
    let names = ["link", "pipe", "own"];
    let notify = "global_defs {\nvrrp_notify_fifo /run/t/home/dir/fifo\n}\n";
    let instance = file(100, &format!("track_file {{\n{}\n}}", names.join("\n")));
    let host = router(&(names.map(track).concat() + notify + &instance));
    prepare(&host);
    shell(
        &host,
        "user ln -s ../private/secret home/link; user ln -s ../private home/dir; user mkfifo -m 666 home/pipe
         user sh -c 'echo 5 >home/own; chmod 666 home/own'",
    );
    let daemon = host.spawn(VRRPD);
    wait(10 * SECONDS, "the host holds the VIP", || holds(&host));
    daemon.wait_for_line("track_file link: /run/t/home/link: refusing", 5 * SECONDS);
    assert_eq!(shell(&host, "ls -A private; cat private/secret home/own"), "secret\n4711\n0\n");
    assert_eq!(shell(&host, "stat -c %u home/own"), "65534\n");
}

#[test]
fn state_of_another_user_is_not_acted_on() {
    let host = Lab::new().host("r", &["10.0.0.1/24"]);
    prepare(&host);
    shell(&host, "rs-prep up 10.0.0.100 --state-dir tmp/state; chown 65534 tmp/state tmp/state/*.json");
    let result = host.run("rs-prep down --all --state-dir /run/t/tmp/state");
    assert!(result.stderr.contains("refusing a state file owned by user 65534"), "{result}");
}
