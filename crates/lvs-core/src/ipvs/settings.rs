//! The kernel's settings (`net.ipv4.vs`) that decide what clients feel when their real server goes, judged for a table.

use serde::Serialize;

use crate::ipvs::table::{Protocol, Service, ServiceEntry, ServiceFlags, ServiceKey, Table};
use crate::text::many;

/// The names of the settings below `net.ipv4.vs`, in the order in which they are judged.
pub const NAMES: [&str; 5] =
    ["expire_nodest_conn", "expire_quiescent_template", "conn_reuse_mode", "sloppy_tcp", "run_estimation"];

/// A setting, and what it does to the clients of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Setting {
    /// Its name below `net.ipv4.vs`.
    pub name: &'static str,
    /// Its value now.
    pub value: i32,
    /// What that means for the table.
    pub meaning: String,
    /// The value that is better for the table; none: leave it.
    pub advised: Option<i32>,
}

impl Setting {
    /// One line for a log or a report; none unless the setting hurts the table.
    pub fn complaint(&self) -> Option<String> {
        let advised = self.advised?;
        let Self { name, value, meaning, .. } = self;
        Some(format!(
            "net.ipv4.vs.{name} is {value}: {meaning}; set it to {advised} (ipvsctl settings --fix)"
        ))
    }
}

/// Judges the settings for a table. `read` reads one; what a kernel does not have is left out.
///
/// `dead_stay` says that dead real servers stay in the table with weight 0 (`inhibit_on_failure`).
pub fn judge(table: &Table, dead_stay: bool, read: impl Fn(&str) -> Option<i32>) -> Vec<Setting> {
    let persistent = table.services.values().filter(|e| e.service.persistence.is_some());
    let bound = persistent.clone().count();
    let idle = persistent.filter(|e| dead_stay || e.servers.values().any(|s| s.weight == 0)).count();
    let is_hashed = table.services.values().any(|e| e.service.is_consistent());
    let judged = NAMES.into_iter().filter_map(|name| {
        let value = read(name)?;
        let (meaning, advised) = match (name, value) {
            ("expire_nodest_conn", 0) => (
                "clients that are connected to a removed real server get no answer and hang, for 15 minutes with Linux's TCP"
                    .to_owned(),
                Some(1),
            ),
            ("expire_nodest_conn", _) => {
                ("clients of a removed real server are told at once, and connect to another one".to_owned(), None)
            }
            ("expire_quiescent_template", _) if bound == 0 => {
                ("nothing: no service is persistent".to_owned(), None)
            }
            ("expire_quiescent_template", 0) if idle > 0 => (
                format!("{} with a real server at weight 0 still send it the clients that they bound to it", many(idle, "persistent service")),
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
            ("conn_reuse_mode", _) => port_used_again(value, &read),
            ("sloppy_tcp", 0) if is_hashed => (
                "a director that takes over resets the connections that it does not know, though scheduler mh would lead them to \
                 their real server"
                    .to_owned(),
                Some(1),
            ),
            ("sloppy_tcp", 0) => (
                "a director that takes over resets connections that it does not know from a sync daemon".to_owned(),
                None,
            ),
            ("sloppy_tcp", _) => (
                "a director that takes over schedules connections that it does not know: only sh and mh find their real server"
                    .to_owned(),
                None,
            ),
            (_, 0) => ("counters and rates stand still, in listings, metrics and for tcpcheck's early checks".to_owned(), Some(1)),
            _ => ("counters and rates are brought up to date every 2 seconds".to_owned(), None),
        };
        let meaning = if name == "expire_nodest_conn" { meaning + &stuck(table, dead_stay) } else { meaning };
        Some(Setting { name, value, meaning, advised })
    });
    judged.collect()
}

/// Whether the real servers of a service have any part in what [`judge`] says.
pub fn looks_at_servers(key: &ServiceKey, service: &Service) -> bool {
    service.persistence.is_some() || is_udp(key)
}

fn is_udp(key: &ServiceKey) -> bool {
    matches!(key, ServiceKey::Addr { protocol: Protocol::Udp, .. })
}

/// What a client gets that connects from a port which it used before.
fn port_used_again(mode: i32, read: &impl Fn(&str) -> Option<i32>) -> (String, Option<i32>) {
    if mode <= 1 && read("expire_nodest_conn") == Some(0) {
        let meaning = "with expire_nodest_conn 0, a client that uses a port again goes to the real server of its old connection, \
                       even at weight 0";
        return (meaning.to_owned(), None);
    }
    // Linux 5.16 has both this setting and the mend; a stable kernel before it may have the mend alone.
    if mode == 0 && read("run_estimation").is_none() {
        let meaning = "a client that uses a port again may go to the real server of its old connection, even at weight 0: \
                       in some kernels before Linux 5.16 expire_nodest_conn does nothing for it";
        // With connection tracking 1 has a price on such kernels: the client waits for a second.
        let is_tracked = read("conntrack").is_some_and(|tracked| tracked != 0);
        return (meaning.to_owned(), (!is_tracked).then_some(1));
    }
    ("a client that uses a port again gets a real server that serves".to_owned(), None)
}

/// What no setting changes: a UDP "connection" lasts as long as its client goes on sending.
fn stuck(table: &Table, dead_stay: bool) -> String {
    let stays = |(key, entry): &(&ServiceKey, &ServiceEntry)| {
        let rests = dead_stay || entry.servers.values().any(|s| s.weight == 0);
        is_udp(key) && rests && !entry.service.flags.has(ServiceFlags::ONE_PACKET)
    };
    match table.services.iter().filter(stays).count() {
        0 => String::new(),
        n => format!(
            "; whatever it is, clients of {} that go on sending stay with a real server of weight 0 until it is removed",
            many(n, "UDP service")
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::addr::{Endpoint, Family};
    use crate::ipvs::table::{Forward, Server};

    /// What is advised for one service with a server of this weight, all settings being as Linux sets them.
    fn advised(persistence: Option<u32>, weight: u32, dead_stay: bool) -> Vec<&'static str> {
        let mut entry = ServiceEntry::new(Service { persistence, ..Service::new("rr", Family::Inet) });
        entry.servers.insert(Endpoint::new([10, 0, 0, 2], 80), Server::new(Forward::Route, weight));
        let table = Table { services: [(ServiceKey::tcp([10, 0, 0, 1], 80), entry)].into() };
        let default = |name: &str| Some(i32::from(["conn_reuse_mode", "run_estimation"].contains(&name)));
        judge(&table, dead_stay, default).iter().filter(|s| s.advised.is_some()).map(|s| s.name).collect()
    }

    #[test]
    fn what_hurts_depends_on_the_table() {
        assert_eq!(advised(None, 0, true), ["expire_nodest_conn"]);
        assert_eq!(advised(Some(60), 1, false), ["expire_nodest_conn"]);
        for (weight, dead_stay) in [(0, false), (1, true)] {
            assert_eq!(
                advised(Some(60), weight, dead_stay),
                ["expire_nodest_conn", "expire_quiescent_template"]
            );
        }
    }

    #[test]
    fn udp_clients_stay_with_a_server_that_rests() {
        let said = |protocol, flags, weight| {
            let mut entry = ServiceEntry::new(Service { flags, ..Service::new("rr", Family::Inet) });
            entry.servers.insert(Endpoint::new([10, 0, 0, 2], 53), Server::new(Forward::Route, weight));
            let key = ServiceKey::Addr { protocol, vip: Endpoint::new([10, 0, 0, 1], 53) };
            let table = Table { services: [(key, entry)].into() };
            let all = judge(&table, false, |name| (name == "expire_nodest_conn").then_some(1));
            all[0].meaning.contains("clients of 1 UDP service that go on sending stay")
        };
        let none = ServiceFlags::default();
        assert!(said(Protocol::Udp, none, 0));
        assert!(!said(Protocol::Udp, none, 1) && !said(Protocol::Tcp, none, 0));
        assert!(!said(Protocol::Udp, ServiceFlags::ONE_PACKET, 0));
    }

    #[test]
    fn directors_that_agree_may_take_over_what_they_do_not_know() {
        let advised = |scheduler| {
            let entry = ServiceEntry::new(Service::new(scheduler, Family::Inet));
            let table = Table { services: [(ServiceKey::tcp([10, 0, 0, 1], 80), entry)].into() };
            judge(&table, false, |name| (name == "sloppy_tcp").then_some(0))[0].advised
        };
        assert_eq!((advised("mh"), advised("wlc")), (Some(1), None));
    }

    #[test]
    fn on_old_kernels_mode_0_leaves_clients_with_a_dead_server() {
        let advised = |is_new: bool, conntrack: i32| {
            let all = judge(&Table::default(), false, |name| match name {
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
    fn a_kernel_without_a_setting_is_not_blamed() {
        let all = judge(&Table::default(), false, |name| (name == "run_estimation").then_some(0));
        assert_eq!(all.len(), 1);
        let said = all[0].complaint().unwrap();
        assert!(said.starts_with("net.ipv4.vs.run_estimation is 0: counters"), "{said}");
    }
}
