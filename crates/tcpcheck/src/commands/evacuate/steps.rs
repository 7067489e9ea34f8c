//! The steps of an evacuation: drain, turn on the sysctls, wait, remove the servers, and restore the sysctls.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::table::Table;
use lvs_core::sys::netlink::ipvs;
use lvs_core::sys::output::Results;
use lvs_core::sys::poll::Poll;
use lvs_core::sys::{clock, file};
use lvs_core::text::pluralize;
use lvs_protocol::ipvs_sysctl::{IpvsSysctl, Layout};
use lvs_protocol::tcpcheck::{Client, Request, Status};

use super::end_conditions::{Fate, Sample, Traffic, drops_connections_at_once};
use super::preconditions::{
    DirectedVips, check_no_flows, check_other_servers, check_quorum, check_schedulers, persistent_entries,
    vips_of,
};
use crate::commands::client::print_response;
use crate::commands::drain::{
    MAX_SERVERS_PER_REQUEST, ServersArgs, entries, restore_sysctls, warn_on_backup,
};
use crate::commands::drain_wait::{
    DrainWait, TableEntries, check_still_drained, read_entries, stays_drained,
};
use crate::commands::other_addresses::warn_of_other_addresses;
use crate::drain::evacuation::must_leave;
use crate::scale_out::by_vip::LocalVips;
use crate::sysctls::lease;
use crate::sysctls::roll::Sysctls;

/// How long the sysctls stay on after a removal, while the kernel drops the server's connections.
const FLUSH_TIME: Duration = Duration::from_secs(2);

/// Runs `tcpcheck drain --evacuate`.
///
/// # Errors
/// Fails if the evacuation is refused, which changes nothing, or if its wait fails, which leaves a plain drain.
pub(crate) fn run(args: &ServersArgs, timeout: Duration) -> Result<()> {
    ensure!(
        args.servers.len() <= MAX_SERVERS_PER_REQUEST,
        "--evacuate takes at most {MAX_SERVERS_PER_REQUEST} addresses at a time"
    );
    let evacuation = Evacuation::read(args)?;

    // After a refusal, the sysctls of a killed roll must stay, because its update may still run.
    let mut sysctls = Sysctls::lock()?;
    evacuation.check().context("nothing is changed")?;
    let request = Request::BeginEvacuation(args.servers.clone());
    print_response(&sysctls.begin_evacuation(|| Ok(evacuation.daemon.send(&request)?))?);
    warn_on_backup(args);
    warn_of_other_addresses(args);

    let result = evacuation.run(&mut sysctls, timeout);
    restore_sysctls(&sysctls, &evacuation.daemon);
    let last = result?;

    if last.left.active > 0 {
        let connections = pluralize(last.left.active.try_into()?, "idle connection");
        Results::print(&format!("{connections} remained, without a packet for 2 minutes\n"));
    }
    if last.flows > 0 {
        Results::print(&format!("{} ended\n", pluralize(last.flows.try_into()?, "UDP flow")));
    }
    for server in &args.servers {
        Results::print(&format!("{server} is evacuated on this director\n"));
    }
    Ok(())
}

struct Evacuation<'a> {
    args: &'a ServersArgs,
    daemon: Client,
    /// The daemon's status at the start.
    status: Status,
    /// The kernel's table at the start.
    table: Table,
    /// The servers' entries, including those that the kernel lacks.
    entries: TableEntries,
    /// Those of the entries that the last step removes.
    leaving: TableEntries,
    drops_at_once: bool,
    /// True if `expire_nodest_conn` must stay off. TCP clients still leave, because a director sees the connections of
    /// its own server close completely.
    may_loop: bool,
}

impl<'a> Evacuation<'a> {
    fn read(args: &'a ServersArgs) -> Result<Self> {
        let entries = entries(args)?;
        let table = ipvs::Client::open()?.read()?;
        let mut leaving = TableEntries::new();
        for &(key, endpoint) in &entries {
            let Some(found) = table.services.get(&key) else { continue };
            if must_leave(&key, &found.service.scheduler, found.service.persistence.is_some()) {
                leaving.insert((key, endpoint));
            }
        }

        let release = file::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        let drops_at_once = drops_connections_at_once(&release);
        let layout = Layout::read(entries.iter().map(|(_, server)| server.addr))?;
        let may_loop = !IpvsSysctl::ExpireNodestConn.is_safe_in(layout);
        let daemon = args.daemon.client()?;
        let status = daemon.status()?;
        Ok(Self { args, daemon, status, table, entries, leaving, drops_at_once, may_loop })
    }

    fn has_sticky_clients(&self) -> bool {
        !persistent_entries(&self.table).is_disjoint(&self.entries)
    }

    /// Fails if the evacuation would harm a service, or the clients of another server.
    fn check(&self) -> Result<()> {
        if self.has_sticky_clients() && IpvsSysctl::ExpireQuiescentTemplate.is_off() {
            check_other_servers(&read_entries(&(&persistent_entries(&self.table) - &self.entries))?)?;
        }
        if self.may_loop {
            check_no_flows(&self.entries)?;
        }
        check_schedulers(&self.table, &self.entries)?;
        Ok(check_quorum(&self.status, &self.args.servers)?)
    }

    /// Evacuates the drained servers, and returns their counters at the end of the wait.
    fn run(&self, sysctls: &mut Sysctls, timeout: Duration) -> Result<Sample> {
        let last = self.move_clients(sysctls, timeout)?;
        self.remove()?;
        Ok(last)
    }

    fn move_clients(&self, sysctls: &mut Sysctls, timeout: Duration) -> Result<Sample> {
        let has_sticky_clients = self.has_sticky_clients();
        let servers = &self.args.servers;
        let mut traffic = Traffic::new(clock::now(), timeout, !IpvsSysctl::RunEstimation.is_off());
        let (vips, mut directed) = (vips_of(&self.entries), DirectedVips::new(&self.status));
        let mut wait = DrainWait::start(servers, timeout)?;
        loop {
            // A run of `sysctl --system` may turn them off meanwhile.
            if !self.may_loop {
                sysctls.enable(IpvsSysctl::ExpireNodestConn)?;
            }
            if has_sticky_clients {
                sysctls.enable(IpvsSysctl::ExpireQuiescentTemplate)?;
            }

            // A daemon that does not respond may be restarting, which keeps its drains.
            if let Ok(status) = self.daemon.status() {
                check_still_drained(&status, servers)?;
                if let Err(refusal) = check_quorum(&status, servers) {
                    bail!("{refusal}; {}", stays_drained(servers));
                }
            }

            let sample = self.sample(sysctls)?;
            if let Err(refusal) = directed.check(&vips, &LocalVips::read()?) {
                bail!("{refusal}; {}", stays_drained(servers));
            }

            match traffic.observe(&sample, clock::now()) {
                Some(obstacle) => wait.pause(sample.left, &obstacle.to_string())?,
                None => return Ok(sample),
            }
        }
    }

    fn sample(&self, sysctls: &Sysctls) -> Result<Sample> {
        // A daemon with `--reset-after` keeps the sysctl on until these connections have expired.
        let sysctl = IpvsSysctl::ExpireNodestConn;
        let is_sysctl_temporary =
            (sysctls.is_temporary(sysctl) || sysctl.is_temporary()) && !lease::is_in_use(sysctl)?;
        let mut sample = Sample::default();
        for (key, server) in read_entries(&self.entries)? {
            let fate = if self.may_loop {
                Fate::Kept
            } else if self.drops_at_once && self.leaving.contains(&(key, server.endpoint)) {
                Fate::Dropped
            } else if is_sysctl_temporary {
                Fate::Kept
            } else {
                Fate::Rescheduled
            };
            sample.add(&key, &server, fate);
        }
        Ok(sample)
    }

    fn remove(&self) -> Result<()> {
        self.daemon.send(&Request::FinishEvacuation(self.args.servers.clone()))?;
        if self.leaving.is_empty() {
            return Ok(());
        }

        Poll::new()?.wait(Some(clock::now() + FLUSH_TIME), &mut Vec::new())?;
        // The daemon goes by its configuration, which lacks persistence that was added by hand.
        if let Some((key, server)) = read_entries(&self.leaving)?.first() {
            bail!(
                "{key} still has {}, so clients can return; remove it with 'tcpcheck drain --now'",
                server.endpoint
            );
        }
        Ok(())
    }
}
