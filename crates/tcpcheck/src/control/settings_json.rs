//! Summarizes the settings that the list of services does not show, for the daemon and for `tcpcheck check --plan`.
//!
//! The patterns name every field, so that a new one cannot be forgotten.

use std::collections::BTreeMap;

use lvs_core::conf::Config;
use lvs_core::conf::model::{RealServer, VirtualServer};
use lvs_core::ipvs::table::{Forward, Tunnel};
use lvs_protocol::paths::Method;
use lvs_protocol::plan::{Section, Setting, Settings, digest, digest_of_fields};

use crate::config::service_names::name;

/// Returns the summary, without its findings.
pub(crate) fn summarize(config: &Config) -> Settings {
    Settings {
        global: Section { rest: digest_of_fields(&(&config.global, &config.ssl)), ..Section::default() },
        sections: config.virtual_servers.iter().map(|service| (name(service), section(service))).collect(),
        ..Settings::default()
    }
}

fn section(service: &VirtualServer) -> Section {
    let VirtualServer {
        // The list of services shows these, or the servers and checks that inherit them.
        target: _,
        protocol: _,
        forward: _,
        delay_loop: _,
        scheduler,
        persistence,
        sorry,
        real_servers,
        family,
        mark_family,
        flags,
        granularity,
        engine,
        alpha,
        omega,
        quorum,
        hysteresis,
        quorum_up,
        quorum_down,
        mail,
        ha_suspend,
        virtualhost,
    } = service;

    let mut members = BTreeMap::new();
    for server in real_servers {
        members.insert(format!("server {}", *server.endpoint), server_digest(server));
    }
    let mut sorry_server = "none".to_owned();
    if let Some(sorry) = sorry {
        sorry_server = format!("{} by {}", *sorry.endpoint, Method::from(*sorry.forward));
        members
            .insert("the sorry server".to_owned(), digest(&(sorry.inhibit, tunnel_options(*sorry.forward))));
    }

    let named = BTreeMap::from([
        (Setting::Scheduler, scheduler.value.clone()),
        (Setting::Persistence, persistence.map_or("off".to_owned(), |seconds| format!("{} s", *seconds))),
        (Setting::SorryServer, sorry_server),
    ]);
    let of_kernel = (family, mark_family, flags, granularity, engine);
    let of_checks = (alpha, omega, quorum, hysteresis, quorum_up, quorum_down, mail, ha_suspend, virtualhost);
    Section { named, members, rest: digest(&(of_kernel, of_checks)) }
}

fn server_digest(server: &RealServer) -> u64 {
    let RealServer {
        // The list of services shows these.
        endpoint: _,
        written_port: _,
        weight: _,
        checks: _,
        forward,
        upper,
        lower,
        inhibit_on_failure,
        alpha,
        notify_up,
        notify_down,
        mail,
    } = server;
    digest(&(
        tunnel_options(**forward),
        upper,
        lower,
        inhibit_on_failure,
        alpha,
        notify_up,
        notify_down,
        mail,
    ))
}

/// Returns the part of a forwarding method that its name does not show.
fn tunnel_options(forward: Forward) -> Tunnel {
    if let Forward::Tunnel(tunnel) = forward { tunnel } else { Tunnel::default() }
}
