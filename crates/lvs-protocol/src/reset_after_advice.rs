//! Evaluates the sysctls of a director on which `tcpcheck watch --reset-after` turns two of them on when needed.

use lvs_core::ipvs::sysctl_advice::{Setting, evaluate};
use lvs_core::ipvs::table::Table;

use crate::ipvs_sysctl::IpvsSysctl::{self, ExpireNodestConn, ExpireQuiescentTemplate};

/// Like [`evaluate`], but does not advise a value that the daemon sets by itself.
pub fn evaluate_with_reset_after(
    table: &Table,
    inhibits_on_failure: bool,
    read: impl Fn(&str) -> Option<i32>,
) -> Vec<Setting> {
    // The effect of `conn_reuse_mode` depends on the value that applies while a server is out of service.
    let during_fault =
        |name: &str| if name == ExpireNodestConn.short_name() { read(name).and(Some(1)) } else { read(name) };
    let mut settings = evaluate(table, inhibits_on_failure, during_fault);

    for setting in &mut settings {
        let meaning = match IpvsSysctl::from_short_name(setting.name) {
            Some(ExpireNodestConn) if read(setting.name) == Some(0) => {
                "--reset-after turns it on while a real server that is out of service has connections"
            }
            Some(ExpireQuiescentTemplate) if setting.advised.is_some() && !inhibits_on_failure => {
                "persistent clients stay with a drained real server; --reset-after moves those of a failed one"
            }
            _ => continue,
        };
        *setting = Setting { name: setting.name, value: 0, meaning: meaning.to_owned(), advised: None };
    }
    settings
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::{Endpoint, Family};
    use lvs_core::ipvs::table::{Forward, Server, Service, ServiceEntry, ServiceKey};

    use super::*;

    #[test]
    fn only_inhibit_on_failure_needs_a_lasting_value() {
        let mut entry =
            ServiceEntry::new(Service { persistence: Some(60), ..Service::new("rr", Family::Inet) });
        entry.servers.insert(Endpoint::new([10, 0, 0, 2], 80), Server::new(Forward::Route, 0));
        let table = Table { services: [(ServiceKey::tcp([10, 0, 0, 1], 80), entry)].into() };

        for (inhibits, value, advised) in [(false, 0, None), (false, 1, None), (true, 0, Some(1))] {
            let read = |name: &str| name.starts_with("expire_").then_some(value);
            let settings = evaluate_with_reset_after(&table, inhibits, read);

            let found: Vec<_> = settings.iter().map(|setting| (setting.value, setting.advised)).collect();
            assert_eq!(found, [(value, None), (value, advised)]);
        }
    }
}
