//! `ha_suspend`: suspends checks while their virtual server's VIP is on another director.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::conf::Config;
use lvs_core::conf::model::{Target, VirtualServer};
use lvs_core::time::Time;

use crate::monitor::lifecycle::initial_state::EngineCommand;
use crate::monitor::{Monitor, MonitoredService};

impl Monitor {
    /// Returns true if a server is down only because its suspended checks have never run, as with `alpha` on a backup.
    pub(crate) fn has_unchecked_server(&self, service: &MonitoredService) -> bool {
        let has_failed =
            |id| self.checks_of(id).any(|check| check.attempts.failed() > 0 && !check.state.is_up());
        self.checks.is_suspended(service.index())
            && service.servers().any(|(id, _, server)| !server.health().up && !has_failed(id))
    }

    /// Suspends the checks of these virtual servers and resumes those of all others.
    pub(crate) fn suspend(&mut self, suspended: BTreeSet<u32>, now: Time) -> Vec<EngineCommand> {
        let ran: Vec<_> = (0..self.checks.end() as u32).map(|number| self.checks.is_needed(number)).collect();
        self.checks.suspended = suspended;

        let mut commands = Vec::new();
        for (number, has_run) in (0..).zip(ran) {
            let is_needed = self.checks.is_needed(number);
            let Some(check) = self.checks.get_mut(number) else { continue };
            match (has_run, is_needed) {
                (true, false) => commands.push(EngineCommand::Stop(number)),
                (false, true) => {
                    check.state.set_due(now);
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
