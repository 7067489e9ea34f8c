//! The log lines, PID files, dump files and SNMP objects that monitoring software reads.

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

const TRACKED: &str = "vrrp_script ok {\n script \"/usr/bin/test -e /run/ok\"\n interval 1\n timeout 60\n weight 20\n}\n\
    vrrp_instance VI_2 {\n interface ens192\n virtual_router_id 52\n version 3\n advert_int 0.1\n \
    virtual_ipaddress {\n 192.168.15.112\n }\n}\n\
    vrrp_instance VI_3 {\n interface ens192\n virtual_router_id 53\n version 3\n advert_int 0.1\n \
    virtual_ipaddress {\n 192.168.15.113\n }\n}\nvrrp_sync_group G {\n group {\n VI_2\n VI_3\n }\n}\n\
    virtual_server 192.168.15.111 80 {\n protocol TCP\n lb_kind DR\n delay_loop 0.2\n \
    real_server 192.168.15.100 80 {\n TCP_CHECK {\n retry 0\n }\n }\n}\n";

#[test]
fn log_lines_and_file_names_match_keepalived() {
    let [theirs, ours] = BINARIES.map(|keepalived| {
        let host = host();
        let head = "instance a\nglobal_defs {\n script_user root\n data_use_instance\n}\n";
        host.write(CONF, &(head.to_owned() + TRACKED + &file(100, "track_script {\n ok\n }")));
        host.write("/run/ok", "");
        let daemon = host.spawn(&format!("{keepalived} -n -l"));
        let expect = |lines: &[&str]| {
            for line in lines {
                daemon.wait_for_line(line, 30 * SECONDS);
            }
        };
        expect(&[
            "VRRP_Script(ok) succeeded",
            "(VI_2) Entering BACKUP STATE (init)",
            "(VI_1) Entering MASTER STATE",
            "VRRP_Group(G) Syncing instances to MASTER state",
            "TCP_CHECK on service [192.168.15.100]:tcp:80 failed.",
            "Removing service [192.168.15.100]:tcp:80 from VS [192.168.15.111]:tcp:80",
            "Lost quorum 1-0=1 > 0 for VS [192.168.15.111]:tcp:80",
        ]);
        if keepalived == BINARIES[1] {
            wait(20 * SECONDS, "all VIPs", || host.run("vrrpd is-master").status == 0);
        }
        host.ok("rm /run/ok");
        expect(&[
            "Script `ok` now returning 1",
            "VRRP_Script(ok) failed (exited with status 1)",
            "(VI_1) Changing effective priority from 120 to 100",
        ]);
        host.ok("ip link set ens192 down");
        expect(&["(VI_1) Entering FAULT STATE", "VRRP_Group(G) Syncing instances to FAULT state"]);
        if keepalived == BINARIES[1] {
            let answer = host.run("vrrpd is-master G");
            assert_eq!((answer.status, answer.stdout.as_str()), (1, "FAULT\n"));
        }
        assert_eq!(host.ok("ls /run/keepalived"), "checkers_a.pid\nkeepalived_a.pid\nvrrp_a.pid\n");
        dump_parsers::request_dump(
            &host,
            "USR1",
            "/run/keepalived/keepalived_a.pid",
            "keepalived_check.a.data",
        )
    });
    assert!(ours.contains("   alive = 0\n"), "{ours}");
    let mut rest = theirs.lines();
    for line in ours.lines() {
        assert!(rest.any(|other| other == line), "keepalived lacks '{line}' at this place:\n{theirs}");
    }
}

#[test]
fn pid_directory_matches_keepalived() {
    for keepalived in BINARIES {
        let host = host();
        host.write(CONF, &format!("use_pid_dir\n{}", file(100, "")));
        let _daemon = host.spawn(&format!("{keepalived} -n -l"));
        wait(20 * SECONDS, keepalived, || holds(&host));
        assert_eq!(host.ok("ls /run/keepalived"), "keepalived.pid\nvrrp.pid\n", "{keepalived}");
    }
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

#[test]
fn dump_files_follow_the_umask() {
    for keepalived in BINARIES {
        for (keyword, option, mode) in [("umask 022", "", "644\n"), ("", "--umask=027", "640\n")] {
            let host = host();
            host.write(CONF, &format!("global_defs {{\n {keyword}\n}}\n{}", file(100, "")));
            let _running = host.spawn(&format!("{keepalived} -n -l {option}"));
            wait(20 * SECONDS, keepalived, || holds(&host));
            for kind in ["DATA", "STATS", "JSON"] {
                host.sh(&format!("kill -$({keepalived} --signum={kind}) $(cat {PID})"));
                let path = format!("/tmp/keepalived.{}", kind.to_lowercase());
                wait(20 * SECONDS, &path, || host.try_read(&path).is_some_and(|text| !text.is_empty()));
                assert_eq!(host.ok(&format!("stat -c %a {path}")), mode, "{keepalived}: {path}");
            }
        }
    }
}

/// VyOS shows these settings, and compares some of them with numbers.
#[test]
fn json_dump_has_the_settings_of_keepalived() {
    let lines = "nopreempt\n garp_master_repeat 3\n garp_master_refresh 7\n skip_check_adv_addr\n notify_deleted\n \
                 authentication {\n auth_type PASS\n auth_pass secret\n }\n track_interface {\n lo\n }\n \
                 virtual_routes {\n 203.0.113.0/24 dev ens192\n }";
    let [theirs, ours] = BINARIES.map(|keepalived| {
        let host = host();
        host.write(CONF, &file(100, lines).replace("version 3\n advert_int 0.1", ""));
        let _running = host.spawn(&format!("{keepalived} -n -l"));
        wait(20 * SECONDS, keepalived, || holds(&host));
        let signal = host.ok(&format!("{keepalived} --signum=JSON"));
        let text = dump_parsers::request_dump(&host, signal.trim(), PID, "keepalived.json");
        serde_json::from_str::<serde_json::Value>(&text).expect("JSON")[0]["data"].take()
    });
    for (name, value) in theirs.as_object().expect("an instance") {
        match name.as_str() {
            "auth_data" => assert!(!ours.to_string().contains("secret")),
            "last_transition" | "vips" | "vroutes" => assert!(!ours[name].is_null(), "{name}"),
            _ => assert_eq!(&ours[name], value, "{name}"),
        }
    }
}
