//! Tests that a new VIP is not the address of another host.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use lvs_protocol::plan::Vip;
use lvs_protocol::rs_prep::{Holder, ProbeReport};

use super::{Code, Verdict, enumerate};
use crate::commands::CommandError;
use crate::director::Director;

/// The result of one `rs-prep probe`.
type Answer = Result<ProbeReport, CommandError>;

/// Returns the arguments of the `rs-prep` that asks for a VIP. `--dad` keeps it from changing a neighbor's ARP cache.
pub(crate) fn probe_arguments(vip: &Vip) -> Vec<String> {
    let mut args = Vec::from(
        ["probe", &vip.address.to_string(), "--dad", "--timeout=500ms", "--json"].map(str::to_owned),
    );
    args.push(format!("--dev={}", vip.interface));
    // The master may advertise seldom, and never lists a VIP of the other family, so the probe also resolves its MAC address.
    args.extend(vip.master.map(|master| format!("--real-server={master}")));
    args
}

/// Evaluates each new VIP by the answer to its probe.
pub(crate) fn evaluate(director: &Director, answers: &[(&Vip, Answer)]) -> Vec<Verdict> {
    let servers = real_servers(director);
    let mut verdicts = Vec::new();
    for (vip, answer) in answers {
        let address = vip.address;
        verdicts.push(match answer {
            _ if servers.contains(&address) => Code::VipUnused
                .failed(format!("the new VIP {address} is a real server's address"), "correct the VIP"),
            Ok(report) => evaluate_answer(vip, report, director.vips.is_running),
            Err(why) => {
                Code::VipUnused.note(format!("cannot tell whether another host has {address}: {why}"))
            }
        });
    }
    verdicts
}

/// Returns the servers' addresses. A service may name its own VIP as a server, to serve its clients on the director.
fn real_servers(director: &Director) -> BTreeSet<IpAddr> {
    let mut found = BTreeSet::new();
    for service in director.services.planned.iter().chain(&director.services.running) {
        let own: Vec<_> = service.addresses.iter().map(SocketAddr::ip).collect();
        found.extend(
            service.servers.iter().map(|server| server.address.ip()).filter(|server| !own.contains(server)),
        );
    }
    found
}

fn evaluate_answer(vip: &Vip, report: &ProbeReport, is_vrrpd_running: bool) -> Verdict {
    let address = vip.address;
    let is_master = |holder: &&Holder| {
        holder.vrid == Some(vip.vrid) || holder.address.is_some_and(|its| Some(its) == vip.master)
    };
    let strangers: Vec<_> = report.answers.iter().filter(|holder| !is_master(holder)).map(describe).collect();
    if !strangers.is_empty() {
        let message = format!("another host has {address}: {}", enumerate(strangers));
        // Without vrrpd, nothing tells a stranger from the other director, or from the program that vrrpd is to replace.
        if !is_vrrpd_running {
            return Code::VipUnused.note(message);
        }
        return Code::VipUnused
            .failed(message, "correct the VIP; to take it over from another cluster, use --force");
    }
    if !report.answers.is_empty() {
        Code::VipUnused.note(format!("the master already has {address}"))
    } else if report.held_here {
        Code::VipUnused
            .note(format!("this host already has {address}, and will give it up whenever it is not master"))
    } else {
        Code::VipUnused.ok(format!("no other host has {address}"))
    }
}

fn describe(holder: &Holder) -> String {
    match holder.address {
        Some(address) => format!("{} ({address})", holder.mac),
        None => holder.mac.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::fixtures::{add_vip, address, cluster, summary};

    fn verdict(last: u8, is_running: bool, answer: Answer) -> String {
        let mut director = cluster();
        add_vip(&mut director, last);
        (director.vips.is_running, director.vips.planned[1].master) = (is_running, Some(address(100)));
        summary(&evaluate(&director, &[(director.new_vips()[0], answer)])).concat()
    }

    fn answered_by(answers: &Value) -> Answer {
        let report = json!({
            "well": true, "vip": "10.0.0.112", "held_here": false, "answers": answers, "servers": [], "routed": [], "findings": []
        });
        Ok(serde_json::from_value(report).unwrap())
    }

    #[test]
    fn only_a_stranger_fails() {
        for (answers, is_running, expected) in [
            (json!([]), true, "ok"),
            (json!([{"mac": "m"}]), true, "failed"),
            (json!([{"mac": "m", "vrid": 52}]), true, "failed"),
            (json!([{"mac": "m", "vrid": 51}, {"mac": "n"}]), true, "failed"),
            (json!([{"mac": "m", "vrid": 51}]), true, "note"),
            (json!([{"mac": "m", "address": "10.0.0.100"}]), true, "note"),
            (json!([{"mac": "m"}]), false, "note"),
        ] {
            assert_eq!(
                verdict(112, is_running, answered_by(&answers)),
                format!("{expected} vip-unused"),
                "{answers}"
            );
        }
    }

    #[test]
    fn address_of_a_real_server_fails_without_a_probe() {
        assert_eq!(verdict(1, false, Err(CommandError::TooLate)), "failed vip-unused");
        assert_eq!(verdict(112, true, Err(CommandError::TooLate)), "note vip-unused");
    }
}
