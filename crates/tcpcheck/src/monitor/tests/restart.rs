//! Tests of the state that the monitor starts with, and of what survives a restart.

use super::*;

#[test]
fn restart_does_not_change_the_table() {
    for flags in ["", "alpha", "quorum 2 \n hysteresis 1"] {
        let mut before = Fixture::new(&pair(flags));
        before.pass_server("10.0.0.1");
        before.pass_server("10.0.0.2");
        before.fail_server("10.0.0.2");
        let after = Fixture::start(&pair(flags), before.table(), Options::default());
        assert_eq!(after.table(), before.table(), "{flags}");
        assert_eq!(after.log, Vec::<String>::new(), "{flags}");
    }
}

#[test]
fn down_server_recovers_on_first_pass_after_restart() {
    let mut before = Fixture::new(&pair(""));
    before.fail_server("10.0.0.2");
    let mut after = Fixture::start(&pair(""), before.table(), Options::default());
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
        let mut b = Fixture::start(&of(bfd), before.table(), Options::default());
        assert_eq!(b.servers(80), "2");
        let is_bfd = |c: &MonitoredCheck| matches!(*c.key.task, Task::Bfd(_));
        let check = b.monitor.checks.numbered().find(|(_, c)| is_bfd(c)).unwrap().0;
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
fn startup_removes_deconfigured_services() {
    let old = Fixture::new(&pair(""));
    let owned = old.monitor.services.all_keys().collect();
    let new = pair("").replace("10.0.0.100 80", "10.0.0.100 81");
    let saved_state = SavedState { owned, ..SavedState::default() };
    let options = Options::default();
    let (monitor, _) = Monitor::start(config(&new), options, saved_state, old.table(), 1, Time::ZERO);
    let mut b = Fixture::unsettled(monitor, old.table().clone(), Time::ZERO);
    b.flush();
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("no service", "1 2"));
}

#[test]
fn services_of_invalid_block_stay_until_fixed() {
    let other = pair("").replace("10.0.0.100 80", "10.0.0.100 81");
    let broken = other.replace("real_server 10.0.0.1 80", "real_server");
    let start = |text: &str, old: &Fixture| {
        let (config, _) = parse("test.conf", text.as_bytes(), &mut NoFiles, &Env::default());
        let saved_state = SavedState {
            owned: old.monitor.saved_state().owned.into_iter().collect(),
            ..SavedState::default()
        };
        let (monitor, _) =
            Monitor::start(config, Options::default(), saved_state, old.table(), 1, Time::ZERO);
        let mut b = Fixture::unsettled(monitor, old.table().clone(), Time::ZERO);
        b.flush();
        b
    };
    let old = Fixture::new(&(pair("") + &other));
    // Start twice, because ownership must survive a start that skips the block.
    let first = start(&(pair("") + &broken), &old);
    let mut b = start(&(pair("") + &broken), &first);
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("1 2", "1 2"));
    assert_eq!(b.monitor.services.all_keys().count(), 1);
    b.reload(&pair(""));
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("1 2", "no service"));
    // If the block's address is invalid, any owned service could belong to it, so all stay.
    let b = start(&(broken.replace("10.0.0.100 81", "10.0.0.x 81") + &pair("")), &old);
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("1 2", "1 2"));
}

#[test]
fn startup_events_require_rs_init_notifies() {
    let alpha = service("10.0.0.200 80", "alpha", &[server("10.0.0.3 80", "")]);
    let log = |global: &str| {
        let mut log = Fixture::new(&format!("{global}{}{alpha}", pair(""))).log;
        log.retain(|line| line.contains("real server"));
        log
    };
    let up = |last| format!("10.0.0.100:80: real server 10.0.0.{last}:80 is up");
    assert_eq!(log("global_defs {\n rs_init_notifies\n}\n"), [up(1), up(2)]);
    assert!(log("").is_empty());
}

#[test]
fn table_of_another_program_stays_and_is_reported_once_it_is_checked() {
    let table = Fixture::new(&pair("")).table().clone();
    let start = |flags| {
        let saved_state =
            SavedState { foreign: table.services.keys().copied().collect(), ..SavedState::default() };
        let (monitor, _) =
            Monitor::start(config(&pair(flags)), Options::default(), saved_state, &table, 1, Time::ZERO);
        let mut fixture = Fixture::unsettled(monitor, table.clone(), Time::ZERO);
        fixture.flush();
        assert_eq!(fixture.table(), &table);
        fixture
    };
    let gained = "10.0.0.100:80: quorum gained";
    assert_eq!(start("").log, [gained]);
    let mut alpha = start("alpha \n quorum 2");
    alpha.pass_server("10.0.0.1");
    alpha.reload(&pair("alpha \n quorum 2"));
    alpha.outcomes("10.0.0.2", &[fail(), pass(), pass()]);
    let up = |last| format!("10.0.0.100:80: real server 10.0.0.{last}:80 is up");
    assert_eq!(alpha.log, [&up(1), &up(2), gained]);
}
