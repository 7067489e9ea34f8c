//! Formats keepalived_check.data: the lines of keepalived 2.2.7 that identify each server and give its state.

use std::fmt::{self, Write};

use lvs_core::conf::model::{Target, VirtualServer};
use lvs_core::desired::ServiceHealth;
use lvs_core::ipvs::table::{Forward, Tunnel};

use crate::config::build_checks::ServerId;
use crate::config::service_names;
use crate::monitor::Monitor;

/// Returns the contents of the file. Parsers depend on the indentation.
pub(crate) fn check_data(monitor: &Monitor) -> String {
    let mut out = "------< LVS Topology >------\n".to_owned();
    for (index, service) in (0..).zip(monitor.services()) {
        // Writing to a string does not fail.
        let _ = write_service(&mut out, monitor, index, service.config(), &service.health());
    }
    out.push_str("------< Health checkers >------\n");
    for (index, vs) in (0..).zip(&monitor.config().virtual_servers) {
        let service = service_names::service(vs);
        for (rs, server) in (0..).zip(&vs.real_servers) {
            let server = service_names::server(monitor.config(), vs, &server.endpoint);
            for check in monitor.checks_of(ServerId { vs: index, rs }) {
                let [up, has_run] = [check.state.is_up(), check.attempts.last().is_some()]
                    .map(|yes| if yes { "yes" } else { "no" });
                let _ = writeln!(out, " {service} -> {server}\n   Up = {up}\n   Has run = {has_run}");
            }
        }
    }
    out
}

fn write_service(
    out: &mut String,
    monitor: &Monitor,
    index: u32,
    vs: &VirtualServer,
    health: &ServiceHealth,
) -> fmt::Result {
    writeln!(out, " ------< Virtual server >------")?;
    match &*vs.target {
        Target::Addr(vip) => writeln!(out, " VS VIP = {}, VPORT = {}", vip.addr, vip.port)?,
        Target::Mark(mark) => writeln!(out, " VS FWMARK = {mark}")?,
        Target::Group(_) => writeln!(out, " VS GROUP = {}", service_names::service(vs))?,
    }
    writeln!(out, "   lvs_sched = {}", *vs.scheduler)?;
    writeln!(out, "   protocol = {}", vs.id().1.map_or("none".to_owned(), |protocol| protocol.to_string()))?;
    writeln!(out, "   quorum = {}, hysteresis = {}", *vs.quorum, *vs.hysteresis)?;
    writeln!(out, "   default forwarding method = {}", method(*vs.forward))?;
    if let Some(sorry) = &vs.sorry {
        writeln!(out, "   sorry server = {}", service_names::server(monitor.config(), vs, &sorry.endpoint))?;
    }
    writeln!(out, "   alive = 1\n   quorum_state_up = {}", u8::from(health.quorum))?;
    for (rs, (server, health)) in (0..).zip(vs.real_servers.iter().zip(&health.servers)) {
        let (address, weight) = (*server.endpoint, *server.weight);
        let effective = health.effective(server);
        let failed = monitor.checks_of(ServerId { vs: index, rs }).filter(|check| !check.state.is_up());
        writeln!(out, "   ------< Real server >------")?;
        writeln!(
            out,
            "   RIP = {}, RPORT = {}, WEIGHT = {weight} EFF WEIGHT = {effective}",
            address.addr, address.port
        )?;
        writeln!(out, "   forwarding method = {}", method(*server.forward))?;
        writeln!(out, "   initial weight = {weight}\n   effective weight = {effective}")?;
        writeln!(out, "   alive = {}\n   num failed checkers = {}", u8::from(health.up), failed.count())?;
    }
    Ok(())
}

fn method(forward: Forward) -> &'static str {
    match forward {
        Forward::Route => "DR",
        Forward::Tunnel(Tunnel::Ipip) => "TUN, type = IPIP",
        Forward::Tunnel(_) => "TUN",
        _ => "NAT",
    }
}
