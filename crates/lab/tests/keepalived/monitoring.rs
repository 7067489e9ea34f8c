//! The dump files and SNMP objects that monitoring software reads.

use lab::fixtures::vrrp_routers::{file, holds};
use lab::{SECONDS, wait};

use crate::{BINARIES, CONF, PID, VRRP_PID, dump_parsers, host};

#[test]
fn dump_files_match_keepalived() {
    let conf = "vrrp_script ok {\n script /bin/true\n interval 5\n timeout 60\n }\n".to_owned()
        + &file(100, "track_script {\n ok\n }\n virtual_ipaddress_excluded {\n 192.168.15.112/24\n }");
    let conf = "global_defs {\n script_user root\n enable_script_security\n }\n".to_owned() + &conf;
    let seen = BINARIES.map(|keepalived| {
        let host = host();
        host.write(CONF, &conf);
        let _running = host.spawn(&format!("{keepalived} -n -l"));
        wait(20 * SECONDS, keepalived, || holds(&host));
        let number = |word: &str| host.ok(&format!("{keepalived} --signum={word}")).trim().to_owned();
        let dump = |word: &str, name: &str| {
            // Some callers signal the child instead of the parent.
            let dumps = [PID, VRRP_PID].map(|to| dump_parsers::request_dump(&host, &number(word), to, name));
            let [first, _] = dumps;
            first
        };
        let data = dump_parsers::data(&dump("DATA", "keepalived.data"));
        let fields = [
            "State",
            "Wantstate",
            "Interface",
            "Gratuitous ARP delay",
            "Virtual Router ID",
            "Effective priority",
            "addresses",
        ];
        let fields = fields.map(|field| data["VRRP Instance VI_1"].get(field).cloned());
        assert!(fields.iter().all(Option::is_some), "{data:?}");
        let script = data["VRRP Script ok"]["Status"].clone();
        let json = dump_parsers::json(&dump("JSON", "keepalived.json"));
        (json, fields, script, dump_parsers::stats(&dump("STATS", "keepalived.stats")))
    });
    assert_eq!(seen[0], seen[1]);
}

/// Sends the requests that snmpd forwards for Checkmk and Centreon.
#[test]
fn snmp_pass_persist_responds() {
    let host = host();
    let _vrrpd = host.spawn(&format!("vrrpd -f {CONF}"));
    wait(20 * SECONDS, "vrrpd to be master", || holds(&host));
    let objects = ["5.1.1.0", "5.2.3.1.2.1", "5.2.3.1.4.1", "5.2.6.1.3.1.1"]
        .map(|o| format!("get\n.1.3.6.1.4.1.9586.100.{o}\n"));
    let answer =
        host.input("vrrpd snmp", &format!("PING\n{}getnext\n.1.9\nset\n.1\ninteger 1\n\n", objects.concat()));
    let values: Vec<&str> = answer.stdout.lines().filter(|line| !line.starts_with('.')).collect();
    let wanted = [
        "PONG",
        "string",
        "Keepalived v2.2.7",
        "string",
        "VI_1",
        "integer",
        "2",
        "octet",
        "C0 A8 0F 6F",
        "NONE",
        "not-writable",
    ];
    assert!(
        values.len() == wanted.len()
            && values.iter().zip(wanted).all(|(value, prefix)| value.starts_with(prefix)),
        "{answer}"
    );
}
