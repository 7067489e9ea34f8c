//! No hint, log or diagnosis prints a secret.

use lab::fixtures::example_cluster::FILE;
use lab::fixtures::units::{self, OPTIONS_FILE};
use lab::{Host, Lab};

/// Every secret contains this text. It is short, because VRRP truncates a password to 8 bytes.
const MARKER: &str = "Zq7x";
/// The marker as text, in hexadecimal, and as a list of bytes in JSON and in Rust's debug output.
const ENCODINGS: [&str; 4] = [MARKER, "5a713778", "90,113,55,120", "90, 113, 55, 120"];

const REPORTS: [&str; 15] = [
    "vrrpd is-master -q",
    "vrrpd status",
    "vrrpd status --json",
    "vrrpd metrics",
    "vrrpd check",
    "vrrpd check --plan",
    "tcpcheck status --json",
    "tcpcheck metrics",
    "tcpcheck explain 10.0.0.1:80",
    "tcpcheck check",
    "tcpcheck check --plan",
    "lvs-doctor --json",
    "lvs-apply -n",
    "lvs-apply -n --json",
    "vrrpd reload --all",
];

/// `SECRET` stands for a secret, and `HEX` for one in hexadecimal. The scripts fail, and both passwords have a second word,
/// so that there are messages about them.
const CONFIG: &str = r#"
global_defs {
    startup_script "/bin/false SECRET"
    shutdown_script "/bin/false SECRET"
}
SSL {
    password SECRET SECRET
}
vrrp_script web {
    script "/bin/false --token SECRET"
    weight -1
}
vrrp_instance PASS {
    interface ens192
    virtual_router_id 51
    authentication {
        auth_type PASS
        auth_pass SECRET SECRET
    }
    virtual_ipaddress {
        10.0.0.100
    }
    track_script {
        web
    }
    notify_master "/bin/false SECRET"
    notify_backup "TOKEN=SECRET /bin/false"
}
$PASSWORD=SECRET-too-long
vrrp_instance AH {
    interface ens192
    virtual_router_id 52
    authentication {
        auth_type AH
        auth_pass $PASSWORD
    }
    virtual_ipaddress {
        10.0.0.99
    }
}
vrrp_instance HMAC {
    interface ens192
    virtual_router_id 53
    auth_hmac {
        key 1 SECRET-0123456789abcdef0123456789abcdef
        key 2 hex:HEX0123456789abcdef0123456789abcdef0123456789abcdef012345
        key 3 file:/etc/secret
        active_key 1
    }
    virtual_ipaddress {
        10.0.0.98
    }
}
virtual_server 10.0.0.100 80 {
    lb_kind DR
    protocol TCP
    delay_loop 1
    quorum_down "/bin/false SECRET"
    real_server 10.0.0.1 80 {
        notify_down "/bin/false SECRET"
        MISC_CHECK {
            misc_path "/bin/false SECRET"
        }
        SSL_GET {
            retry 0
            url {
                path /
            }
        }
    }
}
"#;

/// Writes a file and /etc/secret. Each `version` has other secrets.
fn write_secrets(host: &Host, path: &str, template: &str, version: u8) {
    let (secret, hex) = (format!("{MARKER}{version}"), format!("{}{version:02x}", ENCODINGS[1]));
    host.write(path, &template.replace("SECRET", &secret).replace("HEX", &hex));
    host.write("/etc/secret", &secret.repeat(8));
}

#[track_caller]
fn assert_no_secret(text: &str) {
    for encoding in ENCODINGS {
        assert!(!text.contains(encoding), "{encoding} is in:\n{text}");
    }
}

/// Runs the [`REPORTS`], of which one must print `expected`, and none a secret.
#[track_caller]
fn search_reports(host: &Host, expected: &str) {
    let outputs = REPORTS.map(|command| host.run(command).to_string());
    for output in &outputs {
        assert_no_secret(output);
    }
    assert!(outputs.concat().contains(expected), "{expected} is not in:\n{}", outputs.join("\n"));
}

#[test]
fn no_output_has_a_secret_before_the_start_or_after_its_change() {
    let options =
        |password| format!("VRRPD_OPTIONS=\"-v --interface ens192 --vrid 51 --vip 10.0.0.100 {password}\"\n");
    for (path, template, names, after_change) in [
        (FILE, CONFIG.to_owned(), &units::DIRECTOR[..], "reloaded: 3 instances"),
        (OPTIONS_FILE, options("--password SECRET"), &["vrrpd"], "--password needs a restart"),
        (OPTIONS_FILE, options("--password-file /etc/secret"), &["vrrpd"], "reloaded: 1 instance"),
    ] {
        let lab = Lab::new();
        let _server = lab.real_server("server", &["10.0.0.1/24"], "10.0.0.100", &[]);
        let host = &lab.host("director", &["10.0.0.101/24"]);
        host.ok("mkdir -p /etc/keepalived");
        units::write_options(host, "", "-v");
        write_secrets(host, path, &template, 1);
        search_reports(host, "to start vrrpd, run: vrrpd");

        let daemons: Vec<_> = names.iter().map(|unit| units::start(host, unit)).collect();
        host.ok("vrrpd is-master --wait 20s");
        write_secrets(host, path, &template, 2);
        search_reports(host, after_change);
        for daemon in daemons {
            daemon.stop(10 * lab::SECONDS);
            assert_no_secret(&daemon.log());
        }
    }
}
