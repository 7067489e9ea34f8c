//! vrrpd on a real kernel. The tests in this file run it against keepalived with the same configuration, in both
//! roles.

mod auth_hmac;
mod capture;
mod conflict_probes;
mod delays;
mod dump;
mod election;
mod foreign_routers;
mod garp_timing;
mod handover;
mod interop;
mod interop_cases;
mod keyword_coverage;
mod leftover_routes;
mod links;
mod maintenance;
mod many_vips;
mod no_accept;
mod notifications;
mod realtime;
mod reconcile;
mod record;
mod reload;
mod reload_instances;
mod route_forms;
mod route_repair;
mod runtime_state;
mod scripts;
mod split_brain;
mod startup_errors;
mod static_entries;
mod status;
mod unicast;
mod unicast_validation;
mod vip_repair;
mod vmac;
mod vmac_handover;
mod wire;

use interop::Case;
use lab::fixtures::vrrp_routers::Program;

/// Number of cases run in parallel. They spend most of their time waiting.
const PARALLEL_CASES: usize = 6;

/// Runs every case twice, once with each program as the higher-priority router.
fn both_roles(cases: &[Case]) {
    let roles = [(Program::Vrrpd, Program::Keepalived), (Program::Keepalived, Program::Vrrpd)];
    let all: Vec<_> = cases.iter().flat_map(|c| roles.map(|(high, low)| (c, high, low))).collect();
    for batch in all.chunks(PARALLEL_CASES) {
        std::thread::scope(|scope| {
            for (case, high, low) in batch {
                scope.spawn(|| case.run(*high, *low));
            }
        });
    }
}

#[test]
fn version_2() {
    both_roles(&interop_cases::version_2());
}

#[test]
fn protocol() {
    both_roles(&interop_cases::protocol());
}

#[test]
fn rules_and_daemon() {
    both_roles(&interop_cases::rules_and_daemon());
}

#[test]
fn addresses_and_tracking() {
    both_roles(&interop_cases::addresses_and_tracking());
}
