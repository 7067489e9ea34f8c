//! Tests of the state and events after a reload.

use super::*;

#[test]
fn reload_keeps_state_and_applies_changes() {
    let mut b = Fixture::new(&pair(""));
    b.pass_server("10.0.0.1");
    b.fail_server("10.0.0.2");
    let three = [
        server("10.0.0.3 80", ""),
        server("10.0.0.1 80", "").replace("weight 1", "weight 5"),
        server("10.0.0.2 80", ""),
    ];
    b.reload(&service("10.0.0.100 80", "", &three));
    assert_eq!(b.servers(80), "1=5 3");
    b.pass_server("10.0.0.2");
    assert_eq!(b.servers(80), "1=5 2 3");
    // The new server has not passed yet: its first failure is enough.
    b.outcomes("10.0.0.3", &[fail()]);
    assert_eq!(b.servers(80), "1=5 2");
    // A check whose schedule changes keeps its state.
    b.reload(&service("10.0.0.100 80", "", &three).replace("delay_loop 6", "delay_loop 2"));
    assert_eq!(b.servers(80), "1=5 2");
    // A check of another port is new, but it starts from the server's current state.
    b.reload(&service("10.0.0.100 80", "", &three).replace("retry 1", "retry 1 \n connect_port 99"));
    assert_eq!(b.servers(80), "1=5 2");
}

#[test]
fn reload_does_not_restart_unchanged_checks() {
    let mut b = Fixture::new(&pair(""));
    let [one, two, three] = ["10.0.0.1 80", "10.0.0.2 80", "10.0.0.3 80"].map(|s| server(s, ""));
    let file = |servers: &[String]| service("10.0.0.100 80", "", servers);
    assert_eq!(b.reload(&file(&[one.replace("weight 1", "weight 5"), two.clone()])), []);
    assert_eq!(b.reload(&file(std::slice::from_ref(&two))), [EngineCommand::Stop(0)]);
    assert!(matches!(b.reload(&file(&[three, two.clone()]))[..], [EngineCommand::Start(0, _)]));
    let sooner = b.reload(&file(&[two]).replace("delay_loop 6", "delay_loop 2"));
    assert!(matches!(
        sooner[..],
        [EngineCommand::Stop(0), EngineCommand::Stop(1), EngineCommand::Start(0, _)]
    ));
}

#[test]
fn reload_removes_only_deconfigured_services() {
    let other = pair("").replace("10.0.0.100 80", "10.0.0.100 81");
    let foreign = ServiceKey::tcp(std::net::Ipv4Addr::new(9, 9, 9, 9), 9);
    let found = Fixture::new(&pair("").replace("10.0.0.100 80", "9.9.9.9 9"));
    let mut b = Fixture::start(&(pair("") + &other), found.table(), Options::default());
    b.reload(&other);
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("no service", "1 2"));
    assert!(b.table().services.contains_key(&foreign));
}

#[test]
fn reload_reports_state_changes() {
    let two = [server("10.0.0.1 80", ""), server("10.0.0.2 80", "")];
    let other = |port: &str| service(port, "", &[server("10.0.0.1 80", ""), server("10.0.0.2 80", "")]);
    let mut b = Fixture::new(&service("10.0.0.100 80", "", &two));
    b.fail_server("10.0.0.2");
    let logged_before = b.log.len();
    // The new service shares a check that is already down.
    b.reload(&(service("10.0.0.100 80", "", &two) + &other("10.0.0.100 81")));
    assert_eq!(
        &b.log[logged_before..],
        [
            "10.0.0.100:81: real server 10.0.0.2:81 is down: connection refused",
            "10.0.0.100:81: quorum gained"
        ]
    );
    let logged_before = b.log.len();
    // Without a check, the server counts as up.
    let bare = "real_server 10.0.0.2 80 { \n weight 1 \n }".to_owned();
    b.reload(&service("10.0.0.100 80", "", &[two[0].clone(), bare]));
    assert_eq!(&b.log[logged_before..], ["10.0.0.100:80: real server 10.0.0.2:80 is up"]);
}

#[test]
fn removal_is_reported_only_for_healthy_servers() {
    let mut b = Fixture::new(&(pair("") + &service("10.0.0.100 81", "", &[server("10.0.0.3 80", "")])));
    b.fail_server("10.0.0.2");
    let leaving = |b: &Fixture, text: &str| -> Vec<String> {
        let next = NextConfig::new(&b.monitor.current(), config(text));
        b.monitor.leaving_events(&next).iter().map(ToString::to_string).collect()
    };
    let all = pair("") + &service("10.0.0.100 81", "", &[server("10.0.0.3 80", "")]);
    assert_eq!(leaving(&b, &all), [""; 0]);
    assert_eq!(
        leaving(&b, &service("10.0.0.100 80", "", &[server("10.0.0.4 80", "")])),
        [
            "10.0.0.100:80: real server 10.0.0.1:80 is no longer in the file",
            "10.0.0.100:81: real server 10.0.0.3:81 is no longer in the file",
            "10.0.0.100:81: no longer in the file",
        ]
    );
}

#[test]
fn group_keeps_state_when_its_vips_change() {
    let text = |vips: &str| {
        let servers = [server("10.0.0.1 80", ""), server("10.0.0.2 80", "")];
        format!("virtual_server_group web {{ \n {vips} \n }}\n") + &service("group web", "", &servers)
    };
    let mut b = Fixture::new(&text("10.0.0.100 80"));
    b.fail_server("10.0.0.2");
    let logged_before = b.log.len();
    b.reload(&text("10.0.0.100 81"));
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("no service", "1"));
    assert_eq!(b.log[logged_before..], [""; 0], "no event is repeated");
}
