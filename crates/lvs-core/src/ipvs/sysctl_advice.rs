//! Evaluates the `net.ipv4.vs` sysctls that affect clients when a real server or director fails.

use serde::Serialize;

use crate::ipvs::table::{Protocol, Service, ServiceEntry, ServiceFlags, ServiceKey, Table};
use crate::text::pluralize;

/// The names of the settings below `net.ipv4.vs`, in evaluation order.
pub const NAMES: [&str; 5] =
    ["expire_nodest_conn", "expire_quiescent_template", "conn_reuse_mode", "sloppy_tcp", "run_estimation"];

/// When to turn on `expire_nodest_conn`. Either value harms some clients, and a table does not show which harm is less.
pub const EXPIRE_NODEST_CONN_RULE: &str = "leave it at 0, unless --quiescent, inhibit_on_failure or UDP without -o is used without --reset-after and --by-vip";

/// A sysctl with its effect on the clients of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Setting {
    /// The name under `net.ipv4.vs`.
    pub name: &'static str,
    /// The current value.
    pub value: i32,
    /// The effect of the current value on this table.
    pub meaning: String,
    /// The recommended value, or `None` if no change is needed.
    pub advised: Option<i32>,
}

impl Setting {
    /// Returns a one-line warning if another value is advised.
    pub fn warning(&self) -> Option<String> {
        let advised = self.advised?;
        let Self { name, value, meaning, .. } = self;
        Some(match *name {
            "expire_nodest_conn" => format!("net.ipv4.vs.{name} is {value}; {EXPIRE_NODEST_CONN_RULE}"),
            _ => format!(
                "net.ipv4.vs.{name} is {value}: {meaning}; set it to {advised} (ipvsctl settings --fix --persist)"
            ),
        })
    }
}

/// Evaluates the settings for a table. `read` returns the value of a sysctl; those that the kernel lacks are skipped.
///
/// `inhibits_on_failure` is true if failed real servers stay in the table with weight 0 (`inhibit_on_failure`).
pub fn evaluate(
    table: &Table,
    inhibits_on_failure: bool,
    read: impl Fn(&str) -> Option<i32>,
) -> Vec<Setting> {
    let persistent = table.services.values().filter(|e| e.service.persistence.is_some());
    let persistent_count = persistent.clone().count();
    let quiesced_count =
        persistent.filter(|e| inhibits_on_failure || e.servers.values().any(|s| s.weight == 0)).count();
    let is_hashed = table.services.values().any(|e| e.service.is_consistent());

    let evaluated = NAMES.into_iter().filter_map(|name| {
        let value = read(name)?;
        let (meaning, advised) = match (name, value) {
            ("expire_nodest_conn", 0) => (
                "connections to a removed real server hang for up to 15 minutes; 1 resets them, even after a short network outage"
                    .to_owned(),
                Some(1),
            ),
            ("expire_nodest_conn", _) => (
                "clients of a removed real server are reset at once, and connect to another one; with 0 they would hang, but \
                 survive a short network outage"
                    .to_owned(),
                None,
            ),
            ("expire_quiescent_template", _) if persistent_count == 0 => {
                ("this setting has no effect, because no service is persistent".to_owned(), None)
            }
            ("expire_quiescent_template", 0) if quiesced_count > 0 => (
                format!("{} with a real server at weight 0 still send it their persistent clients", pluralize(quiesced_count, "persistent service")),
                Some(1),
            ),
            ("expire_quiescent_template", 0) => (
                "persistent clients stay with a real server of weight 0 until it is removed; 1 moves them at once, which is better \
                 unless their sessions live on the server"
                    .to_owned(),
                None,
            ),
            ("expire_quiescent_template", _) => {
                ("persistent clients leave a real server of weight 0 at once, and for good".to_owned(), None)
            }
            ("conn_reuse_mode", _) => port_reuse(value, &read),
            ("sloppy_tcp", 0) if is_hashed => (
                "a director that takes over resets the connections that it does not know, though scheduler mh would send them to \
                 their real server"
                    .to_owned(),
                Some(1),
            ),
            ("sloppy_tcp", 0) => (
                "after a failover, the new master resets the connections that were not synchronized to it".to_owned(),
                None,
            ),
            ("sloppy_tcp", _) => (
                "after a failover, the new master schedules unknown connections again; only sh and mh choose the same real server"
                    .to_owned(),
                None,
            ),
            (_, 0) => ("counters and rates are frozen, in listings, metrics and for tcpcheck's fast probes".to_owned(), Some(1)),
            _ => ("counters and rates are updated every 2 seconds".to_owned(), None),
        };

        let meaning = if name == "expire_nodest_conn" { meaning + &udp_note(table, inhibits_on_failure) } else { meaning };
        Some(Setting { name, value, meaning, advised })
    });
    evaluated.collect()
}

/// Returns true if the result of [`evaluate`] depends on this service's real servers.
pub fn depends_on_servers(key: &ServiceKey, service: &Service) -> bool {
    service.persistence.is_some() || is_udp(key)
}

fn is_udp(key: &ServiceKey) -> bool {
    matches!(key, ServiceKey::Addr { protocol: Protocol::Udp, .. })
}

/// Returns the effect of `conn_reuse_mode` on a client that reuses a source port, and the recommended value.
fn port_reuse(mode: i32, read: &impl Fn(&str) -> Option<i32>) -> (String, Option<i32>) {
    // Mode 1 applies only after IPVS has seen the old connection end, which requires the server's packets or a reset.
    if mode == 1 && read("expire_nodest_conn") == Some(0) {
        let meaning = "with expire_nodest_conn 0 and direct routing or tunneling, a client that reuses a source port goes to \
                       its previous real server, even at weight 0 or after its removal; 2 would schedule it again, as 1 does \
                       with NAT, except in a persistent service";
        return (meaning.to_owned(), None);
    }
    if mode <= 0 && read("expire_nodest_conn") == Some(0) {
        let meaning = "with expire_nodest_conn 0, a client that reuses a source port goes to the real server of its old connection, \
                       even at weight 0 or after its removal; 2 would schedule it again, except in a persistent service";
        return (meaning.to_owned(), None);
    }
    if read("expire_nodest_conn") == Some(0) {
        let meaning = "a client that reuses a source port is scheduled to an active real server, except in a persistent service";
        return (meaning.to_owned(), None);
    }
    // Linux 5.16 added both `run_estimation` and the fix. Older stable kernels may have only the fix.
    if mode == 0 && read("run_estimation").is_none() {
        let meaning = "a client that reuses a source port may go to the real server of its old connection, even at weight 0: \
                       in some kernels before Linux 5.16 expire_nodest_conn does nothing for it";
        // On such kernels, mode 1 with connection tracking delays the client by a second.
        let is_tracked = read("conntrack").is_some_and(|tracked| tracked != 0);
        return (meaning.to_owned(), (!is_tracked).then_some(1));
    }
    ("a client that reuses a source port is scheduled to an active real server".to_owned(), None)
}

/// Returns a note about UDP flows, which stay on a server with weight 0 as long as the client keeps sending.
fn udp_note(table: &Table, inhibits_on_failure: bool) -> String {
    let stays = |(key, entry): &(&ServiceKey, &ServiceEntry)| {
        let has_zero_weight = inhibits_on_failure || entry.servers.values().any(|s| s.weight == 0);
        is_udp(key) && has_zero_weight && !entry.service.flags.has(ServiceFlags::ONE_PACKET)
    };
    match table.services.iter().filter(stays).count() {
        0 => String::new(),
        n => format!(
            "; whatever it is, clients of {} that go on sending stay with a real server of weight 0 until it is removed",
            pluralize(n, "UDP service")
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::addr::{Endpoint, Family};
    use crate::ipvs::table::{Forward, Server};

    /// Returns the sysctls whose kernel defaults should be changed for one service with a server of this weight.
    fn advised(persistence: Option<u32>, weight: u32, inhibits_on_failure: bool) -> Vec<&'static str> {
        let mut entry = ServiceEntry::new(Service { persistence, ..Service::new("rr", Family::Inet) });
        entry.servers.insert(Endpoint::new([10, 0, 0, 2], 80), Server::new(Forward::Route, weight));
        let table = Table { services: [(ServiceKey::tcp([10, 0, 0, 1], 80), entry)].into() };
        let default = |name: &str| Some(i32::from(["conn_reuse_mode", "run_estimation"].contains(&name)));
        evaluate(&table, inhibits_on_failure, default)
            .iter()
            .filter(|s| s.advised.is_some())
            .map(|s| s.name)
            .collect()
    }

    #[test]
    fn advice_depends_on_table() {
        assert_eq!(advised(None, 0, true), ["expire_nodest_conn"]);
        assert_eq!(advised(Some(60), 1, false), ["expire_nodest_conn"]);
        for (weight, inhibits_on_failure) in [(0, false), (1, true)] {
            assert_eq!(
                advised(Some(60), weight, inhibits_on_failure),
                ["expire_nodest_conn", "expire_quiescent_template"]
            );
        }
    }

    #[test]
    fn udp_flows_stay_on_zero_weight_server() {
        let message = |protocol, flags, weight| {
            let mut entry = ServiceEntry::new(Service { flags, ..Service::new("rr", Family::Inet) });
            entry.servers.insert(Endpoint::new([10, 0, 0, 2], 53), Server::new(Forward::Route, weight));
            let key = ServiceKey::Addr { protocol, vip: Endpoint::new([10, 0, 0, 1], 53) };
            let table = Table { services: [(key, entry)].into() };
            let all = evaluate(&table, false, |name| (name == "expire_nodest_conn").then_some(1));
            all[0].meaning.contains("clients of 1 UDP service that go on sending stay")
        };
        let none = ServiceFlags::default();
        assert!(message(Protocol::Udp, none, 0));
        assert!(!message(Protocol::Udp, none, 1) && !message(Protocol::Tcp, none, 0));
        assert!(!message(Protocol::Udp, ServiceFlags::ONE_PACKET, 0));
    }

    #[test]
    fn mh_advises_sloppy_tcp() {
        let advised = |scheduler| {
            let entry = ServiceEntry::new(Service::new(scheduler, Family::Inet));
            let table = Table { services: [(ServiceKey::tcp([10, 0, 0, 1], 80), entry)].into() };
            evaluate(&table, false, |name| (name == "sloppy_tcp").then_some(0))[0].advised
        };
        assert_eq!((advised("mh"), advised("wlc")), (Some(1), None));
    }

    #[test]
    fn on_old_kernels_mode_0_leaves_clients_with_a_dead_server() {
        let advised = |is_new: bool, conntrack: i32| {
            let all = evaluate(&Table::default(), false, |name| match name {
                "expire_nodest_conn" => Some(1),
                "conn_reuse_mode" => Some(0),
                "conntrack" => Some(conntrack),
                _ => is_new.then_some(1),
            });
            let mode = all.into_iter().find(|s| s.name == "conn_reuse_mode").unwrap();
            (mode.meaning.contains("5.16"), mode.advised)
        };
        assert_eq!(advised(true, 0), (false, None));
        assert_eq!(advised(false, 0), (true, Some(1)));
        assert_eq!(advised(false, 1), (true, None));
    }

    #[test]
    fn missing_sysctls_are_skipped() {
        let all = evaluate(&Table::default(), false, |name| (name == "run_estimation").then_some(0));
        assert_eq!(all.len(), 1);
        let message = all[0].warning().unwrap();
        assert!(message.starts_with("net.ipv4.vs.run_estimation is 0: counters"), "{message}");
    }
}
