//! Builds the other commands' output from only the keys that matter to a test.

use lvs_protocol::rs_prep::CheckReport;
use lvs_protocol::tcpcheck;
use lvs_protocol::vrrpd::{self, HandoverStatus};

use super::*;
use crate::evidence::{Finding, Probe};

pub(super) fn vrrp_status(instance: &Value) -> vrrpd::Report {
    vrrpd::Report { instances: vec![build("instance", instance.clone())], ..vrrpd::Report::default() }
}

pub(super) fn handover_status(json: Value) -> Option<HandoverStatus> {
    Some(build("handover", json))
}

pub(super) fn check_status(json: Value) -> Observed<tcpcheck::Status> {
    Seen(build("tcpcheck", json))
}

pub(super) fn check_report(json: Value) -> Observed<CheckReport<Finding>> {
    Seen(build("check", json))
}

pub(super) fn probe_report(json: Value) -> Observed<Probe> {
    Seen(build("probe", json))
}

fn build<T: DeserializeOwned>(name: &str, json: Value) -> T {
    from_value(complete(name, json)).unwrap()
}

/// Adds the required keys to the object `name`, or to each object in an array of that name.
fn complete(name: &str, json: Value) -> Value {
    let given = match json {
        Value::Array(items) => return items.into_iter().map(|item| complete(name, item)).collect(),
        Value::Object(given) => given,
        scalar => return scalar,
    };
    let mut object = match name {
        "instance" => json!(vrrpd::Router::default()),
        "counters" => json!(vrrpd::Counters::default()),
        "transitions" => json!(vrrpd::Transition::default()),
        "addresses" => json!({"advertised": true, "set": true}),
        "peers" => json!({"address": "10.0.0.2", "age": 0}),
        "handover" => {
            json!({"interface": "eth0", "group": "224.0.0.81", "port": 8848, "peers": [], "in_progress": false})
        }
        "tcpcheck" => json!(tcpcheck::Status::default()),
        "servers" => json!(tcpcheck::Server::default()),
        "checks" => json!(tcpcheck::Check::default()),
        "died" => json!(tcpcheck::Outage::default()),
        "check" => json!({"ready": false, "vips": [], "findings": [], "mended": [], "not_checked": []}),
        "probe" => {
            json!({"well": false, "vip": "0.0.0.0", "held_here": false, "answers": [], "servers": [], "routed": [], "findings": []})
        }
        _ => json!({}),
    };
    for (key, value) in given {
        object[&key] = complete(&key, value);
    }
    object
}
