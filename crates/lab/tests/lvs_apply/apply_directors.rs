//! examples/scripts/apply-directors.sh. The story `recommended` runs it with a real sshd.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use lab::fixtures::readme_setup::RULES_FILE;
use lab::{Host, bin, source};

use crate::cluster::Cluster;
use crate::files::{Setup, VIP, leaves_etc_alone};

/// A stand-in for ssh, whose host is the PID of a lab host.
const SSH: &str = "#!/bin/sh\nexec nsenter --target \"$3\" --all sh -c \"$4\"\n";

/// A stand-in for RHEL's sudo, for a user who may run only lvs-apply.
const SUDO: &str = "#!/bin/sh\ncase $2 in /*/lvs-apply) shift; exec \"$@\";; esac\nexit 1\n";

/// Runs the script as a user who needs sudo, and returns whether it has succeeded and what it has printed.
fn apply(rules: &str, directors: [&Host; 2]) -> (bool, String) {
    let directory = std::env::temp_dir().join(format!("ssh-{}", directors[0].pid()));
    fs::create_dir_all(&directory).expect("a directory");
    for (name, script) in [("ssh", SSH), ("sudo", SUDO), ("id", "#!/bin/sh\necho 1000\n")] {
        fs::write(directory.join(name), script).expect("a script");
        fs::set_permissions(directory.join(name), fs::Permissions::from_mode(0o755)).expect("a mode");
    }
    fs::write(directory.join("rules"), rules).expect("a file");

    let commands = bin("lvs-apply").with_file_name("");
    let output = Command::new(source("examples/scripts/apply-directors.sh"))
        .arg(directory.join("rules"))
        .args(directors.map(|host| host.pid().to_string()))
        .env("PATH", format!("{}:{}:/usr/sbin:/usr/bin:/sbin:/bin", directory.display(), commands.display()))
        .stdin(Stdio::null())
        .output()
        .expect("the script");
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).expect("text"))
}

#[test]
fn file_must_pass_on_all_directors_and_reaches_the_master_last() {
    let mut cluster = Cluster::running(Setup::Recommended);
    let backup = cluster.start_backup();
    cluster.add_server(3, &[VIP]);
    let (master, backup) = (&cluster.master.host, &backup.host);
    let rules = cluster.files.with_servers(&[1, 2, 3]).rules();

    // Only the director that is named last cannot reach the new server.
    backup.ok("ip route add unreachable 10.0.0.3");
    let (has_succeeded, said) =
        leaves_etc_alone(master, || leaves_etc_alone(backup, || apply(&rules, [master, backup])));
    assert!(!has_succeeded && said.contains("no director is changed"), "{said}");
    backup.ok("ip route delete unreachable 10.0.0.3");

    let (has_succeeded, said) = apply(&cluster.files.with_servers(&[1]).rules(), [master, backup]);
    assert!(
        !has_succeeded && said.contains("apply-directors.sh --yes") && !said.contains("--rules"),
        "{said}"
    );

    let order = [backup, master].map(|host| format!("Applying on {}", host.pid()));
    cluster.without_failed_request(|| {
        for _ in 0..2 {
            let (has_succeeded, said) = apply(&rules, [master, backup]);
            assert!(
                has_succeeded && said.lines().filter(|line| line.starts_with("Applying")).eq(&order),
                "{said}"
            );
        }
    });
    assert_eq!([master, backup].map(|host| host.read(RULES_FILE)), [rules.as_str(); 2]);
}
