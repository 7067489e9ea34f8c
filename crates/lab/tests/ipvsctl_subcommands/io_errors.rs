//! Unwritable output and oversized input.

use lab::Lab;

use crate::Cluster;

#[test]
fn write_errors_fail_and_device_files_are_kept() {
    let cluster = Cluster::new("-s rr");
    for command in [
        "-h",
        "apply --help",
        "check /dev/null",
        "metrics",
        "metrics -o -",
        "metrics -o /dev/full",
        "list --json",
    ] {
        let full = cluster.director.sh(&format!("ipvsctl {command} >/dev/full"));
        assert_eq!(full.status, 1, "{command}: {full}");
        assert!(full.stderr.contains("No space left"), "{command}: {full}");
    }
    cluster.director.ok("ipvsctl metrics -o /dev/null");
    assert_eq!(cluster.director.sh("test -c /dev/null && test -c /dev/full && ! test -e -").status, 0);
}

#[test]
fn oversized_line_is_rejected_early() {
    let director = &Lab::new().host("d", &["10.0.0.1/24"]);
    for command in ["ipvsctl -R", "ipvsctl apply -", "ipvsctl check -", "ipvsctl export -f rules -"] {
        let limited = format!("ulimit -v 200000; {{ echo '-A -f 1'; tr '\\0' x </dev/zero; }} | {command}");
        let output = director.run(&["bash", "-c", &limited]);
        let printed = output.stderr.clone() + &output.stdout;
        assert!(output.status == 2 && printed.contains("line 2 has more than 1 MiB"), "{output}");
    }
    assert_eq!(
        director.ok("ipvsctl -Sn"),
        "-A -f 1 -s wlc\n",
        "-R applies the lines before the oversized one"
    );
}
