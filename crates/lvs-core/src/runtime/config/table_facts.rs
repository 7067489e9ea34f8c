//! Collects the host facts that are needed to validate an IPVS table: routes, timeouts and sysctls.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::path::Path;

use crate::conf::{IncludeError, Loader};
use crate::ipvs::sysctl_advice::{Setting, evaluate};
use crate::ipvs::table::Table;
use crate::runtime::config::Disk;
use crate::sys::netlink::ipvs::Client;
use crate::sys::rtnl::{RouteKind, Rtnl};
use crate::sys::sysctl::{self, Key};
use crate::table_findings::{Host, Located, Reach, Texts};

/// Reads included files from the disk and keeps their text for excerpts.
#[derive(Default)]
pub struct RecordingLoader {
    disk: Disk,
    /// The text of each file that was read, by file name.
    pub texts: Texts,
}

impl Loader for RecordingLoader {
    fn find(&mut self, from: &str, pattern: &str) -> Result<Vec<String>, IncludeError> {
        self.disk.find(from, pattern)
    }

    fn read(&mut self, path: &str) -> Result<Vec<u8>, IncludeError> {
        let bytes = self.disk.read(path)?;
        self.texts.insert(path.to_owned(), bytes.clone());
        Ok(bytes)
    }

    fn variables(&self) -> HashMap<String, String> {
        self.disk.variables()
    }

    fn folder(&self, path: &str) -> String {
        self.disk.folder(path)
    }
}

/// Collects what is needed to validate an IPVS table on this host: routes to the real servers, IPVS timeouts and
/// sysctls. Values that need privileges or a loaded IPVS module are omitted without them.
pub fn host(located: &Located) -> Host {
    let servers = located.table.services.values().flat_map(|e| e.servers.keys().map(|s| s.addr));
    let mut reach = BTreeMap::new();
    if let Ok(mut rtnl) = Rtnl::open() {
        for addr in servers {
            reach.entry(addr).or_insert_with(|| reachability(&mut rtnl, addr));
        }
    }
    // Do not open the client without need: that loads the kernel module, and a check changes nothing.
    let loaded = Path::new("/proc/net/ip_vs").exists();
    let timeouts = if loaded { Client::open().ok().and_then(|mut c| c.timeouts().ok()) } else { None };
    let settings = evaluate_sysctls(&located.table, !located.inhibited.is_empty());
    Host { reach, timeouts, setting: settings.iter().find_map(Setting::warning) }
}

fn reachability(rtnl: &mut Rtnl, addr: IpAddr) -> Reach {
    match rtnl.route_to(addr) {
        Ok(Some(route)) if route.kind == RouteKind::Local => Reach::Local,
        Ok(Some(route)) => route.gateway.map_or(Reach::Link, Reach::Router),
        Ok(None) | Err(_) => Reach::Nowhere,
    }
}

/// Evaluates the IPVS sysctls of this network namespace for a table. `dead_stay` means that failed servers stay in the
/// table with weight 0. The result is empty if IPVS is not loaded.
pub(crate) fn evaluate_sysctls(table: &Table, dead_stay: bool) -> Vec<Setting> {
    evaluate(table, dead_stay, |name| sysctl::read(&Key::path(&format!("net/ipv4/vs/{name}"))).ok().flatten())
}
