use serde_json::json;

use super::*;

fn removals(line: &str, found: &Value) -> Vec<String> {
    ExactMatchQuery::new(line).unwrap().removals(found)
}

#[test]
fn route_query_has_the_identifying_selectors() {
    for (line, query) in [
        (
            "-4 route del 10.9.0.0/16 via 192.168.15.1 dev ens192 protocol 18",
            "10.9.0.0/16 via 192.168.15.1 dev ens192 protocol 18",
        ),
        (
            "-4 route del default via 10.0.0.1 metric 5 mtu 1400 protocol 18",
            "default via 10.0.0.1 protocol 18",
        ),
        (
            "-4 route del 10.9.0.0/16 protocol 18 nexthop via 10.0.0.1 nexthop via 10.0.0.2",
            "10.9.0.0/16 protocol 18",
        ),
        ("-6 route del src fd00::1 to fd00::/64 dev x table 7 proto static", ""),
    ] {
        let actual = ExactMatchQuery::new(line).unwrap().query;
        let wanted = if query.is_empty() {
            "src fd00::1 exact fd00::/64 dev x table 7 proto static".to_owned()
        } else {
            format!("exact {query}")
        };
        assert_eq!(actual, format!("route show {wanted}"), "{line}");
    }
    let actual = ExactMatchQuery::new("-4 route del blackhole 10.7.0.0/16 protocol 18").unwrap().query;
    assert_eq!(actual, "route show type blackhole exact 10.7.0.0/16 protocol 18");
}

#[test]
fn route_with_extra_attributes_is_not_removed() {
    let line = "-4 route del 10.9.0.0/16 dev ens192 protocol 18";
    assert_eq!(removals(line, &json!([{"dst": "10.9.0.0/16", "scope": "link", "flags": []}])), [line]);
    assert_eq!(removals(line, &json!([])), [""; 0]);
    for other in [json!({"metric": 50}), json!({"gateway": "192.168.15.1"}), json!({"prefsrc": "10.0.0.1"})] {
        assert_eq!(removals(line, &json!([other])), [""; 0]);
    }
    // The kernel deletes the route with the lower metric.
    assert_eq!(
        removals(line, &json!([{"dst": "10.9.0.0/16"}, {"dst": "10.9.0.0/16", "metric": 50}])),
        [line]
    );
    assert_eq!(removals(line, &json!([{"gateway": "192.168.15.1"}, {"scope": "link"}])), [""; 0]);
}

#[test]
fn routes_are_matched_by_metric_and_next_hops() {
    let line = "-6 route del fd09::/64 via fd00::1 protocol 18 metric 1024";
    let both = json!([{"metric": 5, "dev": "x"}, {"metric": 1024, "dev": "x"}]);
    assert_eq!(removals(line, &both), [line]);
    let hops = "-6 route del fd09::/64 protocol 18 metric 1024 nexthop via fd00::1 nexthop via fd00::2";
    assert_eq!(removals(hops, &json!([{"metric": 1024, "nexthops": []}])), [hops]);
    assert_eq!(removals(hops, &json!([{"metric": 1024, "gateway": "fd00::1"}])), [""; 0]);
}

#[test]
fn rule_with_extra_selectors_or_other_preference_is_not_removed() {
    let line = "-4 rule del from 10.8.0.0/16 table 7 protocol 18";
    let search = ExactMatchQuery::new(line).unwrap();
    assert_eq!(search.query, "rule show from 10.8.0.0/16 table 7");
    let found = json!([
        {"priority": 100, "src": "10.8.0.0", "srclen": 16, "iif": "ens192", "table": "7", "protocol": "keepalived"},
        {"priority": 80, "src": "10.8.0.0", "srclen": 16, "table": "7"},
        {"priority": 32765, "src": "10.8.0.0", "srclen": 16, "table": "7", "protocol": "keepalived"},
    ]);
    assert_eq!(search.removals(&found), [format!("{line} preference 32765")]);
    let with_preference = "-4 rule del from 10.8.0.0/16 table 7 preference 90 protocol 18";
    assert_eq!(removals(with_preference, &found), [""; 0]);
    assert_eq!(ExactMatchQuery::new(with_preference).unwrap().query, "rule show from 10.8.0.0/16 table 7");
}

#[test]
fn rules_without_query_filters_are_matched_exactly() {
    let all = "-4 rule del from all goto 100 preference 50 protocol 18";
    assert_eq!(ExactMatchQuery::new(all).unwrap().query, "rule show");
    let found = json!([
        {"priority": 50, "src": "all", "goto": 100, "protocol": "keepalived"},
        {"priority": 51, "src": "10.0.0.1", "table": "main", "protocol": "keepalived"},
    ]);
    assert_eq!(removals(all, &found), [all]);
    assert_eq!(removals("-4 rule del preference 51 protocol 18", &found), [""; 0]);
    assert_eq!(removals("-4 rule del prohibit preference 50 protocol 18", &found), [""; 0]);
    let table = json!([{"priority": 9, "src": "10.0.0.1", "table": "7", "protocol": "18"}]);
    assert_eq!(removals("-4 rule del from 10.0.0.1 preference 9 protocol 18", &table), [""; 0]);
}

/// A missing entry is added again, which would duplicate a rule without a preference.
#[test]
fn existing_routes_and_rules_are_recognized() {
    let exists = |line: &str, found: Value| ExactMatchQuery::new(line).is_some_and(|s| s.exists(&found));
    let route = "-4 route del 10.9.0.0/16 via 10.0.0.1 metric 5 protocol 18";
    assert!(exists(route, json!([{"dst": "10.9.0.0/16", "metric": 5}])));
    assert!(!exists(route, json!([{"dst": "10.9.0.0/16", "metric": 6}])));
    assert!(!exists(route, json!([])) && !exists(route, Value::Null), "a missing table contains no route");
    let with_preference = "-4 rule del from 10.8.0.0/16 preference 77 protocol 18";
    assert!(exists(with_preference, json!([{"priority": 77, "protocol": "keepalived"}])));
    assert!(!exists(with_preference, json!([{"priority": 78, "protocol": "keepalived"}])));
    let without_preference = "-4 rule del from 10.8.0.0/16 goto 0x10 protocol 18";
    assert!(exists(without_preference, json!([{"priority": 5, "protocol": "18", "goto": 16}])));
    assert!(!exists(without_preference, json!([{"priority": 5, "protocol": "static"}])));
    assert!(!exists(without_preference, json!([])) && exists(without_preference, Value::Null));
}
