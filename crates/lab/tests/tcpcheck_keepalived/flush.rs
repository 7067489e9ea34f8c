//! `lvs_flush` and `lvs_flush_on_stop`.

use lab::fixtures::checker_pair::Pair;
use lab::{Host, SECONDS, wait};

use crate::{check_case, services};

/// The table has a configured service (port 8000) and foreign ones added before the start (99) and while running
/// (98).
#[test]
fn flush_options_match_keepalived() {
    let pair = Pair::new("");
    let table = |host: &Host| {
        let table = host.ok("ipvsadm -Sn");
        let ports = table.lines().filter(|l| l.starts_with("-A")).filter_map(|l| l.split([':', ' ']).nth(3));
        let mut ports: Vec<_> = ports.map(str::to_owned).collect();
        ports.sort();
        ports.join(" ")
    };
    let both = |command: &str| [&pair.ours, &pair.peer].map(|host| host.ok(command));
    for (line, started, stopped) in [
        ("lvs_flush", "8000", "98"),
        ("lvs_flush_on_stop", "8000 99", ""),
        ("lvs_flush_on_stop VS", "8000 99", "98 99"),
    ] {
        let text = format!("global_defs {{\n{line}\n}}\n{}", services(&[check_case("", String::new(), "a")]));
        pair.write(&text);
        both("ipvsadm -C");
        both("ipvsadm -A -t 10.9.9.9:99 -s rr");
        let (ours, peer) = pair.start();
        let expect = |when: &str, want: &str, hosts: &[(&str, &Host)]| {
            for (name, host) in hosts {
                wait(10 * SECONDS, &format!("'{want}' {when} with {line}: {name}"), || table(host) == want);
            }
        };
        expect("after the start", started, &pair.each());
        both("ipvsadm -A -t 10.9.9.9:98 -s rr");
        assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
        expect("after the stop", stopped, &[("keepalived", &pair.peer)]);
        // Unlike keepalived, tcpcheck leaves its services in place unless configured otherwise.
        let left = if line == "lvs_flush" { "8000 98" } else { stopped };
        expect("after the stop", left, &[("tcpcheck", &pair.ours)]);
        let reported = ours.log().contains("-D -t 10.9.9.9:98, which was not ours");
        assert_eq!(reported, line == "lvs_flush_on_stop", "{}", ours.log());
    }
}
