//! Tests of the findings about schedulers, weights and persistence.

use super::*;

#[test]
fn unknown_schedulers_and_engines_are_reported() {
    let with = |options: &str| codes(&rules(&VALID.replace("-s rr", options)));
    assert_eq!(with("-s foo"), [("unknown-scheduler", 1)]);
    assert_eq!(with("-s twos"), []);
    assert_eq!(with("-s rr -p 60 --pe sip"), []);
    assert_eq!(with("-s rr -p 60 --pe nosuch"), [("unknown-engine", 1)]);
    let severity = |name: &str| {
        let text = format!("{{\"services\": [{{\"mark\": 5, \"scheduler\": \"{name}\"}}]}}");
        let found = warnings(&json(&text), &connected());
        found.iter().find(|d| d.code == "unknown-scheduler").map(|d| (d.severity, d.help.clone().unwrap()))
    };
    assert_eq!(severity("wrrr"), Some((Severity::Warning, "did you mean 'wrr'?".to_owned())));
    let long = severity("abcdefghijklmnop").map(|(severity, _)| severity);
    assert_eq!(long, Some(Severity::Error), "longer than the kernel's field");
}

#[test]
fn persistence_longer_than_tcp_timeout_is_reported() {
    let with = |p: u32| codes(&rules(&VALID.replace("-s rr", &format!("-s rr -p {p}"))));
    assert_eq!(with(900), []);
    assert_eq!(with(901), [("persistence-timeout", 1)]);
    let udp = "-A -u 192.168.15.111:53 -s rr -p 3600\n-a -u 192.168.15.111:53 -r 192.168.15.109\n";
    assert_eq!(codes(&rules(udp)), [], "the TCP timeout does not apply to UDP");
    let mark = "-A -f 3 -s rr -p 3600\n-a -f 3 -r 192.168.15.109\n";
    assert_eq!(codes(&rules(mark)), [("persistence-timeout", 1)]);
    let help = warnings(&rules(mark), &connected())[0].help.clone().unwrap();
    assert!(help.contains("a reboot undoes this"), "{help}");
    let longer = Host { timeouts: Some(Timeouts { tcp: 3600, tcp_fin: 0, udp: 0 }), ..connected() };
    assert_eq!(warnings(&rules(&VALID.replace("-s rr", "-s rr -p 3600")), &longer), []);
}

#[test]
fn weight_0_without_hash_fallback_is_reported() {
    let two = |options: &str| {
        codes(&rules(&format!(
            "-A -t 192.168.15.111:443 {options}\n-a -t 192.168.15.111:443 -r 192.168.15.109 -w 1\n-a -t \
             192.168.15.111:443 -r 192.168.15.110 -w 0\n"
        )))
    };
    assert_eq!(two("-s sh"), [("hash-weight-zero", 3)]);
    assert_eq!(two("-s mh"), [("hash-weight-zero", 3)]);
    assert_eq!(two("-s sh -b sh-fallback"), []);
    assert_eq!(two("-s rr"), []);
}

#[test]
fn sh_with_checks_is_reported_unless_persistent() {
    let config = |extra: &str| {
        format!(
            "virtual_server 192.168.15.111 443 {{\n  protocol TCP\n  lb_algo sh\n  lb_kind DR\n  {extra}\n  \
             real_server 192.168.15.109 443 {{\n    TCP_CHECK {{\n    }}\n  }}\n}}\n"
        )
    };
    assert_eq!(codes(&conf(&config(""))), [("sh-weights-change", 1)]);
    assert_eq!(codes(&conf(&config("persistence_timeout 300"))), []);
    let inhibited = codes(&conf(
        &config("persistence_timeout 300").replace("TCP_CHECK", "inhibit_on_failure\nTCP_CHECK"),
    ));
    assert_eq!(inhibited, [("hash-weight-zero", 6)]);
}

#[test]
fn services_without_usable_servers_are_reported() {
    assert_eq!(codes(&rules("-A -t 192.168.15.111:443 -s rr\n")), [("no-server", 1)]);
    assert_eq!(codes(&rules(&VALID.replace("-w 1", "-w 0"))), [("all-weights-zero", 1)]);
    assert_eq!(codes(&rules(&VALID.replace("-w 1", "-w 1 -x 5 -y 6"))), [("thresholds", 2)]);
}

#[test]
fn sh_weights_that_exceed_its_table_are_reported() {
    let table = |scheduler: &str, servers: u8, weight: u32| {
        let server = |n: u8| format!("-a -t 192.168.15.111:443 -r 10.9.0.{n}:443 -g -w {weight}\n");
        codes(&rules(&format!(
            "-A -t 192.168.15.111:443 -s {scheduler}\n{}",
            (1..=servers).map(server).collect::<String>()
        )))
    };
    assert_eq!(table("sh", 4, 100), [("hash-slots", 1)]);
    assert_eq!(table("sh", 3, 100), []);
    assert_eq!(table("sh", 4, 10), []);
    assert_eq!(table("mh", 4, 100), []);
}

#[test]
fn ftp_needs_persistence_or_a_service_for_its_data_ports() {
    let ftp = |options: &str, method: &str| {
        format!(
            "-A -t 192.168.15.111:21 -s rr {options}\n-a -t 192.168.15.111:21 -r 192.168.15.109:21 {method}\n"
        )
    };
    assert_eq!(codes(&rules(&ftp("", "-g"))), [("ftp-persistence", 1)]);
    let all_ports = ftp("", "-g") + &ftp("-p 600", "-g").replace(":21", ":0");
    for text in [ftp("-p 600", "-g"), ftp("", "-m"), all_ports] {
        assert_eq!(codes(&rules(&text)), [], "{text}");
    }
}
