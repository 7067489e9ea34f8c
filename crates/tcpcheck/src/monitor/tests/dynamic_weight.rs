//! Tests of the weights that checks request.

use super::*;

#[test]
fn dynamic_weight_overrides_configured_weight() {
    let mut b = Fixture::new(&pair(""));
    let pass_with_weight = |weight| Outcome::Pass { latency: Duration::ZERO, weight };
    b.outcomes("10.0.0.1", &[pass_with_weight(Some(RequestedWeight::Is(40)))]);
    assert_eq!(b.servers(80), "1=40 2");
    b.outcomes("10.0.0.1", &[pass_with_weight(Some(RequestedWeight::Added(-9)))]);
    assert_eq!(b.servers(80), "1=0 2", "never below 0");
    b.outcomes("10.0.0.1", &[pass_with_weight(None)]);
    assert_eq!(b.servers(80), "1 2");
}

/// Matches keepalived: with weight 5, requests for 10 and 20 give 25.
#[test]
fn several_dynamic_weights_add_up_their_differences() {
    let check = |name: &str| format!("MISC_CHECK {{ \n misc_path /bin/{name} \n misc_dynamic \n }}");
    let text =
        service("10.0.0.100 80", "", &[server("10.0.0.1 80", &(check("true") + "\n" + &check("false")))]);
    let mut b = Fixture::new(&text.replace("weight 1", "weight 5"));
    let mut weigh = |check, weight: Option<u32>| {
        let weight = weight.map(RequestedWeight::Is);
        let outcome = Outcome::Pass { latency: Duration::ZERO, weight };
        b.monitor.observe(check, outcome, b.now);
        b.flush();
        b.servers(80)
    };
    let asked = [
        (0, Some(10), "1=10"),
        (1, Some(20), "1=25"),
        (0, Some(1), "1=16"),
        (1, Some(0), "1=0"),
        (0, None, "1=0"),
    ];
    for (check, weight, shown) in asked {
        assert_eq!(weigh(check, weight), shown, "check {check} requests {weight:?}");
    }
}

#[test]
fn dynamic_weight_survives_restart_and_reload() {
    let check = "MISC_CHECK { \n misc_path /bin/one \n misc_dynamic \n }";
    let text = service("10.0.0.100 80", "", &[server("10.0.0.1 80", check), server("10.0.0.2 80", check)]);
    let text = text.replace("weight 1", "weight 5");
    let pass_with_weight = |weight| Outcome::Pass { latency: Duration::ZERO, weight };
    let mut before = Fixture::new(&text);
    let misc = before.monitor.checks.numbered().find(|(_, c)| c.key.task.sets_weights()).unwrap().0;
    before.monitor.observe(misc, pass_with_weight(Some(RequestedWeight::Is(0))), before.now);
    before.flush();
    assert_eq!(before.servers(80), "1=0 2=0");

    let mut after = Fixture::start(&text, before.table(), Options::default());
    assert_eq!(after.servers(80), "1=0 2=0");
    after.pass_server("10.0.0.1");
    assert_eq!(after.servers(80), "1=0 2=0", "a check without a weight changes nothing");
    let other = text.replace("/bin/one", "/bin/two");
    after.reload(&other);
    assert_eq!(after.servers(80), "1=0 2=0");
    let misc = after.monitor.checks.numbered().find(|(_, c)| c.key.task.sets_weights()).unwrap().0;
    after.monitor.observe(misc, pass_with_weight(None), after.now);
    after.flush();
    assert_eq!(after.servers(80), "1=5 2=5");

    // A weight of 0 from a handover or a drain is not treated as a dynamic weight.
    let start = |saved_state| {
        Monitor::start(config(&text), Options::default(), saved_state, before.table(), 1, Time::ZERO).0
    };
    let weights = |m: Monitor| m.services()[0].health().servers.iter().map(|h| h.weight).collect::<Vec<_>>();
    let temporary = SavedState { zero_weights_are_temporary: true, ..SavedState::default() };
    assert_eq!(weights(start(temporary)), [None; 2]);
    let both = || DrainList::parse("10.0.0.1\n10.0.0.2").0;
    assert_eq!(weights(start(SavedState { drains: both(), ..SavedState::default() })), [None; 2]);
    assert_eq!(weights(start(SavedState { drained_before: both(), ..SavedState::default() })), [None; 2]);
}
