//! Rates the sysctls and firewall rules that `ipvsctl settings` reports.

use lvs_protocol::findings;

use crate::evidence::{Configuration, Ipvs};
use crate::observe::network::Network;
use crate::report::Severity::{Critical, Warning};
use crate::report::{Code, Problems};

pub(super) fn diagnose(ipvs: &Ipvs, network: &Network, config: &Configuration, found: &mut Problems) {
    let is_only_director = config.needs("vrrpd")
        || !network.vips.is_empty() && network.vips.keys().all(|vip| network.answers_for(*vip));
    for setting in ipvs.settings.items() {
        let cause = format!("{} = {}: {}", setting.key, setting.value, setting.meaning);
        let cause = if setting.key.contains('.') { &cause } else { &setting.meaning };
        let severity = match setting.severity {
            // Directors can share a VIP only without VRRP and ARP.
            _ if setting.name == Code::ScheduleIcmp && is_only_director => continue,
            findings::Severity::Error => Critical,
            findings::Severity::Warning => Warning,
            findings::Severity::Unknown => {
                found.unknown(&setting.key, &setting.meaning);
                continue;
            }
            _ => continue,
        };
        let fix = setting.fix.as_deref().unwrap_or_default();
        found.add(severity, setting.name.clone(), &setting.key, cause, fix);
    }
}
