//! Checks the persistence timeout against the TCP connection timeout.

use super::collector::Warnings;
use crate::conf::Severity;
use crate::ipvs::plan::Timeouts;
use crate::ipvs::table::{Protocol, ServiceEntry, ServiceKey};

/// The kernel's default timeouts.
const DEFAULT_TIMEOUTS: Timeouts = Timeouts { tcp: 900, tcp_fin: 120, udp: 300 };

impl Warnings<'_> {
    pub(super) fn persistence(&mut self, key: ServiceKey, entry: &ServiceEntry) {
        let own = self.located.timeouts.map(|t| t.tcp).filter(|tcp| *tcp != 0);
        let idle = own.unwrap_or(self.host.timeouts.unwrap_or(DEFAULT_TIMEOUTS).tcp);
        // An idle UDP client has no connection to lose.
        let tcp = matches!(key, ServiceKey::Addr { protocol: Protocol::Tcp, .. } | ServiceKey::Mark { .. });
        let Some(persistence) = entry.service.persistence.filter(|persistence| tcp && *persistence > idle)
        else {
            return;
        };
        let text = format!(
            "persistence ({persistence} s) outlives the TCP connection timeout ({idle} s): a client that is idle for \
             {idle} s is still bound to its real server, but its TCP connection is forgotten and hangs"
        );
        let help = format!(
            "raise the TCP timeout (ipvsctl --set {persistence} 0 0), or use keepalives below {idle} s"
        );
        self.add(Severity::Warning, "persistence-timeout", key, None, &text, &help);
    }
}
