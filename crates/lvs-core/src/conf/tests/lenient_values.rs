//! Values with stray characters, and repeated keywords. Their meaning is that of keepalived 2.2.7's configuration dump.

use super::*;

// Each of these has `LINES` where a test puts its own.
const GLOBAL: &str = "global_defs {\nLINES\n}";
const SCRIPT: &str = "vrrp_script S {\nscript /bin/true\nLINES\n}";
const INSTANCE: &str = "vrrp_instance V {\ninterface eth0\nvirtual_router_id 5\nLINES\n}";
const SERVICE: &str = "virtual_server 10.0.0.1 80 {\nLINES\nreal_server 10.0.0.2 80 {\nweight 9\n}\nreal_server 10.0.0.3 80 {\n}\n}";
const SERVER: &str = "virtual_server 10.0.0.1 80 {\nreal_server 10.0.0.2 80 {\nLINES\n}\n}";

fn meaning(block: &str, lines: &str) -> String {
    print::print(&read(&block.replace("LINES", lines)).0)
}

#[test]
fn number_counts_despite_a_semicolon() {
    let check = SERVER.replace("LINES", "TCP_CHECK {\nLINES\n}");
    for (block, line) in [
        (GLOBAL, "vrrp_version 3;"),
        (GLOBAL, "vrrp_garp_master_delay 11;"),
        (SCRIPT, "weight -20;"),
        (SCRIPT, "interval 7;"),
        (SCRIPT, "fall 3;"),
        (INSTANCE, "garp_master_repeat 2;"),
        (SERVICE, "quorum 3;"),
        (SERVER, "weight 0;"),
        (SERVER, "uthreshold 50;"),
        (&check, "connect_port 81;"),
        ("LINES", "virtual_server fwmark 9; {\nreal_server 10.0.0.2 80 {\n}\n}"),
    ] {
        assert_eq!(meaning(block, line), meaning(block, &line.replace(';', "")));
        assert_ne!(meaning(block, line), meaning(block, ""));
        assert!(
            codes(&block.replace("LINES", line)).iter().any(|(code, ..)| *code == "bad-number"),
            "{line}"
        );
    }
}

#[test]
fn default_stays_where_keepalived_does_not_use_the_number() {
    for (block, line) in [
        (INSTANCE, "priority 50;"),
        (INSTANCE, "advert_int 3;"),
        (SERVICE, "persistence_timeout 77;"),
        (SERVICE, "weight 4;"),
        (SERVICE, "delay_loop 500ms"),
    ] {
        assert_eq!(meaning(block, line), meaning(block, ""), "{line}");
    }
}

#[test]
fn repeated_keyword_adds_up_or_keeps_its_first_value() {
    let url = SERVER.replace("LINES", "HTTP_GET {\nurl {\nregex x\nLINES\n}\n}");
    let dns = SERVER.replace("LINES", "DNS_CHECK {\nLINES\n}");
    let digests = ["a", "b"].map(|digit| format!("digest {}\n", digit.repeat(32)));
    for (block, repeated, single) in [
        (GLOBAL, "lvs_timeouts tcp 77\nlvs_timeouts udp 88", "lvs_timeouts tcp 77 udp 88"),
        (&url, "status_code 200\nstatus_code 301-302", "status_code 200 301-302"),
        (&url, "regex_options caseless\nregex_options dotall", "regex_options caseless dotall"),
        (&url, &digests.concat(), &digests[0]),
        (&dns, "name a\nname b", "name a"),
        (INSTANCE, "version 3\nversion 2", "version 3"),
        ("track_file F {\nfile /f\nLINES\n}", "weight 3\nweight 4", "weight 3"),
        ("vrrp_track_process P {\nprocess p\nLINES\n}", "weight 3\nweight 4", "weight 3"),
    ] {
        assert_eq!(meaning(block, repeated), meaning(block, single));
        assert_ne!(meaning(block, repeated), meaning(block, ""));
    }
}
