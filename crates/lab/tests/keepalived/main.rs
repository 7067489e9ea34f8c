//! vrrpd invoked as keepalived, for software that starts and signals keepalived and reads its files. The tests act as
//! such software, against keepalived first and then against vrrpd.

mod background;
mod readers;
mod script_privileges;
mod service;

use std::thread;

use lab::fixtures::vrrp_routers::{file, holds, router, routers};
use lab::{Host, SECONDS, bin, wait};

/// The paths of keepalived and of the symlink to vrrpd that each test creates.
const BINARIES: [&str; 2] = ["/usr/sbin/keepalived", "/run/bin/keepalived"];
const CONF: &str = "/etc/keepalived/keepalived.conf";

/// Creates a host with the symlink, a private /tmp and a default configuration.
fn host() -> Host {
    let host = router("");
    prepare(&host, &file(100, ""));
    host
}

fn prepare(host: &Host, conf: &str) {
    host.ok("mount -t tmpfs tmpfs /tmp");
    host.ok("mkdir -p /run/bin /run/keepalived /etc/keepalived");
    host.ok(&["ln", "-s", &bin("vrrpd").display().to_string(), BINARIES[1]]);
    host.write(CONF, conf);
}

/// Reads a PID file. Returns `None` if it is missing or incomplete.
fn pid(host: &Host, path: &str) -> Option<u32> {
    let text = host.run(&["cat", path]).stdout;
    text.strip_suffix('\n').and_then(|number| number.parse().ok())
}

/// Reads a file below /proc/PID, with NUL bytes replaced by spaces.
fn read_proc(host: &Host, pid: u32, what: &str) -> String {
    host.run(&["cat", &format!("/proc/{pid}/{what}")]).stdout.replace('\0', " ")
}

/// Command lines with their parent and child PID files, as used by Neutron, Octavia, kolla, kolla-ansible, cephadm,
/// OpenShift and its ipfailover, keepalived-operator, kube-keepalived-vip, osixia, Metal3, VyOS, OpenWrt, Debian and
/// Red Hat. Lines with `&` run in the foreground under a supervisor. The others daemonize.
const COMMAND_LINES: [(&str, &str, &str); 15] = [
    (
        "env PROCESS_TAG=keepalived-u1 K -P -f /etc/keepalived/keepalived.conf -p /run/u1.pid.keepalived -r /run/u1.pid.keepalived-vrrp -D",
        "/run/u1.pid.keepalived",
        "/run/u1.pid.keepalived-vrrp",
    ),
    (
        "K --log-facility=1 -f /etc/keepalived/keepalived.conf -p /run/octavia.pid",
        "/run/octavia.pid",
        VRRP_PID,
    ),
    ("K -nld -p /run/keepalived.pid &", PID, VRRP_PID),
    (
        "K -n -l -D -P -f /etc/keepalived/keepalived.conf -p /run/n.pid -r /run/n-vrrp.pid &",
        "/run/n.pid",
        "/run/n-vrrp.pid",
    ),
    ("K -n -l -f /etc/keepalived/keepalived.conf &", PID, VRRP_PID),
    ("K -f /etc/keepalived/keepalived.conf --dont-fork --vrrp --log-detail --log-console &", PID, VRRP_PID),
    ("K -n --log-console &", PID, VRRP_PID),
    (
        "K --log-console --log-detail --dont-fork --config-id=pod --use-file=/etc/keepalived/keepalived.conf --pid=/run/pod.pid &",
        "/run/pod.pid",
        VRRP_PID,
    ),
    ("K --dont-fork --log-console --log-detail --release-vips &", PID, VRRP_PID),
    ("K -f /etc/keepalived/keepalived.conf --dont-fork --log-console &", PID, VRRP_PID),
    ("K -n -l -p /run/metal.pid -r /run/metal-vrrp.pid &", "/run/metal.pid", "/run/metal-vrrp.pid"),
    (
        "K --use-file /etc/keepalived/keepalived.conf --pid /run/keepalived/keepalived.pid --dont-fork --snmp &",
        "/run/keepalived/keepalived.pid",
        VRRP_PID,
    ),
    ("K -n -f /etc/keepalived/keepalived.conf &", PID, VRRP_PID),
    ("K --dont-fork &", PID, VRRP_PID),
    ("K -D", PID, VRRP_PID),
];
const PID: &str = "/run/keepalived.pid";
const VRRP_PID: &str = "/run/vrrp.pid";

#[test]
fn known_command_lines_start_and_stop_cleanly() {
    for keepalived in BINARIES {
        thread::scope(|scope| {
            for lines in COMMAND_LINES.chunks(4) {
                scope.spawn(move || {
                    let host = host();
                    lines.iter().for_each(|line| start_and_stop(&host, keepalived, *line));
                });
            }
        });
    }
}

fn start_and_stop(host: &Host, keepalived: &str, (line, parent, child): (&str, &str, &str)) {
    let line = line.replace("K ", &format!("{keepalived} "));
    // `sh` reads the output until EOF, like a supervisor, so a daemonized process must close its streams.
    let line = line.replace(" &", " >/run/log 2>&1 &");
    let started = host.sh(&line);
    assert_eq!((started.status, started.stdout.as_str()), (0, ""), "{started}");
    wait(20 * SECONDS, &line, || holds(host) && pid(host, parent).is_some() && pid(host, child).is_some());
    let [main, vrrp] = [parent, child].map(|path| pid(host, path).unwrap_or_default());
    assert_eq!(read_proc(host, main, "comm"), "keepalived\n", "{line}");
    assert!(read_proc(host, main, "cmdline").starts_with(keepalived), "{line}");
    assert!(!line.contains(CONF) || read_proc(host, vrrp, "cmdline").contains(CONF), "{line}");
    host.ok(&format!("kill {main}"));
    let gone = || {
        let files = host.run(&["ls", parent, child]).stdout;
        !holds(host)
            && files.is_empty()
            && read_proc(host, vrrp, "comm").is_empty()
            && read_proc(host, main, "comm").is_empty()
    };
    wait(20 * SECONDS, &format!("the end of {line}"), gone);
}

/// The state of the respawned child when its parent is killed.
#[derive(Clone, Copy, PartialEq)]
enum Child {
    /// The child has a PID but has not read its configuration yet.
    Starts,
    Serves,
    Hangs,
}

#[test]
fn children_are_respawned_and_exit_with_parent() {
    thread::scope(|scope| {
        let [theirs, ours] = BINARIES;
        for (keepalived, child) in
            [(theirs, Child::Serves), (ours, Child::Serves), (ours, Child::Starts), (ours, Child::Hangs)]
        {
            scope.spawn(move || kill_child_and_parent(keepalived, child));
        }
    });
}

fn kill_child_and_parent(keepalived: &str, child: Child) {
    let host = host();
    if keepalived == BINARIES[1] {
        // PID 1 is an unrelated process. keepalived would mistake any live process for itself and refuse to start.
        host.write(PID, "1\n");
    }
    let parent = host.spawn(&format!("{keepalived} -n -l"));
    wait(20 * SECONDS, keepalived, || holds(&host) && pid(&host, VRRP_PID).is_some());
    let (main, first) = (pid(&host, PID), pid(&host, VRRP_PID).unwrap_or_default());
    assert_ne!(main, Some(1));
    for files in ["", " -p /run/other.pid", " -p /run/other.pid -f /etc/keepalived/keepalived.conf"] {
        let again = host.run(&format!("{keepalived} -n -l{files}"));
        assert!(again.status == 0 && again.stderr.contains("daemon is already running"), "{again}");
    }
    assert_eq!(pid(&host, VRRP_PID), Some(first), "the running daemon's child is unaffected");
    let elections = || parent.log().to_lowercase().matches("master").count();
    let before = elections();
    host.ok(&format!("kill -9 {first}"));
    wait(20 * SECONDS, "another child", || {
        let is_there = pid(&host, VRRP_PID).is_some_and(|new| new != first);
        is_there && (child == Child::Starts || elections() > before && holds(&host))
    });
    let second = pid(&host, VRRP_PID).unwrap_or_default();
    if child == Child::Hangs {
        host.ok(&format!("kill -STOP {second}"));
    }
    parent.kill();
    let ended = || read_proc(&host, second, "comm").is_empty();
    // A supervisor restarts the daemon at once, while the old child is still handing over. keepalived refuses that.
    if keepalived == BINARIES[0] {
        wait(20 * SECONDS, "the child's end", ended);
    }
    let next = host.spawn(&format!("{keepalived} -n -l"));
    wait(20 * SECONDS, "the child's end", ended);
    // The new daemon may have only just started, so the VIP can still be the old one's.
    wait(20 * SECONDS, "the restarted daemon", || {
        holds(&host) && pid(&host, VRRP_PID).is_some_and(|new| new != second)
    });
    assert_eq!(next.stop(20 * SECONDS), 0, "{}", next.log());
    assert!(!holds(&host), "{}", next.log());
}

/// The host is also a real server, and the terminal hangs up during the handover.
#[test]
fn handover_with_vip_on_lo_leaves_no_rule() {
    let host = host();
    host.ok("ip address add 192.168.15.111/32 dev lo");
    let table = "-A -t 192.168.15.111:80 -s rr\n-a -t 192.168.15.111:80 -r 192.168.15.102:80 -g\n";
    assert_eq!(host.input("ipvsctl -R", table).status, 0);
    let keepalived = host.spawn(&format!("{} -n -l -P", BINARIES[0]));
    wait(20 * SECONDS, "keepalived", || holds(&host));
    host.write("/run/end", "while ! test -e /run/go; do sleep 0.1; done; kill $(cat /run/keepalived.pid)");
    let handover = host.spawn("vrrpd handover sh /run/end");
    let is_silent = || host.ok("ip rule").contains("from 192.168.15.111 ");
    wait(20 * SECONDS, "the rule", is_silent);
    handover.signal(lab::Signal::SIGHUP);
    host.write("/run/go", "");
    assert_eq!(handover.wait_for_exit(20 * SECONDS), 0, "{}", handover.log());
    assert!(!is_silent() && !holds(&host), "{}", handover.log());
    assert_eq!(keepalived.wait_for_exit(20 * SECONDS), 0);
}

#[test]
fn reload_applies_new_addresses() {
    let host = host();
    for keepalived in BINARIES {
        host.write(CONF, &file(100, ""));
        let running = host.spawn(&format!("{keepalived} -n -l"));
        wait(20 * SECONDS, keepalived, || holds(&host));
        host.write(CONF, &file(100, "virtual_ipaddress_excluded {\n 192.168.15.112\n }"));
        host.ok("pkill -HUP -o -x keepalived");
        let has = || host.ok("ip -o -4 address show dev ens192").contains("192.168.15.112/32");
        wait(20 * SECONDS, "the new address", || has() && holds(&host));
        assert_eq!(running.stop(20 * SECONDS), 0, "{}", running.log());
        assert!(!has());
    }
}

#[test]
fn version_signum_and_config_test_match_keepalived() {
    let host = host();
    let good = file(100, "");
    let files = [
        (good.clone(), true),
        (good.replace("priority", "priorty"), false),
        (good.replace("ens192", "eth9"), false),
        (
            good.replace("version 3\n", "").replace("0.1", "1").replace(
                "virtual_ipaddress",
                "authentication {\n auth_type PASS\n auth_pass longer-than-8\n }\n virtual_ipaddress",
            ),
            false,
        ),
        (good.replace("virtual_router_id 51", ""), false),
        (good.replace("51", "999"), false),
        (good.clone() + &good.replace("VI_1", "VI_2"), false),
        (
            good.replace(
                "priority 100\n",
                "priority 100\n authentication {\n auth_type AH\n auth_pass secret\n }\n",
            )
            .replace("version 3\n", "")
            .replace("0.1", "1"),
            true,
        ),
        (format!("global_defs {{\n enable_snmp_vrrp\n enable_dbus\n }}\n{good}"), true),
    ];
    for keepalived in BINARIES {
        let lines = [
            "-t -f /run/tested.conf",
            "--config-test -f /run/tested.conf",
            "-l -t --use-file=/run/tested.conf",
        ];
        for ((text, is_good), line) in files.iter().zip(lines.iter().cycle()) {
            host.write("/run/tested.conf", text);
            let answer = host.run(&format!("{keepalived} {line}"));
            assert_eq!((answer.status == 0, answer.stdout.as_str()), (*is_good, ""), "{answer}\n{text}");
            assert!(*is_good || !answer.stderr.is_empty(), "{answer}");
        }
        assert_eq!(host.run(&format!("{keepalived} -n -l -f /none")).status, 6);
        // Neutron, the Ansible role, the Puppet module and an exporter parse these parts of the version.
        let version = host.run(&format!("{keepalived} --version"));
        let first = version.stderr.lines().next().unwrap_or_default();
        assert_eq!((version.status, version.stdout.as_str()), (0, ""));
        assert_eq!(first.split_whitespace().nth(1), Some("v2.2.7"), "{first}");
        assert_eq!(first.rsplit_once(' ').map(|(begin, _)| begin), Some("Keepalived v2.2.7"), "{first}");
        assert!(version.stderr.contains("--enable-json"), "{version}");
    }
    let ask = |word: &str| {
        BINARIES
            .map(|keepalived| host.run(&format!("{keepalived} --signum={word}")))
            .map(|a| (a.status, a.stdout))
    };
    for word in ["STOP", "RELOAD", "DATA", "STATS", "STATS_CLEAR", "JSON", "NONSENSE"] {
        let [theirs, ours] = ask(word);
        assert_eq!(theirs, ours, "{word}");
    }
}

/// The osixia and Metal3 images `exec` keepalived as PID 1, the only process that the container runtime signals.
#[test]
fn runs_as_pid_1() {
    let host = host();
    for keepalived in BINARIES {
        let container = host.spawn(&format!(
            "unshare --pid --fork --kill-child --mount-proc {keepalived} --dont-fork --log-console -f {CONF}"
        ));
        wait(20 * SECONDS, keepalived, || holds(&host));
        host.ok("pkill -USR1 -o -x keepalived");
        wait(10 * SECONDS, "keepalived.data", || {
            host.run("cat /tmp/keepalived.data").stdout.contains("VRRP Instance")
        });
        host.ok("rm /tmp/keepalived.data");
        host.ok("pkill -o -x keepalived");
        assert_eq!(container.wait_for_exit(20 * SECONDS), 0, "{}", container.log());
        assert!(!holds(&host));
    }
}

/// Returns the virtual server that Octavia writes for one listener.
fn listener(port: u16) -> String {
    format!(
        "virtual_server 10.0.0.100 {port} {{\n lb_algo rr\n lb_kind NAT\n protocol UDP\n real_server 10.0.0.1 {port} {{\n weight 2\n }}\n}}\n"
    )
}

#[test]
fn multiple_daemons_share_table_as_in_octavia() {
    for keepalived in BINARIES {
        let host = host();
        let start = |name: &str, port: u16| {
            host.write(&format!("/run/{name}.conf"), &listener(port));
            let files =
                format!("-f /run/{name}.conf -p /run/{name}.pid -r /run/{name}.vrrp -c /run/{name}.check");
            host.ok(&format!("{keepalived} --log-facility=1 {files}"));
        };
        let served = |ports: [bool; 2]| {
            let table = host.ok("ipvsadm -Sn");
            [8001, 8002].map(|port| table.contains(&format!("-r 10.0.0.1:{port}"))) == ports
        };
        start("one", 8001);
        start("two", 8002);
        wait(20 * SECONDS, "both services", || served([true, true]));
        if keepalived == BINARIES[1] {
            // No daemon owns the whole table, but each service has exactly one owner.
            let refused = host.run("ipvsctl apply /run/one.conf");
            assert!(refused.status == 1 && refused.stderr.contains("tcpcheck (process "), "{refused}");
            host.write("/run/three.conf", &listener(8002));
            let refused = host.run("tcpcheck watch --ipvs -f /run/three.conf");
            let two = pid(&host, "/run/two.check").unwrap_or_default();
            assert_eq!(refused.status, 1, "{refused}");
            assert!(refused.stderr.contains(&format!("tcpcheck (process {two}) keeps")), "{refused}");
        }
        host.ok(&["sh", "-c", "kill $(cat /run/one.pid)"]);
        wait(20 * SECONDS, "the second one's service alone", || served([false, true]));
        // Restarted with the same paths, the daemon finds its saved state.
        start("one", 8001);
        wait(20 * SECONDS, "both services again", || served([true, true]));
        host.ok(&["sh", "-c", "kill $(cat /run/one.pid /run/two.pid)"]);
        wait(20 * SECONDS, "an empty table", || served([false, false]));
    }
}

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
        let ask = |word: &str, name: &str| {
            // Some callers signal the child instead of the parent.
            let answers = [PID, VRRP_PID].map(|to| readers::ask(&host, &number(word), to, name));
            let [first, _] = answers;
            first
        };
        let data = readers::data(&ask("DATA", "keepalived.data"));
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
        let json = readers::json(&ask("JSON", "keepalived.json"));
        (json, fields, script, readers::stats(&ask("STATS", "keepalived.stats")))
    });
    assert_eq!(seen[0], seen[1]);
}

/// Sends the requests that snmpd forwards for Checkmk and Centreon.
#[test]
fn snmp_pass_persist_responds() {
    let host = host();
    let _vrrpd = host.spawn(&format!("vrrpd -f {CONF}"));
    wait(20 * SECONDS, "a master", || holds(&host));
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
        values.len() == wanted.len() && values.iter().zip(wanted).all(|(is, begin)| is.starts_with(begin)),
        "{answer}"
    );
}

#[test]
fn ah_authentication_interoperates_in_both_roles() {
    let ah = |priority: u8, password: &str| {
        let auth = format!("authentication {{\n auth_type AH\n auth_pass {password}\n }}");
        file(priority, &auth).replace("version 3\n advert_int 0.1", "advert_int 1")
    };
    let [ours, theirs] = routers([&ah(100, "secret"), &ah(150, "secret")]);
    let peer = "keepalived -G -n -l -P -f /etc/vrrp.conf -p /run/p -r /run/r";
    let vrrpd = ours.spawn("vrrpd -f /etc/vrrp.conf");
    wait(20 * SECONDS, "ours alone", || holds(&ours));
    let keepalived = theirs.spawn(peer);
    wait(20 * SECONDS, "the higher-priority router to be master", || holds(&theirs) && !holds(&ours));
    assert!(!keepalived.log().contains("already processed"), "{}", keepalived.log());
    assert_eq!(keepalived.stop(20 * SECONDS), 0);
    wait(20 * SECONDS, "takeover after the priority-0 advertisement", || holds(&ours));
    theirs.write("/etc/vrrp.conf", &ah(150, "other"));
    let _stranger = theirs.spawn(peer);
    vrrpd.wait_for_line("its authentication header is invalid", 20 * SECONDS);
}
