//! Invalid input, missing privileges and unusable files are reported and change nothing.

use lab::Lab;

use crate::{has_vip, real_server, state};

#[test]
fn invalid_input_is_reported_and_changes_nothing() {
    let lab = Lab::new();
    let host = real_server(&lab);
    let before = state(&host);
    for (args, status, reason) in [
        ("up", 2, "no VIP was given"),
        ("up 192.168.15.111/24", 2, "must be /32"),
        ("up 2001:db8::111/64", 2, "must be /128"),
        ("up 192.168.15", 2, "is not an address"),
        ("up 127.0.0.1", 2, "a loopback address cannot be a VIP"),
        ("up 192.168.15.111 --label 0123456789abcdef", 2, "the kernel allows at most 15"),
        ("up 10.0.0.1 10.0.0.2 --label lo:7", 2, "--label names one VIP"),
        ("up 2001:db8::111 --label lo:7", 2, "IPv6 addresses have no label"),
        ("up fd00::7 --scope host", 2, "IPv6 addresses have no scope host"),
        ("up 192.168.15.111 --label eth9:1", 2, "the VIP is on lo, so its label must start with that name"),
        ("up ::ffff:10.0.0.1", 2, "an IPv4-mapped (write the IPv4 one) address cannot be a VIP"),
        ("up 192.168.15.255", 1, "it is the broadcast address of 192.168.15.102/21 on ens192"),
        ("up 192.168.15.102", 1, "it is on ens192"),
        ("down", 2, "specify a VIP or --all"),
        ("frobnicate", 2, "unrecognized subcommand"),
        ("probe 192.168.15.111 --dev nope", 1, "there is no interface nope"),
        ("probe 192.168.15.111 --dev lo", 1, "not an Ethernet interface"),
        ("heal 192.168.15.111 --dev ens192", 1, "it is not on this host"),
    ] {
        let output = host.run(&format!("rs-prep {args}"));
        assert_eq!(output.status, status, "{output}");
        assert!(output.stderr.contains(reason), "{output}");
        assert_eq!(state(&host), before, "{output}");
    }
    let unprivileged =
        host.run("setpriv --reuid 65534 --regid 65534 --clear-groups rs-prep up 192.168.15.111");
    assert_eq!(unprivileged.status, 1, "{unprivileged}");
    assert_eq!(unprivileged.stderr.matches("root").count(), 1, "the hint is printed once: {unprivileged}");
    let unprivileged = "setpriv --reuid 65534 --regid 65534 --clear-groups unshare --map-root-user";
    for args in [
        "up 192.168.15.111",
        "up 192.168.15.111 --state-dir /dev/shm/own",
        "probe 192.168.15.111 --dev ens192",
    ] {
        let root = host.run(&format!("{unprivileged} rs-prep {args}"));
        assert_eq!(root.status, 1, "{root}");
        assert!(root.stderr.contains("root lacks this capability here"), "{root}");
        assert!(!root.stderr.contains("as root"), "{root}");
    }
    let reader = host.run("setpriv --reuid 65534 --regid 65534 --clear-groups rs-prep check 192.168.15.111");
    assert_eq!(reader.status, 1, "{reader}");
    assert!(reader.stdout.contains("[vip-missing]"), "{reader}");
}

#[test]
fn corrupt_state_file_changes_nothing() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("rs-prep up 192.168.15.111");
    let before = state(&host);
    host.sh("for f in /run/rs-prep/*.json; do echo '{' > $f; done");
    for subcommand in ["up 192.168.15.112", "down 192.168.15.111"] {
        let output = host.run(&format!("rs-prep {subcommand}"));
        assert_eq!(output.status, 1, "{output}");
        assert!(output.stderr.contains("the state file is corrupt"), "{output}");
        assert_eq!(state(&host), before);
    }
}

#[test]
fn read_only_proc_is_reported_and_changes_nothing() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("mount -o bind,ro /proc/sys /proc/sys");
    host.ok("mount -o remount,bind,ro /proc/sys");
    let up = host.run("rs-prep up 192.168.15.111");
    assert_eq!(up.status, 1, "{up}");
    assert!(up.stderr.contains("/proc/sys is mounted read-only"), "{up}");
    assert_eq!(up.stderr.matches("Read-only file system").count(), 1, "each cause is reported once: {up}");
    assert!(!has_vip(&host));
    let fix = host.run("rs-prep check 192.168.15.111 --fix --json");
    assert_eq!(fix.status, 1, "{fix}");
    assert!(fix.stderr.contains("/proc/sys is mounted read-only"), "{fix}");
    for part in
        ["\"ready\":false", "\"code\":\"vip-missing\"", "\"error\":\"not done, everything is as it was"]
    {
        assert!(fix.stdout.contains(part), "{part}: {fix}");
    }
}
