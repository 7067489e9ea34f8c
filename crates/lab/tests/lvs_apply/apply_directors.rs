//! examples/scripts/apply-directors.sh. The story `recommended` runs it with a real sshd.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units::OPTIONS_FILE;
use lab::{Host, bin, source};

use crate::cluster::Cluster;
use crate::files::{Files, INSTALLED, NEW_VIP, Setup, VIP, edit, leaves_etc_alone, read_both};

/// A stand-in for ssh, whose host is the PID of a lab host.
const SSH: &str = "#!/bin/sh\nexec nsenter --target \"$3\" --all sh -c \"$4\"\n";

/// A stand-in for RHEL's sudo, for a user who may run only lvs-apply.
const SUDO: &str = "#!/bin/sh\ncase $2 in /*/lvs-apply) shift; exec \"$@\";; esac\nexit 1\n";

/// Returns the directory in which the script runs.
fn directory(first_director: &Host) -> PathBuf {
    let directory = std::env::temp_dir().join(format!("ssh-{}", first_director.pid()));
    fs::create_dir_all(&directory).expect("a directory");
    directory
}

fn apply(rules: &str, directors: [&Host; 2]) -> (bool, String) {
    apply_with(&[], rules, directors)
}

/// Runs the script as a user who needs sudo, and returns whether it has succeeded and what it has printed.
fn apply_with(flags: &[&str], rules: &str, directors: [&Host; 2]) -> (bool, String) {
    let directory = directory(directors[0]);
    for (name, script) in [("ssh", SSH), ("sudo", SUDO), ("id", "#!/bin/sh\necho 1000\n")] {
        fs::write(directory.join(name), script).expect("a script");
        fs::set_permissions(directory.join(name), fs::Permissions::from_mode(0o755)).expect("a mode");
    }
    fs::write(directory.join("rules"), rules).expect("a file");

    let commands = bin("lvs-apply").with_file_name("");
    let output = Command::new(source("examples/scripts/apply-directors.sh"))
        .current_dir(&directory)
        .args(flags)
        .arg("rules")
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

#[test]
fn options_add_a_vip_and_retire_it() {
    let cluster = Cluster::running(Setup::Recommended);
    let backup = cluster.start_backup();
    let directors = [&cluster.master.host, &backup.host];
    let install = |flags: &[&str], files: &Files| {
        fs::write(directory(directors[0]).join("options"), files.options()).expect("a file");
        let (has_succeeded, said) = apply_with(flags, &files.rules(), directors);

        assert!(has_succeeded, "{said}");
        for host in directors {
            assert_eq!(read_both(host, INSTALLED), [files.rules(), files.options()]);
        }
    };

    cluster.prepare_servers(NEW_VIP);
    cluster.without_failed_request(|| install(&["--options", "options"], &cluster.files.with_new_site()));
    cluster.wait_for_service(NEW_VIP);

    let (has_succeeded, said) = apply_with(&["--yes"], &cluster.files.rules(), directors);
    assert!(
        !has_succeeded && said.contains("apply-directors.sh --options") && !said.contains("--edit"),
        "{said}"
    );

    cluster.without_failed_request(|| install(&["--options", "options", "--yes"], &cluster.files));
    assert!(!directors[0].holds("10.0.0.112"));
}

#[test]
fn directors_with_different_priorities_need_a_file_each() {
    let cluster = Cluster::running(Setup::Recommended);
    let mut backup = cluster.start_backup();
    backup.daemons.clear();
    edit(&backup.host, OPTIONS_FILE, " --vrid", "\r\n\t--priority 90 --vrid");
    backup.start(Setup::Recommended);
    let directors @ [master, backup] = [&cluster.master.host, &backup.host];

    let options = directors.map(|host| host.read(OPTIONS_FILE).replace("timeout 1s", "timeout 2s"));
    for (host, text) in directors.iter().zip(&options) {
        fs::write(directory(master).join(format!("options.{}", host.pid())), text).expect("a file");
    }

    let flags = ["--yes", "--options", &format!("options.{}", master.pid())];
    let (has_succeeded, said) =
        leaves_etc_alone(backup, || apply_with(&flags, &cluster.files.rules(), directors));
    assert!(!has_succeeded && said.contains("--priority 90") && said.contains("'options.{}'"), "{said}");

    let (has_succeeded, said) = apply_with(&["--options", "options.{}"], &cluster.files.rules(), directors);
    assert!(has_succeeded, "{said}");
    assert_eq!(directors.map(|host| host.read(OPTIONS_FILE)), options);
}
