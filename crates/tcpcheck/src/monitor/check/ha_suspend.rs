//! `ha_suspend`: suspends checks while their virtual server's VIP is on another director.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::conf::Config;
use lvs_core::conf::model::{Target, VirtualServer};
use lvs_core::time::Time;

use crate::monitor::lifecycle::initial_state::EngineCommand;
use crate::monitor::{Monitor, MonitoredService};

impl Monitor {
    /// Returns true if the checks of this virtual server are suspended.
    pub(crate) fn is_suspended(&self, vs: u32) -> bool {
        self.suspended.contains(&vs)
    }

    /// Returns true if a server is down only because its suspended checks have never run, as with `alpha` on a backup.
    pub(crate) fn has_unchecked_server(&self, service: &MonitoredService) -> bool {
        let has_failed =
            |id| self.checks_of(id).any(|check| check.attempts.failed() > 0 && !check.state.is_up());
        self.is_suspended(service.index())
            && service.servers().any(|(id, _, server)| !server.health().up && !has_failed(id))
    }

    /// Suspends the checks of these virtual servers and resumes those of all others.
    pub(crate) fn suspend(&mut self, suspended: BTreeSet<u32>, now: Time) -> Vec<EngineCommand> {
        let before = std::mem::replace(&mut self.suspended, suspended);
        let mut commands = Vec::new();
        for (number, watched) in (0..).zip(&mut self.checks) {
            let Some(watched) = watched else { continue };
            let is_in = |set: &BTreeSet<u32>| watched.servers.iter().all(|s| set.contains(&s.vs));
            match (is_in(&before), is_in(&self.suspended)) {
                (false, true) => commands.push(EngineCommand::Stop(number)),
                (true, false) => {
                    watched.state.set_due(now);
                    commands.push(EngineCommand::Start(number, now));
                }
                _ => {}
            }
        }

        for command in &commands {
            if let EngineCommand::Stop(number) = command {
                self.forget_response_times(*number);
            }
        }
        commands
    }
}

/// Returns the virtual servers whose checks should be suspended, given this host's addresses.
pub(crate) fn to_suspend(config: &Config, local: &BTreeSet<IpAddr>) -> BTreeSet<u32> {
    let is_elsewhere = |(v, vs): (usize, &VirtualServer)| match &*vs.target {
        Target::Addr(vip) if *vs.ha_suspend && !local.contains(&vip.addr) => Some(v as u32),
        _ => None,
    };
    config.virtual_servers.iter().enumerate().filter_map(is_elsewhere).collect()
}

/// Returns true if any virtual server has `ha_suspend`.
pub(crate) fn is_used(config: &Config) -> bool {
    config.virtual_servers.iter().any(|vs| *vs.ha_suspend)
}
