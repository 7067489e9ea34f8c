//! A director with the files and daemons of the separate units.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::chown;

use lvs_core::addr::Family;
use lvs_core::ipvs::Ipvs;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::rtnl::Rtnl;

use crate::Host;
use crate::fixtures::{programs, units};
use crate::storm::check::jobs::{KernelTable, Ledger, State};
use crate::storm::plan::config::jobs as config;
use crate::storm::plan::{Director, Instance, JobSite, Node, Program, Server, Service, Sysctl, Weights};
use crate::storm::play::disk::{Disk, STATE_DIRECTORY};
use crate::storm::play::journal::Journal;
use crate::storm::play::network::{Network, write_sysctls};
use crate::storm::play::process::Process;

/// The configuration of a keepalived that runs in place of vrrpd.
const PEER_FILE: &str = "/etc/keepalived/peer.conf";
const NOBODY: u32 = 65534;
/// What `User=` and `AmbientCapabilities=` do in a unit.
const AS_NOBODY: &str = "setpriv --reuid 65534 --regid 65534 --clear-groups \
                         --inh-caps +net_admin,+net_raw --ambient-caps +net_admin,+net_raw";

pub(super) struct DirectorHost {
    pub(super) processes: BTreeMap<Program, Process>,
    ipvs: Client,
    rtnl: Rtnl,
    pub(super) host: Host,
    id: Director,
    site: JobSite,
    journal: Journal,
}

impl DirectorHost {
    /// Boots a host with the admin's files and saved sysctls, and starts its daemons.
    pub(super) fn boot(
        id: Director,
        disk: &Disk,
        network: &mut Network,
        ledger: &Ledger,
        journal: &Journal,
    ) -> Self {
        let (host, site) = (network.boot(Node::Director(id)), ledger.site.clone());
        for &name in Sysctl::ALL {
            let value = u32::from(ledger.holds(&[State::Set(name)], None));
            write_sysctls(&host, &[(&format!("ipv4/vs/{name}"), value)]);
        }
        // When Linux 7.2 reschedules a reused port while it resizes the connection table, the old entry can get the packets
        // and stay. This load factor prevents the resize. Older kernels have neither.
        let _ = host.on_net(|| fs::write("/proc/sys/net/ipv4/vs/conn_lfactor", "8"));
        disk.mount(&host);
        host.in_mounts(|| {
            for directory in ["/etc/lvs", "/etc/keepalived", "/run/lvs", "/run/vrrpd", STATE_DIRECTORY] {
                fs::create_dir_all(directory)?;
                if site.is_on("no-root") && !directory.starts_with("/etc") {
                    chown(directory, Some(NOBODY), Some(NOBODY))?;
                }
            }
            Ok(())
        });
        host.write(config::path(&site), &config::render(&site, id, &ledger.file));
        if site.runs_keepalived(id) {
            // keepalived would wait 10 s for the lookup of its host name.
            host.write("/etc/hosts", &format!("127.0.0.1 localhost {id}\n"));
            host.write(PEER_FILE, &config::first_instance(&site, id));
        }
        let options = |program| options(&site, id, program);
        units::write_options(&host, &options(Program::Tcpcheck), &options(Program::Vrrpd));

        let (ipvs, rtnl) = host.on_net(|| (Client::open(), Rtnl::open()));
        let (ipvs, rtnl) = (ipvs.expect("a socket for IPVS"), rtnl.expect("a netlink socket"));
        let mut director =
            Self { processes: BTreeMap::new(), ipvs, rtnl, host, id, site, journal: journal.clone() };
        for &program in Program::ALL {
            director.start(program);
        }
        if director.site.is_on("other-service") {
            let rules = config::rules(&director.site, Service::Other, &ledger.other_table);
            let output = director.host.input("ipvsadm -R", &rules);
            assert_eq!(output.status, 0, "{output}");
        }
        director
    }

    /// Starts a daemon, and waits until it answers.
    pub(super) fn start(&mut self, program: Program) {
        if program == Program::Vrrpd && self.site.runs_keepalived(self.id) {
            let command = format!("keepalived -G -n -l -P -f {PEER_FILE}");
            let mut process = Process::start("keepalived", &self.host, &[], &[], &command, &self.journal);
            process.wait_until_logged("Startup complete");
            self.processes.insert(program, process);
            return;
        }

        let user = if self.site.is_on("no-root") { AS_NOBODY } else { "" };
        let arguments = if program == Program::Tcpcheck { "watch --ipvs" } else { "" };
        let (name, options) = (program.to_string(), options(&self.site, self.id, program));
        let command = format!("{user} {} {arguments} {options}", programs::resolve(&name));

        let programs = &Program::ALL[program as usize..][..1];
        let mut process = Process::start(&name, &self.host, programs, &[], &command, &self.journal);
        process.wait_until_ready();
        self.processes.insert(program, process);
    }

    pub(super) fn holds(&mut self, instance: Instance) -> bool {
        let addresses = self.rtnl.addresses().expect("the addresses of a director");
        addresses.iter().any(|address| address.prefix.addr == instance.vip())
    }

    pub(super) fn table(&mut self) -> KernelTable {
        let kernel = self.ipvs.read().expect("the table of a director");
        let mut table = KernelTable::new();
        for &service in Service::ALL {
            let Some(entry) = kernel.services.get(&service.key()) else { continue };
            let mut weights = Weights::new();
            for (endpoint, options) in &entry.servers {
                let has_address =
                    |server: &&Server| Node::Server(**server).address(Family::Inet) == endpoint.addr;
                weights.extend(Server::ALL.iter().find(has_address).map(|server| (*server, options.weight)));
            }
            table.insert(service, weights);
        }
        table
    }

    /// Records a violation for each daemon that has exited by itself.
    pub(super) fn reap_exited(&mut self) {
        for (program, process) in std::mem::take(&mut self.processes) {
            if process.is_running() {
                self.processes.insert(program, process);
            } else {
                process.reap();
            }
        }
    }
}

/// Returns true if the commands under test have safeguards by default, and keep drains through a reboot.
pub(super) fn has_safe_defaults() -> bool {
    programs::offers("tcpcheck watch --help", "--no-share-drains")
}

/// Returns a daemon's options. A release without those defaults also lacks the options that turn them off.
fn options(site: &JobSite, id: Director, program: Program) -> String {
    if program == Program::Vrrpd && site.runs_keepalived(id) {
        return String::new();
    }

    let (options, has_defaults) = (config::options(site, id, program), has_safe_defaults());
    let words: Vec<_> =
        options.split(' ').filter(|word| has_defaults || !word.starts_with("--no-")).collect();
    words.join(" ")
}
