//! Tests of drained servers.

use super::*;

#[test]
fn drain_survives_outage_and_reload() {
    let mut b = Fixture::new(&pair(""));
    b.monitor.set_drains(DrainList::parse("10.0.0.1").0, b.now);
    b.flush();
    assert_eq!(b.servers(80), "1=0 2");
    b.fail_server("10.0.0.1");
    assert_eq!(b.servers(80), "2");
    b.pass_server("10.0.0.1");
    assert_eq!(b.servers(80), "1=0 2");
    b.reload(&pair(""));
    assert_eq!(b.servers(80), "1=0 2", "a reload does not resume the server");
    b.monitor.set_drains(DrainList::default(), b.now);
    b.flush();
    assert_eq!(b.servers(80), "1 2");
}

/// Direct routing cannot rewrite ports, so the table has the service's port instead of the configured one.
#[test]
fn places_lists_every_table_entry_of_a_server() {
    let group = "virtual_server_group g { \n 10.0.0.100 80 \n 10.0.0.100 443 \n }\n";
    let servers = [server("10.0.0.1 80", ""), server("10.0.0.2 80", "")];
    let of = |vip: &str| service(vip, "", &servers);
    let nat = of("10.0.0.100 81").replace("DR", "NAT");
    let b = Fixture::new(&format!("{group}{}{}{nat}", of("group g"), of("fwmark 7")));
    let drained = |server: &str| format_entries(&b.monitor, server.parse().unwrap());
    let answer = drained("10.0.0.1:80");
    assert_eq!(drained("10.0.0.1"), answer);
    assert_eq!(drained("10.0.0.1:443"), "");
    let places: Vec<_> = answer.lines().collect();
    assert_eq!(
        places,
        [
            "-d -t 10.0.0.100:80 -r 10.0.0.1:80",
            "-d -t 10.0.0.100:443 -r 10.0.0.1:443",
            "-d -f 7 -r 10.0.0.1:0",
            "-d -t 10.0.0.100:81 -r 10.0.0.1:80"
        ]
    );
}

#[test]
fn drain_now_removes_server_in_any_state() {
    let mut b = Fixture::new(&pair("inhibit_on_failure\nsorry_server 10.0.0.1 80"));
    b.monitor.set_drains(DrainList::parse("10.0.0.1 now").0, b.now);
    b.flush();
    assert_eq!(b.servers(80), "2");
    b.fail_server("10.0.0.1");
    b.fail_server("10.0.0.2");
    assert_eq!(b.servers(80), "2=0", "the removed server is not used as the sorry server");
    b.pass_server("10.0.0.1");
    b.pass_server("10.0.0.2");
    assert_eq!(b.servers(80), "2");
    b.monitor.set_drains(DrainList::parse("10.0.0.1").0, b.now);
    b.flush();
    assert_eq!(b.servers(80), "1=0 2", "a graceful drain adds the server again");
}
