//! Keeps FTP clients on their real server across a handover, so that their next data connection works.
//!
//! An FTP persistence template covers all ports, so the kernel's sync receiver cannot match it to a single-port service.
//! It can match a firewall mark service. The new master therefore creates a helper service with the FTP real servers
//! and a mark that no packet carries, and keeps it while any connection or template uses it.

use std::io;
use std::path::Path;
use std::time::Duration;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::plan::{Scope, diff};
use lvs_core::ipvs::table::{Protocol, Server, Service, ServiceEntry, ServiceKey, Table};
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::time::Time;

use crate::peers::kernel::ipvs_table::{IPVS, apply, next_read, open};
use crate::peers::sync_message::{FTP, FTP_MARK};

/// The minimum interval between updates of the FTP helper services, which keep failed real servers out of them.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// How long after a takeover FTP templates may still arrive.
const TEMPLATE_WINDOW: Duration = Duration::from_secs(3);

/// The firewall mark services, one per address family, that let the kernel accept synchronized FTP persistence
/// templates.
pub(in crate::peers) struct FtpServices {
    /// When the next update is due, or `None` if no helper service exists.
    pub(in crate::peers) due: Option<Time>,
    /// The time until which FTP persistence templates may still arrive.
    until: Time,
}

impl FtpServices {
    /// Schedules an immediate update, because an earlier run may have left helper services behind.
    pub(in crate::peers) fn new() -> Self {
        Self { due: Some(Time::ZERO), until: Time::ZERO }
    }

    /// Ensures that the FTP helper services exist for the persistence templates of a takeover at `begin`.
    pub(in crate::peers) fn expect(&mut self, begin: Time) {
        self.until = begin + TEMPLATE_WINDOW;
        if self.due.is_none() {
            self.update();
        }
    }

    /// Updates the helper services and schedules the next update.
    pub(in crate::peers) fn update(&mut self) {
        let started = clock::now();
        self.due = None;
        match reconcile(started < self.until) {
            Ok(true) => self.due = Some(next_read(started, UPDATE_INTERVAL)),
            Ok(false) => {}
            Err(e) => log::warn!("transfers of FTP clients may fail after the handover: {e}"),
        }
    }
}

/// Creates, updates or removes the helper services. Returns true if any exist afterwards.
fn reconcile(is_expecting: bool) -> io::Result<bool> {
    if !Path::new(IPVS).exists() {
        return Ok(false);
    }
    let mut client = open()?;
    let table = client.read().map_err(io::Error::other)?;
    let (mut now, mut want) = (Table::default(), Table::default());
    for family in [Family::Inet, Family::Inet6] {
        let key = ServiceKey::Mark { mark: FTP_MARK, family };
        let entry = table.services.get(&key);
        now.services.extend(entry.map(|entry| (key, entry.clone())));
        if is_expecting || entry.is_some() && is_used(&mut client, &key)? {
            want.services.extend(wanted(&table, family).map(|entry| (key, entry)));
        }
    }
    apply(&mut client, &diff(&now, &want, &Scope::Everything))?;
    Ok(!want.services.is_empty())
}

fn is_used(client: &mut Client, key: &ServiceKey) -> io::Result<bool> {
    let mut is_used = false;
    let servers = client.servers(key, |s| is_used |= s.active + s.inactive + s.persistent > 0);
    servers.map(|()| is_used).map_err(io::Error::other)
}

/// Builds the helper service from the real servers of all persistent FTP services, with port 0. Returns `None` if
/// there are no such servers.
fn wanted(table: &Table, family: Family) -> Option<ServiceEntry> {
    let mut wanted = ServiceEntry::new(Service::new("rr", family));
    for (key, entry) in &table.services {
        let is_ftp = matches!(key, ServiceKey::Addr { protocol: Protocol::Tcp, vip } if vip.port == FTP);
        if is_ftp && key.family() == family && entry.service.persistence.is_some() {
            for (at, server) in entry.servers.iter().filter(|(at, _)| at.port == FTP) {
                wanted.servers.insert(Endpoint { port: 0, ..*at }, Server { upper: 0, lower: 0, ..*server });
            }
        }
    }
    if wanted.servers.is_empty() { None } else { Some(wanted) }
}

#[cfg(test)]
mod tests {
    use lvs_core::ipvs::table::Forward;

    use super::*;

    #[test]
    fn helper_service_has_only_persistent_ftp_servers() {
        let mut table = Table::default();
        for (vip, port, persistence) in
            [(1, 21, Some(300)), (2, 21, Some(300)), (3, 21, None), (4, 80, Some(300))]
        {
            let service = Service { persistence, ..Service::new("rr", Family::Inet) };
            let mut entry = ServiceEntry::new(service);
            let server = Server { upper: 9, ..Server::new(Forward::Route, u32::from(vip)) };
            entry.servers.insert(Endpoint::new([10, 0, 1, vip], port), server);
            table.services.insert(ServiceKey::tcp([10, 0, 0, vip], port), entry);
        }
        let servers = wanted(&table, Family::Inet).unwrap().servers;
        let server =
            |last: u8| (Endpoint::new([10, 0, 1, last], 0), Server::new(Forward::Route, u32::from(last)));
        assert_eq!(servers, [server(1), server(2)].into());
        assert!(wanted(&table, Family::Inet6).is_none());
    }
}
