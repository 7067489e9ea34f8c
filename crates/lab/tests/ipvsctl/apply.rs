//! `ipvsctl apply`, `diff` and `check`.

use crate::{FILE, host};

#[test]
fn apply_is_minimal_and_idempotent() {
    let host = host();
    host.write("/run/k.conf", FILE);
    host.ok("ipvsctl -A -f 9 -s rr");
    let wanted = "-A -t 10.0.0.9:80 -s rr -p 60\n-a -t 10.0.0.9:80 -r 10.0.0.7:80 -g -w 2\n\
                  -a -t 10.0.0.9:80 -r 10.0.0.8:80 -g -w 1\n";
    assert_eq!(host.ok("ipvsctl apply --dry-run /run/k.conf"), wanted);
    let differs = host.run("ipvsctl diff /run/k.conf");
    assert_eq!((differs.status, differs.stdout.as_str()), (1, wanted), "{differs}");
    assert_eq!(host.ok("ipvsctl apply /run/k.conf"), wanted);
    assert_eq!(host.ok("ipvsctl apply /run/k.conf"), "nothing to do\n");
    assert_eq!(host.run("ipvsctl diff /run/k.conf").status, 0);
    assert!(host.ok("ipvsadm -Ln").contains("FWM  9 rr"), "foreign services are kept");
    assert_eq!(host.ok("ipvsctl apply --prune /run/k.conf"), "-D -f 9\n");

    let json = host.ok("ipvsctl list --json");
    let rules = host.ok("ipvsctl -Sn");
    host.ok("ipvsctl -C");
    assert_eq!(host.input("ipvsctl apply -", &json).status, 0);
    assert_eq!(host.input("ipvsctl diff --prune -", &rules).status, 0);
    let patch = host
        .input("ipvsctl diff --prune -", "-A -t 10.0.0.9:80 -s rr -p 60\n-a -t 10.0.0.9:80 -r 10.0.0.6\n")
        .stdout;
    host.load_rules(&patch);
    assert_eq!(
        host.ok("ipvsctl -Sn"),
        "-A -t 10.0.0.9:80 -s rr -p 60\n-a -t 10.0.0.9:80 -r 10.0.0.6:80 -g -w 1\n"
    );
}

#[test]
fn invalid_input_reports_all_errors_and_changes_nothing() {
    let host = host();
    let output = host.input("ipvsctl apply --prune -", "-A -t 10.0.0.9:80\n-A -t bad\n-A -t 10.0.0.9:80\n");
    assert_eq!(output.status, 2, "{output}");
    assert!(output.stderr.contains("input:2: ") && output.stderr.contains("input:3: "), "{output}");
    let output = host.input("ipvsctl diff -", "virtual_server nonsense 80 {\n}\n");
    assert_eq!(output.status, 2, "{output}");
    assert!(output.stderr.contains("input:1:16: error"), "{output}");
    assert_eq!(host.run("ipvsctl diff /run/nothing-here").status, 2);
    for subcommand in ["apply", "apply --dry-run", "diff", "check"] {
        let output = host.input(&format!("ipvsctl {subcommand}"), "-A -t 10.0.0.9:80\n");
        assert!(output.stderr.contains("write '-' to read standard input"), "{subcommand}: {output}");
    }
    // A parent with the same standard input may be sudo or a shell loop. ipvsctl must not consume its lines.
    let script = "while read -r line; do ipvsctl apply; ipvsctl check; echo $line; done";
    let output = host.input(&["sh", "-c", script], "one\ntwo\nthree\n");
    let reported = |text: &str| output.stdout.lines().any(|line| line == text);
    assert!(["one", "two", "three"].into_iter().all(reported), "{output}");
    assert_eq!(
        output.stderr.matches("write '-'").count(),
        4,
        "both subcommands, until the last line is read: {output}"
    );
    assert_eq!(host.ok("ipvsctl -Sn"), "");
}

#[test]
fn failed_apply_reports_progress_and_rolls_back() {
    let host = host();
    host.ok("ipvsctl -A -t 10.0.0.9:80 -s rr");
    let before = host.ok("ipvsctl -Sn");
    let file = "-A -t 10.0.0.9:80 -s wlc\n-A -t 10.0.0.9:81 -s bogus\n";
    for option in ["", "--rollback", "--no-rollback --rollback"] {
        let output = host.input(&format!("ipvsctl apply {option} -"), file);
        assert_eq!(output.status, 1, "{output}");
        for part in
            ["done      -E -t 10.0.0.9:80 -s wlc", "FAILED    -A -t 10.0.0.9:81 -s bogus", "rolled back"]
        {
            assert!(output.stderr.contains(part), "{output}");
        }
        assert_eq!(host.ok("ipvsctl -Sn"), before);
    }

    assert_eq!(host.input("ipvsctl apply --no-rollback -", file).status, 1);
    assert_eq!(host.ok("ipvsctl -Sn"), "-A -t 10.0.0.9:80 -s wlc\n");
}

/// `ipvsctl check` validates only what affects the IPVS table, and reports the same findings as `tcpcheck check`.
#[test]
fn check_fails_only_for_ipvs_errors() {
    let host = host();
    let router = "vrrp_instance V {\n  interface nope0\n  virtual_router_id 500\n}\n";
    let service = "virtual_server 10.0.0.9 80 {\n  protocol TCP\n  real_server 10.0.0.x 80 {\n  }\n}\n";
    host.write("/run/router.conf", router);
    host.write("/run/both.conf", &format!("global_defs {{\n  nonsense\n}}\n{router}{service}"));
    for (file, status, codes) in [
        ("/run/router.conf", 0, &[][..]),
        ("/run/both.conf", 2, &["unknown-keyword", "no-real-server", "bad-address"]),
        ("/run/nothing-here", 2, &["unreadable"]),
    ] {
        let output = host.run(&format!("ipvsctl check {file} --format json --strict"));
        assert_eq!((output.status, output.stderr.as_str()), (status, ""), "{output}");
        let reported: Vec<&str> = output.stdout.lines().collect();
        assert_eq!(reported.len(), codes.len(), "{output}");
        let checked = host.run(&format!("tcpcheck check --config {file} --format json")).stdout;
        for (line, code) in reported.iter().zip(codes) {
            assert!(
                line.contains(&format!("\"code\":\"{code}\"")) && checked.contains(line),
                "{line}: {checked}"
            );
        }
    }
    // Warnings fail the check only with --strict.
    host.write("/run/seed.conf", include_str!("../../../../examples/seed-keepalived.conf"));
    let output = host.run("ipvsctl check /run/seed.conf");
    assert!(output.status == 0 && output.stdout.contains("warning"), "{output}");
    assert_eq!(host.run("ipvsctl check /run/seed.conf --strict").status, 1);
    // rs-prep reports on the host, so configuration findings go to standard error.
    let output = host.run("rs-prep check --config /run/both.conf");
    assert!(output.status == 2 && output.stderr.contains("[bad-address]"), "{output}");
}
