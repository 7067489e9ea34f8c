//! Resolves the instance that `lvs_sync_daemon` follows, and notes when connection synchronization is missing.

use crate::conf::At;
use crate::conf::findings::Findings;
use crate::conf::model::{Config, Instance, SyncDaemon, Target, VirtualServer};
use crate::ipvs::scheduler::Scheduler;
use crate::ipvs::table::ServiceFlags;

/// Resolves the sync daemon's instance, and defaults the sync ID to that instance's VRID.
pub(super) fn sync_daemon(findings: &mut Findings, config: &mut Config) {
    let Some(daemon) = &mut config.global.sync_daemon else { return };
    match config.instances.iter().find(|i| i.name.value == daemon.instance.value) {
        None if daemon.instance.is_empty() => daemon.id.value %= SyncDaemon::VRID,
        Some(instance) if daemon.id.value == SyncDaemon::VRID => {
            daemon.id = At::assumed(u32::from(instance.vrid.value));
        }
        Some(_) => {}
        None => {
            let message = format!(
                "lvs_sync_daemon follows {}, but there is no valid vrrp_instance of this name; it does not start",
                daemon.instance.value
            );
            findings
                .warning("unknown-name", daemon.instance.place, message)
                .help("write the name of a vrrp_instance");
            config.global.sync_daemon = None;
        }
    }
}

/// Adds one note if a virtual server needs `lvs_sync_daemon` and the configuration has none.
pub(super) fn note_missing_sync(config: &Config, findings: &mut Findings) {
    let Some(first) = config.instances.first().filter(|_| config.global.sync_daemon.is_none()) else {
        return;
    };
    let Some(server) = config.virtual_servers.iter().find(|server| needs_sync(server)) else { return };
    let instance = config.instances.iter().find(|i| holds_address(i, server)).unwrap_or(first);
    let Some(interface) = &instance.interface else { return };
    let message = "a crash of the master would break all open connections: the backup does not receive them";
    let help = format!(
        "add to global_defs on both directors: lvs_sync_daemon {} {}",
        interface.value, instance.name.value
    );
    findings.note("no-connection-sync", instance.name.place, message.to_owned()).help(help);
}

/// Returns true if a failover would break connections without synchronization.
///
/// A hashing scheduler finds the same real server on every director, and one-packet scheduling has no connections.
fn needs_sync(server: &VirtualServer) -> bool {
    let is_hashed = Scheduler::named(&server.scheduler).is_some_and(|s| s.hashing.is_some());
    !is_hashed && !server.flags.has(ServiceFlags::ONE_PACKET)
}

fn holds_address(instance: &Instance, server: &VirtualServer) -> bool {
    let Target::Addr(vip) = &server.target.value else { return false };
    instance.addresses.iter().chain(&instance.excluded).any(|address| address.prefix.addr == vip.addr)
}

#[cfg(test)]
mod tests {
    use crate::conf::{Diag, Env, NoFiles, Severity, parse};

    fn note(globals: &str, scheduler: &str) -> Option<Diag> {
        let instance = |n| {
            format!(
                "vrrp_instance V{n} {{\ninterface eth{n}\nvirtual_router_id {n}\nvirtual_ipaddress {{\n10.0.0.{n}\n}}\n}}\n"
            )
        };
        let text = format!(
            "global_defs {{\n{globals}\n}}\n{}{}virtual_server 10.0.0.2 80 {{\nlb_algo {scheduler}\n\
             real_server 10.0.1.1 80 {{\n}}\n}}\n",
            instance(1),
            instance(2)
        );
        let (_, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        findings.into_iter().find(|finding| finding.code == "no-connection-sync")
    }

    #[test]
    fn the_note_has_the_line_to_add_and_does_not_fail_a_strict_check() {
        let finding = note("", "rr").unwrap();
        assert_eq!(finding.severity, Severity::Note);
        let help = finding.help.unwrap();
        let (_, line) = help.split_once(": ").unwrap();
        assert_eq!(line, "lvs_sync_daemon eth2 V2");
        assert_eq!(note(line, "rr"), None);
    }

    #[test]
    fn hashing_schedulers_need_no_sync() {
        assert_eq!([note("", "mh"), note("", "sh")], [None, None]);
    }
}
