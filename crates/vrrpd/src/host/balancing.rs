//! Reads what the kernel balances, for the defaults of `--vip`.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::ipvs::proc_ip_vs::{self, Line};
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::runtime::ownership::table_owner;
use lvs_core::sys::file;
use lvs_protocol::options_file::Daemon;
use lvs_protocol::tcpcheck::VipReport;

/// What the kernel's table means for one instance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Balancing {
    /// True if a service is on a VIP, or has a firewall mark and therefore may be.
    pub has_service: bool,
    /// True if a service is on another address.
    pub has_other_service: bool,
    /// True if this host is a real server of a service on a VIP.
    pub has_local_server: bool,
    /// True if any service has a server of the other address family. The kernel cannot add one beside a sync daemon.
    pub has_mixed_families: bool,
    /// True if several vrrpd run on the host. The kernel's sync daemons can follow only one of them.
    pub has_other_vrrpd: bool,
}

impl Balancing {
    /// Reads the whole table, without loading IPVS. `local` are the host's own addresses.
    pub fn read(vips: &BTreeSet<IpAddr>, local: &BTreeSet<IpAddr>) -> Self {
        let Ok(table) = file::open(proc_ip_vs::PATH) else { return Self::default() };
        let found = Self::of(BufReader::new(table).lines().map_while(Result::ok), vips, local);
        // Only tcpcheck knows the servers that are down, or that it is trying to add.
        let report = table_owner::served_file().and_then(file::read_state).unwrap_or_default();
        let is_reported = VipReport::parse(&String::from_utf8_lossy(&report)).has_mixed_families;
        Self {
            has_mixed_families: found.has_mixed_families || is_reported,
            has_other_vrrpd: found.has_service && Daemon::Vrrpd.command_lines().len() > 1,
            ..found
        }
    }

    fn of(lines: impl Iterator<Item = String>, vips: &BTreeSet<IpAddr>, local: &BTreeSet<IpAddr>) -> Self {
        let (mut found, mut service) = (Self::default(), None);
        for line in lines {
            match (proc_ip_vs::parse(&line), service) {
                (Some(Line::Service(name)), _) => service = Some(name),
                (Some(Line::Server(server, ..)), Some(name)) => match name.key(&server) {
                    ServiceKey::Mark { .. } => found.has_service = true,
                    ServiceKey::Addr { vip, .. } => {
                        let is_ours = vips.contains(&vip.addr);
                        found.has_service |= is_ours;
                        found.has_other_service |= !is_ours;
                        found.has_local_server |= is_ours && local.contains(&server.addr);
                        found.has_mixed_families |= Family::of(vip.addr) != Family::of(server.addr);
                    }
                },
                _ => {}
            }
        }
        found
    }
}
