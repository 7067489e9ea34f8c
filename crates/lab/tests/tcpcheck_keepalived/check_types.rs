//! UDP, ping, BFD, DNS, SMTP and file checks, compared with keepalived on the same configuration and servers.

use lab::fixtures::bird;
use lab::fixtures::checker_pair::{Pair, server, service};
use lab::{Daemon, SECONDS, Signal, pause};

/// A health check and the expected IPVS table at the start, after the server fails and after it recovers. Each table
/// is `a` (the real server, with any weight other than 1, as in `a=0`) or empty.
struct Row {
    name: &'static str,
    check: String,
    table: [&'static str; 3],
}

const ALWAYS: [&str; 3] = ["a"; 3];
const NEVER: [&str; 3] = [""; 3];
const WHILE_UP: [&str; 3] = ["a", "", "a"];

fn row(name: &'static str, kind: &str, lines: &str, table: [&'static str; 3]) -> Row {
    let check = format!("{kind} {{\nconnect_timeout 2\nretry 0\nwarmup 0\n{lines}\n}}\n");
    Row { name, check, table }
}

/// Builds one virtual server per row, from port 8000 up.
fn file(rows: &[Row]) -> String {
    let services = (8000..).zip(rows).map(|(port, row)| service(port, "", &[server(1, port, &row.check)]));
    services.collect()
}

/// Waits until both tables match the rows at stage `moment`, and checks them again three seconds later.
#[track_caller]
fn expect(pair: &Pair, when: &str, rows: &[Row], stage: usize) {
    let want: Vec<_> = rows.iter().map(|r| (r.name, r.table[stage])).collect();
    pair.expect(when, &want);
    pause(3 * SECONDS);
    pair.expect(&format!("{when}, a while later"), &want);
}

/// Checks both tables while the server fails and recovers, and after a reload. tcpcheck must log each of `reasons`.
#[track_caller]
fn run(pair: &Pair, rows: &[Row], serve: impl Fn() -> Daemon, reasons: &[&str]) {
    let alive = serve();
    let (ours, peer) = pair.start();
    expect(pair, "at the start", rows, 0);
    alive.kill();
    expect(pair, "server down", rows, 1);
    let _alive = serve();
    expect(pair, "server recovered", rows, 2);
    for why in reasons {
        assert!(ours.log().contains(why), "{why}: {}", ours.log());
    }
    for daemon in [&ours, &peer] {
        daemon.signal(Signal::SIGHUP);
    }
    ours.wait_for_line("reloaded", 5 * SECONDS);
    expect(pair, "after a reload", rows, 2);
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}

/// Port 1001 replies `pong 17`, 1002 never replies, and 1009 is closed.
#[test]
fn udp_checks_match_keepalived() {
    let udp = |name, port: u16, lines: &str, table| {
        row(name, "UDP_CHECK", &format!("connect_port {port}\n{lines}"), table)
    };
    let rows = [
        udp("an unrequested reply", 1001, "", WHILE_UP),
        udp("no reply", 1002, "", ALWAYS),
        udp("refused", 1009, "", NEVER),
        udp("any reply", 1001, "payload 70 69 6e 67\nrequire_reply", WHILE_UP),
        udp("reply required, none sent", 1002, "require_reply", NEVER),
        udp("reply required, port closed", 1009, "require_reply", NEVER),
        udp("matching reply", 1001, "require_reply 70 6f6e67 20", WHILE_UP),
        udp("pattern longer than the reply", 1001, "require_reply 706f6e6720313739", WHILE_UP),
        udp("matching wildcard pattern", 1001, "require_reply 706f6e67 20 3x xX", WHILE_UP),
        udp("non-matching wildcard pattern", 1001, "require_reply 706f6e67 20 4x", NEVER),
        udp("non-matching reply", 1001, "require_reply 71", NEVER),
        udp("reply too short", 1001, "require_reply 70\nmin_reply_length 8", NEVER),
        udp("reply too long", 1001, "require_reply 70\nmax_reply_length 6", NEVER),
        udp(
            "reply length within limits",
            1001,
            "require_reply 70\nmin_reply_length 7\nmax_reply_length 7",
            WHILE_UP,
        ),
        udp("min_reply_length without a pattern", 1001, "require_reply\nmin_reply_length 8", WHILE_UP),
        udp("reply required, with alpha", 1001, "require_reply\nalpha", WHILE_UP),
    ];
    let pair = Pair::new(&file(&rows));
    let _silent = pair.backends.serve("lab udp 1002");
    // The default of one ICMP port unreachable per second is too low for this many checks.
    pair.backends.ok("sysctl -w net.ipv4.icmp_ratelimit=0");
    let reasons = [
        "ICMP port unreachable",
        "no answer within 2 s",
        "a wrong answer: byte 1 is 70",
        "an answer of 7 bytes, not 8 to 255",
    ];
    run(&pair, &rows, || pair.backends.serve(&["lab", "udp", "1001", "pong 17"]), &reasons);
}

/// 10.0.0.1 is always up, 10.0.0.50 fails and recovers, and 10.0.0.77 does not exist.
#[test]
fn ping_checks_match_keepalived() {
    let ping = |name, lines: &str, table| row(name, "PING_CHECK", lines, table);
    let rows = [
        ping("reachable", "", ALWAYS),
        ping("reachable, with bindto", "bindto ADDRESS", ALWAYS),
        ping("fails and recovers", "connect_ip 10.0.0.50", WHILE_UP),
        ping("fails, with a retry", "connect_ip 10.0.0.50\nretry 1\ndelay_before_retry 1", WHILE_UP),
        ping("unreachable", "connect_ip 10.0.0.77", NEVER),
        ping("reachable, IPv6", "connect_ip fd00::1", ALWAYS),
        ping("unreachable, IPv6", "connect_ip fd00::77", NEVER),
    ];
    let pair = Pair::new("");
    for ((_, host), address) in pair.each().iter().zip(["10.0.0.102", "10.0.0.101"]) {
        host.write("/run/checks.conf", &file(&rows).replace("ADDRESS", address));
    }
    for (host, address) in
        [(&pair.backends, "fd00::1/64"), (&pair.ours, "fd00::101/64"), (&pair.peer, "fd00::102/64")]
    {
        host.ok(&format!("ip -6 addr add {address} dev ens192 nodad"));
    }
    let guest = pair.backends.lab().host("guest", &["10.0.0.50/24"]);
    let (ours, peer) = pair.start();
    expect(&pair, "at the start", &rows, 0);
    guest.unplug();
    expect(&pair, "host unplugged", &rows, 1);
    guest.plug();
    expect(&pair, "host reconnected", &rows, 2);
    assert!(ours.log().contains("no answer within 2 s"), "{}", ours.log());
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}

/// The real server has a BFD session with each director, and then with neither.
#[test]
fn bfd_checks_match_keepalived() {
    let rows = [
        row("up, then down", "BFD_CHECK", "name farm", WHILE_UP),
        row("with alpha", "BFD_CHECK", "name farm\nalpha", WHILE_UP),
        row("an unknown session", "BFD_CHECK", "name other", ALWAYS),
    ];
    let pair = Pair::new("");
    for ((_, host), address) in pair.each().iter().zip(["10.0.0.102", "10.0.0.101"]) {
        let session = format!("neighbor_ip 10.0.0.1\nsource_ip {address}\nmin_rx 50\nmin_tx 50");
        host.write("/run/checks.conf", &format!("bfd_instance farm {{\n{session}\n}}\n{}", file(&rows)));
    }
    let _own = bird::bfd(&pair.ours, &["10.0.0.1"]);
    let serve = || bird::bfd(&pair.backends, &["10.0.0.101", "10.0.0.102"]);
    run(&pair, &rows, serve, &["the BFD session is down"]);
}

/// Port 1053 is a name server with only www.example.com. Port 1001 replies with garbage, 1002 never replies, and 1009
/// is closed.
#[test]
fn dns_checks_match_keepalived() {
    let dns = |name, port: u16, lines: &str, table| {
        row(name, "DNS_CHECK", &format!("connect_port {port}\n{lines}"), table)
    };
    let rows = [
        dns("an A record", 1053, "type A\nname www.example.com", WHILE_UP),
        dns("lowercase type and trailing dot", 1053, "type a\nname www.example.com.", WHILE_UP),
        dns("no record of the type", 1053, "type AAAA\nname www.example.com", WHILE_UP),
        dns("no such name", 1053, "type A\nname gone.example.com", NEVER),
        dns("query for the root is refused", 1053, "", NEVER),
        dns("malformed response", 1001, "type A\nname www.example.com", NEVER),
        dns("no response", 1002, "", NEVER),
        dns("refused", 1009, "", NEVER),
    ];
    let pair = Pair::new(&file(&rows));
    let _other_servers =
        (pair.backends.serve(&["lab", "udp", "1001", "pong 17"]), pair.backends.serve("lab udp 1002"));
    let serve = || {
        let server = pair.backends.spawn(
            "dnsmasq -k -C /dev/null -p 1053 -u root --no-resolv --no-hosts --log-facility=- \
             --host-record=www.example.com,10.0.0.1 --local=/example.com/",
        );
        server.wait_for_line("started", 10 * SECONDS);
        server
    };
    let reasons =
        ["NXDOMAIN for gone.example.com", "REFUSED for .", "no answer within 2 s", "ICMP port unreachable"];
    run(&pair, &rows, serve, &reasons);
}

/// Port 1025 accepts mail, 1009 is closed, and each of the others misbehaves in a different way.
#[test]
fn smtp_checks_match_keepalived() {
    let smtp = |name, port: u16, lines: &str, table| {
        row(name, "SMTP_CHECK", &format!("connect_port {port}\n{lines}"), table)
    };
    let rows = [
        smtp("accepts mail", 1025, "", WHILE_UP),
        smtp("accepts mail, with helo_name", 1025, "helo_name checker.example", WHILE_UP),
        smtp("greeting rejected", 1026, "", NEVER),
        smtp("HELO rejected", 1027, "", NEVER),
        smtp("each reply slow but within the timeout", 1029, "connect_timeout 3", ALWAYS),
        smtp("too slow", 1029, "connect_timeout 1", NEVER),
        smtp("another protocol", 1030, "", NEVER),
        smtp("closed at once", 1031, "", NEVER),
        smtp("refused", 1009, "", NEVER),
    ];
    let pair = Pair::new(&file(&rows));
    let mailbox =
        |port, greeting, hello, pause| pair.backends.serve(&["lab", "smtp", port, greeting, hello, pause]);
    let _others = [
        mailbox("1026", "554 no service", "250 good", "0"),
        mailbox("1027", "220 mailbox", "501 who?", "0"),
        mailbox("1029", "220 mailbox", "250 good", "2"),
        mailbox("1030", "SSH-2.0-OpenSSH_9.2", "", "0"),
        pair.backends.serve(&["lab", "server", "", "1031"]),
    ];
    let reasons = [
        "greeting 554 no service",
        "HELO answered with 501 who?",
        "no answer of a mail server: SSH-2.0-OpenSSH_9.2",
        "the connection ended before a greeting",
        "no answer within 1 s",
        "connection refused",
    ];
    run(&pair, &rows, || pair.backends.serve("lab smtp 1025"), &reasons);
}

/// The tracked file on each director contains 0, then 5, then -3.
#[test]
fn file_checks_match_keepalived() {
    let read = |name, lines: &str, table| {
        let check = format!("weight 10\nFILE_CHECK {{\ntrack_file load\n{lines}\n}}\n");
        Row { name, check, table }
    };
    let rows = [
        read("weight from track_file", "", ["a=10", "a=20", "a=4"]),
        read("weight set in the check", "weight 3", ["a=10", "a=25", "a"]),
        read("reversed", "weight 1 reverse", ["a=10", "a=5", "a=13"]),
        read("zero weight", "weight 0", ["a=10", "", ""]),
        read("dynamic", "dynamic\nweight 1", ["a=10", "a=15", "a=7"]),
        read("weight reduced to 0", "weight -2", ["a=10", "a=0", "a=16"]),
    ];
    let services = file(&rows);
    let pair = Pair::new(&format!("track_file load {{\nfile /run/load\nweight 2\n}}\n{services}"));
    let set = |number: &str| pair.each().iter().for_each(|(_, host)| host.write("/run/load", number));
    set("0");
    let (ours, peer) = pair.start();
    expect(&pair, "at the start", &rows, 0);
    set("5");
    expect(&pair, "file contains 5", &rows, 1);
    set("-3");
    expect(&pair, "file contains -3", &rows, 2);
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}
