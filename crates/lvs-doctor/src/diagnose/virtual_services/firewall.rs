//! Finds the firewall rules that keep the clients of a virtual service from IPVS.

use lvs_core::runtime::firewall::{Action, Translation};

use super::VirtualService;
use crate::diagnose::client_path::FirstPacket;
use crate::report::Severity::{Critical, Warning};
use crate::report::{Code, Problems};

impl VirtualService<'_> {
    /// Returns `None` for a firewall mark, or if the rules are unknown.
    pub(super) fn first_packet(&self) -> Option<FirstPacket<'_>> {
        FirstPacket::to_vip(self.evidence, self.table.protocol(), self.table.endpoint()?)
    }

    /// Reports a DNAT rule that takes all clients before IPVS sees them.
    pub(super) fn diverted_clients(&self, found: &mut Problems) {
        let Some(packet) = self.first_packet() else { return };
        let Translation::Yes(rule) = packet.translation() else { return };
        if rule.action == Action::Dnat && self.clients.last_success().is_none() {
            let cause = format!("a NAT rule sends the clients of {} elsewhere ({})", self.name, rule.text);
            let fix = "iptables -t nat -S  # delete the rule, or limit it to this host's own address";
            found.add(Critical, Code::Dnat, &self.name, &cause, fix);
        }
    }

    pub(super) fn missing_mark_rule(&self, is_held: bool, found: &mut Problems) {
        let Some(mark) = self.table.mark else { return };
        let Some(rules) = self.evidence.mark_rules(mark) else { return };
        // tc and eBPF programs can set marks too.
        if !rules.is_empty() || self.table.stats.packets_in_per_second > 0 {
            return;
        }
        let is_ipv6 = self.table.is_ipv6();
        let vips: Vec<_> = self.evidence.config.vips().filter(|vip| vip.is_ipv6() == is_ipv6).collect();
        let vip = if let [vip] = vips[..] { vip.to_string() } else { "VIP".to_owned() };
        let tool = if is_ipv6 { "ip6tables" } else { "iptables" };
        let cause = format!("no firewall rule sets mark {mark}, so no packet reaches {}", self.name);
        let fix = format!("{tool} -t mangle -A PREROUTING -d {vip} -j MARK --set-mark {mark}");
        found.add(if is_held { Critical } else { Warning }, Code::NoMarkRule, &self.name, &cause, &fix);
    }
}
