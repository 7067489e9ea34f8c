//! Detects blocks that are valid but have no effect.

use crate::conf::model::{Config, Instance, Notify, VirtualServer};
use crate::conf::schema::Tool;

/// Returns a message that names the blocks of `tool` that have no effect, if there are any.
pub(super) fn describe_blocks_without_effect(config: &Config, tool: Tool) -> Option<String> {
    let (why, names): (_, Vec<String>) = match tool {
        Tool::Vrrpd => {
            let useless = config.instances.iter().filter(|i| has_no_effect(config, i));
            (
                "no address, route or script depends on vrrp_instance",
                useless.map(|i| i.name.value.clone()).collect(),
            )
        }
        Tool::Tcpcheck => {
            let useless = config.virtual_servers.iter().filter(|vs| is_unchecked(vs));
            (
                "no health check covers the real servers of virtual_server",
                useless.map(|vs| vs.target.to_string()).collect(),
            )
        }
        Tool::Ipvsctl | Tool::RsPrep => return None,
    };
    let more = if names.len() > 1 { format!(" and {} more", names.len() - 1) } else { String::new() };
    names.first().map(|first| format!("{why} {first}{more}"))
}

/// Returns true if no address, route, rule or notification depends on the state of this instance.
pub(in crate::conf) fn has_no_effect(config: &Config, i: &Instance) -> bool {
    let global = &config.global;
    let resources = i.addresses.len() + i.excluded.len() + i.routes.len() + i.rules.len();
    let pipes = global.notify_fifo.iter().chain(&global.vrrp_fifo).count();
    if resources + pipes > 0 || global.sync_daemon.as_ref().is_some_and(|d| d.instance == i.name) {
        return false;
    }
    let groups = config.sync_groups.iter().filter(|g| g.members.contains(&i.name)).map(|g| &g.notify);
    [&i.notify].into_iter().chain(groups).flat_map(Notify::commands).next().is_none()
}

/// Returns true if the virtual server has real servers but none has a health check.
fn is_unchecked(vs: &VirtualServer) -> bool {
    !vs.real_servers.is_empty() && vs.real_servers.iter().all(|rs| rs.checks.is_empty())
}
