//! Tests of the state that survives a restart or a reload.

use super::*;

#[test]
fn restart_does_not_change_the_table() {
    for flags in ["", "alpha", "quorum 2 \n hysteresis 1"] {
        let mut before = Fixture::new(&pair(flags));
        before.pass_server("10.0.0.1");
        before.pass_server("10.0.0.2");
        before.fail_server("10.0.0.2");
        let after = Fixture::start(&pair(flags), &before.table, Options::default());
        assert_eq!(after.table, before.table, "{flags}");
        assert_eq!(after.log, Vec::<String>::new(), "{flags}");
    }
}

#[test]
fn down_server_recovers_on_first_pass_after_restart() {
    let mut before = Fixture::new(&pair(""));
    before.fail_server("10.0.0.2");
    let mut after = Fixture::start(&pair(""), &before.table, Options::default());
    assert_eq!(after.servers(80), "1");
    after.pass_server("10.0.0.2");
    assert_eq!(after.servers(80), "1 2");
}

#[test]
fn unknown_bfd_session_does_not_keep_server_down() {
    let of = |bfd: &str| {
        let check = format!("BFD_CHECK {{ \n name farm \n {bfd} \n }}");
        let servers = [server("10.0.0.1 80", &check), server("10.0.0.2 80", "")];
        "bfd_instance farm {\n neighbor_ip 10.0.0.1\n}\n".to_owned() + &service("10.0.0.100 80", "", &servers)
    };
    let unknown = Outcome::Unknown(Reason::Answer("no BIRD".to_owned()));
    for (bfd, then) in [("", "1 2"), ("alpha", "2")] {
        let mut before = Fixture::new(&of(""));
        before.fail_server("10.0.0.1");
        let mut b = Fixture::start(&of(bfd), &before.table, Options::default());
        assert_eq!(b.servers(80), "2");
        let is_bfd = |c: &MonitoredCheck| matches!(*c.key.task, Task::Bfd(_));
        let check = b.monitor.numbered_checks().find(|(_, c)| is_bfd(c)).unwrap().0;
        b.monitor.observe(check, unknown.clone(), b.now);
        b.pass_server("10.0.0.1");
        assert_eq!(b.servers(80), then, "{bfd}");
    }
    // --announce sets `alpha` implicitly.
    let mut announced = config(&of(""));
    announced.virtual_servers[0].alpha.value = true;
    let checks = configured_checks(&announced, &Options::default());
    assert_eq!(checks.iter().map(|c| c.key.alpha).collect::<Vec<_>>(), [false, true, true]);
}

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
    let mut b = Fixture::new(&(pair("") + &other));
    let foreign = ServiceKey::tcp(std::net::Ipv4Addr::new(9, 9, 9, 9), 9);
    let entry = b.table.services.values().next().unwrap().clone();
    b.table.services.insert(foreign, entry);
    b.reload(&other);
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("no service", "1 2"));
    assert!(b.table.services.contains_key(&foreign));
}

#[test]
fn startup_removes_deconfigured_services() {
    let old = Fixture::new(&pair(""));
    let owned = old.monitor.all_keys().collect();
    let new = pair("").replace("10.0.0.100 80", "10.0.0.100 81");
    let saved_state = SavedState { owned, ..SavedState::default() };
    let options = Options::default();
    let (monitor, _) = Monitor::start(config(&new), options, saved_state, &old.table, 1, Time::ZERO);
    let mut b = Fixture { monitor, table: old.table, now: Time::ZERO, log: Vec::new() };
    b.flush();
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("no service", "1 2"));
}

#[test]
fn services_of_invalid_block_stay_until_fixed() {
    let other = pair("").replace("10.0.0.100 80", "10.0.0.100 81");
    let broken = other.replace("real_server 10.0.0.1 80", "real_server x 80");
    let start = |text: &str, old: &Fixture| {
        let (config, _) = parse("test.conf", text.as_bytes(), &mut NoFiles, &Env::default());
        let saved_state = SavedState { owned: old.monitor.owned().collect(), ..SavedState::default() };
        let (monitor, _) = Monitor::start(config, Options::default(), saved_state, &old.table, 1, Time::ZERO);
        let mut b = Fixture { monitor, table: old.table.clone(), now: Time::ZERO, log: Vec::new() };
        b.flush();
        b
    };
    let old = Fixture::new(&(pair("") + &other));
    // Start twice, because ownership must survive a start that skips the block.
    let first = start(&(pair("") + &broken), &old);
    let mut b = start(&(pair("") + &broken), &first);
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("1 2", "1 2"));
    assert_eq!(b.monitor.all_keys().count(), 1);
    b.reload(&pair(""));
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("1 2", "no service"));
    // If the block's address is invalid, any owned service could belong to it, so all stay.
    let b = start(&(broken.replace("10.0.0.100 81", "10.0.0.x 81") + &pair("")), &old);
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("1 2", "1 2"));
}

#[test]
fn a_restart_does_not_end_a_slow_start() {
    let text = pair("").replace("weight 1", "weight 100");
    let options = Options { slow_start: Some(Duration::from_secs(10)), ..Options::default() };
    let mut b = Fixture::start(&text, &Table::default(), options);
    b.fail_server("10.0.0.1");
    b.pass_server("10.0.0.1");
    b.monitor.tick(b.now + Duration::from_secs(3));
    b.flush();
    assert_eq!(b.servers(80), "1=30 2=100");
    let mut b = Fixture::start(&text, &b.table, options);
    assert_eq!(b.servers(80), "1=30 2=100", "a restart moves no traffic");
    b.monitor.tick(b.now + Duration::from_secs(5));
    b.flush();
    assert_eq!(b.servers(80), "1=80 2=100");
    b.monitor.tick(b.now + Duration::from_secs(7));
    b.flush();
    assert_eq!((b.servers(80).as_str(), b.monitor.deadline()), ("1=100 2=100", None));
    b.fail_server("10.0.0.1");
    assert_eq!(b.servers(80), "2=100");
}

#[test]
fn slow_start_continues_when_group_is_split() {
    let one = [server("10.0.0.1 80", "").replace("weight 1", "weight 100")];
    let vips = ["10.0.0.100 80", "10.0.0.100 81"];
    let group = format!("virtual_server_group G {{ \n {} \n }}\n", vips.join("\n"));
    // With DR, the real server's port would be replaced by that of its service.
    let file = |vip: &str| service(vip, "", &one).replace("lb_kind DR", "lb_kind NAT");
    let options = Options { slow_start: Some(Duration::from_secs(10)), ..Options::default() };
    let mut b = Fixture::start(&(group + &file("group G")), &Table::default(), options);
    b.fail_server("10.0.0.1");
    b.pass_server("10.0.0.1");
    b.monitor.tick(b.now + Duration::from_secs(3));
    b.flush();
    b.reload(&vips.map(file).concat());
    for (seconds, weight) in [(5, "1=50"), (10, "1=100")] {
        b.monitor.tick(b.now + Duration::from_secs(seconds));
        b.flush();
        assert_eq!([80, 81].map(|port| b.servers(port)), [weight; 2]);
    }
}

#[test]
fn dynamic_weight_survives_restart_and_reload() {
    let check = "MISC_CHECK { \n misc_path /bin/one \n misc_dynamic \n }";
    let text = service("10.0.0.100 80", "", &[server("10.0.0.1 80", check), server("10.0.0.2 80", check)]);
    let text = text.replace("weight 1", "weight 5");
    let pass_with_weight = |weight| Outcome::Pass { latency: Duration::ZERO, weight };
    let mut before = Fixture::new(&text);
    let misc = before.monitor.numbered_checks().find(|(_, c)| c.key.task.sets_weights()).unwrap().0;
    before.monitor.observe(misc, pass_with_weight(Some(RequestedWeight::Is(0))), before.now);
    before.flush();
    assert_eq!(before.servers(80), "1=0 2=0");

    let mut after = Fixture::start(&text, &before.table, Options::default());
    assert_eq!(after.servers(80), "1=0 2=0");
    after.pass_server("10.0.0.1");
    assert_eq!(after.servers(80), "1=0 2=0", "a check without a weight changes nothing");
    let other = text.replace("/bin/one", "/bin/two");
    after.reload(&other);
    assert_eq!(after.servers(80), "1=0 2=0");
    let misc = after.monitor.numbered_checks().find(|(_, c)| c.key.task.sets_weights()).unwrap().0;
    after.monitor.observe(misc, pass_with_weight(None), after.now);
    after.flush();
    assert_eq!(after.servers(80), "1=5 2=5");

    // A weight of 0 from a handover or a drain is not treated as a dynamic weight.
    let start = |saved_state| {
        Monitor::start(config(&text), Options::default(), saved_state, &before.table, 1, Time::ZERO).0
    };
    let weights = |m: Monitor| m.health.services[0].servers.iter().map(|h| h.weight).collect::<Vec<_>>();
    let temporary = SavedState { zero_weights_are_temporary: true, ..SavedState::default() };
    assert_eq!(weights(start(temporary)), [None; 2]);
    let both = || DrainList::parse("10.0.0.1\n10.0.0.2").0;
    assert_eq!(weights(start(SavedState { drains: both(), ..SavedState::default() })), [None; 2]);
    assert_eq!(weights(start(SavedState { drained_before: both(), ..SavedState::default() })), [None; 2]);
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
