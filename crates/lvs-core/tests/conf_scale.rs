//! Parsing time and memory grow linearly with the size of the configuration.
//!
//! `cargo test --release -p lvs-core --test conf_scale -- --nocapture` prints the measurements.

#![allow(clippy::unwrap_used, clippy::print_stdout)]

use std::fmt::Write as _;
use std::time::Duration;

use lvs_core::conf::{Env, MAX_FILE_BYTES, NoFiles, parse};
use proptest::prelude::*;

/// A file with this many virtual servers of ten real servers each.
fn file(services: u32) -> String {
    let mut text = String::new();
    for v in 0..services {
        let vip = std::net::Ipv4Addr::from(0x0a00_0000 + v);
        let _ = write!(
            text,
            "virtual_server {vip} 80 {{\n    delay_loop 6\n    lb_algo rr\n    lb_kind DR\n    protocol TCP\n"
        );
        for r in 0..10 {
            let rip = std::net::Ipv4Addr::from(0xac10_0000 + v * 10 + r);
            let _ = write!(
                text,
                "    real_server {rip} 80 {{\n        weight 1\n        TCP_CHECK {{\n            connect_timeout 3\n            \
                 retry 3\n            delay_before_retry 3\n        }}\n    }}\n"
            );
        }
        text.push_str("}\n");
    }
    text
}

/// Returns this thread's CPU time, which is independent of other load on the machine.
fn cpu_time() -> Duration {
    let stat = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap();
    Duration::from_nanos(stat.split(' ').next().unwrap().parse().unwrap())
}

/// Largest resident set so far, in KiB.
fn peak_rss_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|l| l.starts_with("VmHWM:")).unwrap();
    line.split_ascii_whitespace().nth(1).unwrap().parse().unwrap()
}

/// Seconds to parse a file of this many services.
fn measure(services: u32) -> f64 {
    let text = file(services);
    let (before, start) = (peak_rss_kib(), cpu_time());
    let (config, findings) = parse("large.conf", text.as_bytes(), &mut NoFiles, &Env::default());
    let seconds = (cpu_time() - start).as_secs_f64();
    assert_eq!(config.virtual_servers.len(), services as usize);
    assert_eq!(
        config.virtual_servers.iter().map(|vs| vs.real_servers.len()).sum::<usize>(),
        services as usize * 10
    );
    assert_eq!(findings.len(), 1, "only the check-schedule note is expected");
    println!(
        "{services:>6} virtual servers, {:>6} real servers, {:>5} KiB: {seconds:.3} s, {} MiB more",
        services * 10,
        text.len() >> 10,
        peak_rss_kib().saturating_sub(before) >> 10
    );
    seconds
}

#[test]
fn time_grows_linearly() {
    measure(100);
    let (small, large) = (measure(300), measure(3_000));
    assert!(large < small * 20.0, "ten times the text took {:.1} times as long", large / small);
}

#[test]
fn huge_lines_and_blocks_parse_quickly() {
    let words = "word ".repeat(50_000);
    let quotes = "\"".repeat(1 << 18);
    let braces = "{ ".repeat(1 << 17);
    let closing = "} ".repeat(1 << 17);
    let lines = "x\n".repeat(25_000);
    let dollars = "$A ".repeat(25_000);
    let time = |text: &str| {
        let start = cpu_time();
        let _ = parse("odd.conf", text.as_bytes(), &mut NoFiles, &Env::default());
        cpu_time() - start
    };
    // The limit follows the machine's speed. The slowest texts take about a third of it.
    let limit = time(&"} ".repeat(500)) * 20;
    for text in [words, quotes, braces, closing, lines, dollars] {
        let took = time(&text);
        println!("{text:.20}...: {took:?} of {limit:?}");
        assert!(took < limit, "{text:.20}...: {took:?} of {limit:?}");
    }
}

/// Lines that may be repeated any number of times. `#` is replaced by a counter.
const LINES: [&str; 14] = [
    "vrrp_instance V# {\ninterface e#\nvirtual_router_id 5\nvirtual_ipaddress { 10.0.0.1 }\ntrack_script { s# }\n}",
    "vrrp_instance V# {\ninterface e#\nvirtual_router_id 5\n}",
    "vrrp_sync_group G# {\ngroup { V# }\n}",
    "vrrp_script s# {\nscript /bin/true\nweight 2\n}",
    "virtual_server_group g# {\n10.1.0.0-9 #\nfwmark #\n}",
    "virtual_server group g# {\nprotocol TCP\nreal_server 10.0.0.2 80 { }\n}",
    "virtual_server fwmark # {\nreal_server 10.0.0.2 80 { }\nreal_server 10.0.0.x 80 { }\n}",
    "virtual_server 10.0.0.1 # {\nprotocol TCP\nreal_server 10.0.0.2 80 {\nMISC_CHECK {\nmisc_path /bin/#\n}\n}\n}",
    "$A#=x${A}",
    "nonsense# $A#",
    "~SEQ(i, 1, 3) track_file f${i}x# { }",
    "@host# x",
    "}",
    "x {",
];

proptest! {
    #![proptest_config(ProptestConfig { cases: 8, failure_persistence: None, ..ProptestConfig::default() })]

    /// Eight times the lines take eight times as long, not sixty-four times.
    #[test]
    fn mixed_lines_scale_linearly(kinds in prop::collection::vec(0..LINES.len(), 1..5)) {
        let time = |rounds: usize| {
            let rounds = (1..=rounds).flat_map(|n| kinds.iter().map(move |k| LINES[*k].replace('#', &n.to_string())));
            let text = rounds.collect::<Vec<_>>().join("\n");
            let start = cpu_time();
            let (config, _) = parse("odd.conf", text.as_bytes(), &mut NoFiles, &Env::default());
            let _ = lvs_core::desired::keys(&config);
            cpu_time() - start
        };
        let (few, many) = (time(400), time(3200));
        prop_assert!(many < few * 24 + Duration::from_millis(300), "{kinds:?}: {few:?}, then {many:?}");
    }
}

/// Builds a chain of definitions that starts with `first`. In `line`, `{}` refers to the previous definition.
fn doubled(first: &str, line: &str, times: usize) -> String {
    let mut text = format!("$A0={first}\n");
    for i in 1..=times {
        let _ = writeln!(text, "$A{i}={}", line.replace("{}", &format!("${{A{}}}", i - 1)));
    }
    let _ = writeln!(text, "global_defs {{\n    router_id x${{A{times}}}\n}}");
    text
}

#[test]
fn nested_expansion_stops_at_its_limit() {
    // A tenth of the limit on generated lines.
    let start = cpu_time();
    parse("lines.conf", "x $A\n".repeat(100_000).as_bytes(), &mut NoFiles, &Env::default());
    let written = cpu_time() - start;
    println!("100,000 lines: {written:?}");
    let rounds = "~SEQ(a, 1000) ".repeat(10);
    let cases = [
        ("empty definitions, doubled", doubled("", "{}{}", 40), "too-large"),
        ("nonempty definitions, doubled", doubled("text", "{}{}", 40), "too-large"),
        ("multi-line definitions, doubled", doubled("\\\n", "{}\\\n{}", 30), "too-large"),
        ("a long chain", doubled("", "{}", 100_000), "too-deep"),
        (
            "one long value, often",
            format!("$A={}\n{}\n", "x".repeat(1 << 19), "${A} ".repeat(9_000)),
            "too-large",
        ),
        ("lines without text", format!("$E=\n{rounds} $E\n"), "too-large"),
        ("a long repetition", "~SEQ(a, 1, 4000000000) x\n".to_owned(), "too-large"),
        ("a long line", "x".repeat(2 << 20), "too-large"),
        ("a large file", "#".repeat(MAX_FILE_BYTES + 1), "too-large"),
        (
            "many addresses",
            "virtual_server_group g {\n10.0.0.0-10.255.255.255 80\n}\n".to_owned(),
            "too-large",
        ),
        (
            "many networks",
            format!("virtual_server_group g {{\n{}}}\n", "10.0.0.0/16 80\n".repeat(9)),
            "too-large",
        ),
        (
            "many servers for each of many addresses",
            "virtual_server_group g {\n10.0.0.0-10.0.255.255 80\n}\nvirtual_server group g {\n\
             ~SEQ(n, 1, 8) real_server 10.1.0.$n 80 { }\n}\n"
                .to_owned(),
            "too-large",
        ),
    ];
    for (name, text, code) in cases {
        let start = cpu_time();
        let (_, findings) = parse("odd.conf", text.as_bytes(), &mut NoFiles, &Env::default());
        let took = cpu_time() - start;
        println!("{name}: {took:?}, {} MiB at most", peak_rss_kib() >> 10);
        assert!(findings.iter().any(|f| f.code == code), "{name}: {findings:.300?}");
        assert!(took < written * 10, "{name}: {took:?}, 100,000 written lines {written:?}");
    }
    let (config, findings) =
        parse("ok.conf", doubled("x", "{}", 200).as_bytes(), &mut NoFiles, &Env::default());
    assert_eq!(config.global.router_id.as_ref().map(|r| r.value.as_str()), Some("xx"), "{findings:?}");
}
