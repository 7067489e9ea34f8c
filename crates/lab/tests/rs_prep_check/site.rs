//! A site with both address families, for the tests of what probes report and leave behind.

use lab::{Daemon, Host, Lab};

pub(crate) const VIP: &str = "10.0.0.100";
pub(crate) const VIP6: &str = "fd00::100";

/// The master .1 with both VIPs, the backup .2, and the router .254.
pub(crate) struct Site {
    pub lab: Lab,
    pub master: Host,
    pub backup: Host,
    pub router: Host,
}

fn boot(lab: &Lab, last: u8) -> Host {
    lab.host(&format!("h{last}"), &[&format!("10.0.0.{last}/16"), &format!("fd00::{last}/64")])
}

impl Site {
    pub(crate) fn new() -> Self {
        let lab = Lab::new();
        let [master, backup, router] = [1, 2, 254].map(|last| boot(&lab, last));
        master.ok(&format!("ip address add {VIP}/32 dev ens192"));
        master.ok(&format!("ip address add {VIP6}/128 dev ens192 nodad"));
        Self { lab, master, backup, router }
    }

    /// Boots a server behind the router, runs `script` there, and then listens on `address`.
    pub(crate) fn server(&self, last: u8, script: &str, address: &str) -> (Host, Daemon) {
        let host = boot(&self.lab, last);
        let setup = host.sh(&format!("set -e; ip route add default via 10.0.0.254; {script}"));
        assert_eq!(setup.status, 0, "{setup}");
        let service = host.serve(&format!("lab server h{last} {address}"));
        (host, service)
    }

    /// Boots one prepared host that stands in for the 1,000 servers from 10.0.4.0 on.
    pub(crate) fn thousand_servers(&self, ports: &str) -> (Host, Daemon) {
        let (host, service) = self.server(11, "rs-prep up 10.0.0.100", ports);
        let lines =
            (0..1000).map(|n| format!("address add 10.0.{}.{}/16 dev ens192\n", 4 + n / 256, n % 256));
        assert_eq!(host.input("ip -batch -", &String::from_iter(lines)).status, 0);
        (host, service)
    }
}
