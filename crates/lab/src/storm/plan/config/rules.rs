//! Renders the rules file and the options of a director without a keepalived.conf.

use super::{PERSISTENCE_TIMEOUT, lines, only_if};
use crate::fixtures::manual::between;
use crate::fixtures::readme_setup::{FAIL_OPEN_OPTIONS, FAST_SERVICE, SHARE_OPTION, fast_options};
use crate::storm::plan::topology::NIC;
use crate::storm::plan::{Corruption, Director, Instance, Settings};

pub(super) fn render(settings: &Settings) -> String {
    let persistence = only_if(settings.is_on("persistence"), format!(" -p {PERSISTENCE_TIMEOUT}"));
    let flags =
        if settings.is_on("persistence") { "mh-fallback" } else { between(&FAST_SERVICE, " -b ", "\n") };
    let flags = only_if(settings.is_on("fast-failover"), format!(" -b {flags}"));
    let mut rules = Vec::new();
    for service in settings.services() {
        let (vip, (_, method)) = (service.vip, service.method());
        rules.push(format!("-A -t {vip} -s {}{flags}{persistence}", settings.scheduler()));
        for server in settings.configured_servers() {
            let endpoint = service.endpoint(settings.host_of(server));
            rules.push(format!("-a -t {vip} -r {endpoint} {method} -w {}", settings.weight(server)));
        }
    }
    lines(rules)
}

pub(super) fn corrupt(text: &str, corruption: Corruption) -> String {
    match corruption {
        Corruption::Empty => String::new(),
        Corruption::Truncated => text.trim_end().trim_end_matches(char::is_numeric).to_owned(),
        Corruption::Typo => text.replacen("-r 10.", "-r 1000.", 1),
    }
}

pub(crate) fn vrrpd_options(settings: &Settings, director: Director) -> String {
    let priority = settings.priority(director, Instance::A);
    format!(
        "--interface {NIC} --vrid {} --vip {}{}{}{}",
        settings.vrid(Instance::A),
        Instance::A.vip(),
        only_if(
            !settings.is_on("twins"),
            format!(" --priority {priority} --follow-checks --sync-connections")
        ),
        only_if(settings.is_on("nopreempt"), " --nopreempt"),
        only_if(settings.is_on("fast-failover"), format!(" {}", fast_options("VRRPD_OPTIONS"))),
    )
}

pub(crate) fn check_options(settings: &Settings) -> String {
    let without_resets = if settings.is_on("fast-failover") { "--quiescent" } else { "--reset-after never" };
    format!(
        "{}{}{}",
        only_if(!settings.is_on("twins"), "--via rip --interval 1s"),
        only_if(!settings.has_reset_after(), format!(" {without_resets} {FAIL_OPEN_OPTIONS}")),
        only_if(settings.shares_drains() && !settings.is_on("twins"), format!(" {SHARE_OPTION}")),
    )
}
