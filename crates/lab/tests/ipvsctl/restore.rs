//! Saving and restoring rules with `-S` and `-R`.

use crate::host;

#[test]
fn restore_continues_and_reports_each_failed_line() {
    let host = host();
    let input = "# the cluster\n-A -t 10.0.0.9:80 -s rr\n  # more\n-A -t bad\n-A -t 10.0.0.9:81 -s bogus\n\
                 -Q\nnonsense\n-A -t 10.0.0.9:82 -t 10.0.0.9:83\n-a -t 10.0.0.9:80 -r 10.0.0.7 -w 3\n";
    let output = host.input("ipvsctl -R", input);
    assert_eq!(output.status, 1, "{output}");
    let named: Vec<&str> = output.stderr.lines().map(|l| l.split(": ").nth(1).unwrap_or_default()).collect();
    assert_eq!(named, ["line 4", "line 5", "line 6", "line 7", "line 8"], "{output}");
    assert!(output.stderr.contains("modprobe ip_vs_bogus"), "{output}");
    assert_eq!(host.ok("ipvsadm -Sn"), "-A -t 10.0.0.9:80 -s rr\n-a -t 10.0.0.9:80 -r 10.0.0.7:80 -g -w 3\n");
    assert_eq!(host.input("ipvsctl -R", "# nothing\n\n-A -f 3\n").status, 0);
}

#[test]
fn restore_accepts_whole_commands() {
    let host = host();
    let output = host.input("ipvsctl -R", "ipvsctl -A -f 1 -s rr\nipvsadm -A -f 2 -s rr\n");
    assert_eq!(output.status, 0, "{output}");
    assert_eq!(host.ok("ipvsctl -Sn"), "-A -f 1 -s rr\n-A -f 2 -s rr\n");
}

#[test]
fn save_and_restore_round_trip() {
    let host = host();
    let rules = "-A -t 10.0.0.9:80 -s sh -b sh-port,flag-3\n-a -t 10.0.0.9:80 -r 10.0.0.7:80 -g -w 1 -x 20 -y 10\n\
                 -A -f 4294967295 -s rr\n";
    assert_eq!(host.input("ipvsctl -R", rules).status, 0);
    let saved = host.ok("ipvsctl -Sn");
    let mut lines: Vec<&str> = saved.lines().collect();
    lines.sort_unstable();
    let mut expected: Vec<&str> = rules.lines().collect();
    expected.sort_unstable();
    assert_eq!(lines, expected);
    assert!(host.ok("ipvsctl -Ln").contains("FWM  4294967295 rr\n"));
    let table = host.ok("ipvsctl list --json");
    host.ok("ipvsctl -C");
    assert_eq!(host.input("ipvsctl -R", &saved).status, 0);
    assert_eq!(host.ok("ipvsctl list --json"), table);
}

#[test]
fn restore_accepts_bom_and_any_line_ending() {
    let host = host();
    let rules = "-A -f 1 -s rr\n-A -f 2 -s rr\n";
    for text in [format!("\u{feff}{rules}"), rules.replace('\n', "\r"), rules.replace('\n', "\r\n")] {
        host.ok("ipvsctl -C");
        assert_eq!(host.input("ipvsctl -R", &text).status, 0, "{text:?}");
        assert_eq!(host.ok("ipvsctl -Sn"), rules, "{text:?}");
    }
}
