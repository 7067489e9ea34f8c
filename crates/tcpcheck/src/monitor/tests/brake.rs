//! Tests of `--brake`.

use super::*;

#[test]
fn brake_keeps_the_last_servers_to_fail() {
    let four: Vec<_> = (1..=4).map(|n| server(&format!("10.0.0.{n} 80"), "")).collect();
    let options = Options { brake_percent: Some(50), ..Options::default() };
    let mut b = Fixture::start(&service("10.0.0.100 80", "", &four), &Table::default(), options);
    for host in ["10.0.0.3", "10.0.0.1", "10.0.0.4", "10.0.0.2"] {
        b.fail_server(host);
    }
    assert_eq!(b.servers(80), "2 4");
    let logged_before = b.log.len();
    b.reload(&service("10.0.0.100 80", "", &four));
    assert_eq!((b.servers(80).as_str(), &b.log[logged_before..]), ("2 4", &[][..]), "a reload adds no event");
    b.pass_server("10.0.0.3");
    assert_eq!(b.servers(80), "2 3", "the next server that failed is removed");
    b.pass_server("10.0.0.1");
    assert_eq!(b.servers(80), "1 3");
    assert!(b.log.iter().any(|s| s.contains("BRAKE") && s.contains("2 of them stay")), "{:?}", b.log);
    assert!(b.log.last().unwrap().contains("brake released"), "{:?}", b.log);
}

#[test]
fn brake_releases_when_sorry_server_is_active() {
    let options = Options { brake_percent: Some(25), ..Options::default() };
    let four: Vec<_> = (1..=4).map(|n| server(&format!("10.0.0.{n} 80"), "")).collect();
    let text = service("10.0.0.100 80", "sorry_server 10.0.0.9 80", &four);
    let mut b = Fixture::start(&text, &Table::default(), options);
    let kept = |b: &Fixture| b.monitor.services()[0].health().servers.iter().filter(|s| s.kept).count();
    for (host, table, held) in [("10.0.0.1", "2 3 4", 0), ("10.0.0.2", "2 3 4", 1), ("10.0.0.3", "2 3 4", 2)]
    {
        b.fail_server(host);
        assert_eq!((b.servers(80).as_str(), kept(&b)), (table, held));
    }
    b.fail_server("10.0.0.4");
    assert_eq!((b.servers(80).as_str(), kept(&b)), ("9", 0));
    let last = &b.log[b.log.len() - 2..];
    assert!(
        last[0].ends_with("the sorry server takes over") && last[1].contains("brake released"),
        "{last:?}"
    );
    b.pass_server("10.0.0.4");
    assert_eq!((b.servers(80).as_str(), kept(&b)), ("4", 0), "removed servers stay out of the table");
}

#[test]
fn brake_never_adds_a_down_server() {
    let four: Vec<_> = (1..=4).map(|n| server(&format!("10.0.0.{n} 80"), "")).collect();
    let text = service("10.0.0.100 80", "", &four);
    let options = Options { brake_percent: Some(50), ..Options::default() };
    let mut before = Fixture::new(&text);
    ["10.0.0.1", "10.0.0.2", "10.0.0.3"].iter().for_each(|host| before.fail_server(host));
    assert_eq!(before.servers(80), "4");
    let mut b = Fixture::start(&text, before.table(), options.clone());
    assert_eq!(b.servers(80), "4");
    assert!(!b.log.iter().any(|s| s.contains("BRAKE")), "{:?}", b.log);
    b.fail_server("10.0.0.4");
    assert_eq!(b.servers(80), "4", "the brake's limit is already exceeded");
    b.reload(&text);
    assert_eq!(b.servers(80), "4", "a reload adds no failed server");
    let alpha = text.replace("protocol TCP", "protocol TCP \n alpha");
    assert_eq!(
        Fixture::start(&alpha, &Table::default(), options).servers(80),
        "",
        "unchecked servers are not added"
    );
}

#[test]
fn brake_keeps_servers_of_existing_table() {
    let four: Vec<_> = (1..=4).map(|n| server(&format!("10.0.0.{n} 80"), "")).collect();
    let text = service("10.0.0.100 80", "", &four);
    let options = Options { brake_percent: Some(50), ..Options::default() };
    let mut b = Fixture::start(&text, Fixture::new(&text).table(), options);
    (1..=4).for_each(|n| b.fail_server(&format!("10.0.0.{n}")));
    assert_eq!(b.servers(80), "3 4");
}
