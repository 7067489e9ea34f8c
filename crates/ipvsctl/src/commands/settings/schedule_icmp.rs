//! Checks `net.ipv4.vs.schedule_icmp`, which several active directors need for path MTU discovery.

use lvs_core::ipvs::table::Table;
use lvs_protocol::findings::Severity;

use super::entry::{Entry, ipvs_key};

pub(super) fn schedule_icmp(table: &Table, value: i32) -> Entry {
    let entry = |meaning| Entry::sysctl("schedule_icmp", ipvs_key("schedule_icmp"), value, meaning, true);
    if value != 0 {
        return entry("ICMP errors for connections of other directors are scheduled to a real server");
    }
    let entry = entry("ICMP errors only reach a real server if this director knows their connection");
    // Any other scheduler would send the error to an arbitrary server.
    if !table.services.values().any(|entry| entry.service.is_consistent()) {
        return entry;
    }
    let meaning = "with several active directors (ECMP), \"fragmentation needed\" arrives at one that does not know the \
                   connection and is dropped, so large responses hang";
    entry.advise(Severity::Warning, meaning, 1)
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;
    use lvs_core::ipvs::table::{Service, ServiceEntry, ServiceKey};

    use super::*;

    #[test]
    fn icmp_is_scheduled_only_with_consistent_hashing() {
        let advised = |scheduler| {
            let entry = ServiceEntry::new(Service::new(scheduler, Family::Inet));
            schedule_icmp(&Table { services: [(ServiceKey::tcp([10, 0, 0, 1], 80), entry)].into() }, 0)
                .advised
        };
        assert_eq!(["mh", "rr"].map(advised), [Some(1), None]);
    }
}
