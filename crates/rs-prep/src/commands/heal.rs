//! The `heal` subcommand: sends gratuitous ARP from the director that holds a VIP.
//!
//! A client that has cached a real server's MAC address keeps it while traffic flows, because every reply confirms the
//! entry. Fixing the real server does not clear that entry, but a gratuitous ARP replaces it immediately.

use std::net::IpAddr;
use std::slice;
use std::time::Duration;

use anyhow::{Result, bail};
use lvs_core::runtime::cli::{dynamic_candidates, interfaces};
use lvs_core::shell::word;
use lvs_core::sys::clock;
use lvs_core::sys::ethernet;

use crate::commands::vip_args::address;
use crate::error::{FAILURE, SUCCESS};
use crate::finding::{self, Finding};
use crate::host::HostState;
use crate::host::kernel::{Kernel, ipvs_table};
use crate::output::Output;
use crate::probe::address_resolution::resolve;
use crate::probe::findings;
use crate::probe::packet_socket::PacketSocket;
use crate::probe::survey::Survey;
use crate::probe::timing::Timing;

/// The options of `heal`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The VIP
    #[arg(value_parser = address)]
    pub vip: IpAddr,
    /// The interface that has the VIP
    #[arg(short, long, value_name = "IFACE", add = dynamic_candidates(interfaces))]
    pub dev: String,
    /// Number of announcements, sent five per second
    #[arg(short, long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub count: u32,
    /// Announce the VIP even if other hosts answer for it
    #[arg(short, long)]
    pub force: bool,
}

/// Time to wait for other hosts to answer for the VIP before announcing it.
const CONFLICT_TIMEOUT: Duration = Duration::from_millis(500);
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(200);

/// Runs `heal`. Returns exit status 0 if the VIP was announced and 1 if another host answers for it.
///
/// # Errors
/// This host does not hold the VIP on the interface.
pub(crate) fn heal(args: &Args, out: &mut Output) -> Result<u8> {
    let host = Kernel::open()?.read()?;
    ensure_vip_on_device(&host, args)?;
    let mut wire = PacketSocket::on(&args.dev)?;
    // The table can only excuse other holders of the VIP, and announcing it needs no CAP_NET_ADMIN.
    let table = ipvs_table().unwrap_or_default();
    let mut survey = Survey::of(args.vip, &wire, &host, &table)?;
    resolve(&mut wire, &host, slice::from_mut(&mut survey), Timing::without_deadline(CONFLICT_TIMEOUT))?;
    let found = findings::evaluate(&survey);
    out.findings(&Vec::from_iter(found.iter().map(Finding::report)))?;
    if !finding::ready(&found) && !args.force {
        out.line(format_args!(
            "not announced: fix the errors above first, or clients will cache the wrong MAC again (or use --force): {}",
            args.vip
        ))?;
        return Ok(FAILURE);
    }
    for _ in 0..args.count {
        for frame in ethernet::announcements(wire.mac, args.vip) {
            wire.send(&frame)?;
        }
        wire.listen(clock::now() + ANNOUNCE_INTERVAL, |_, _| Ok(false))?;
    }
    out.done(format_args!("{}: announced {} times from {}", args.vip, args.count, wire.mac))?;
    Ok(SUCCESS)
}

fn ensure_vip_on_device(host: &HostState, args: &Args) -> Result<()> {
    let (vip, dev) = (args.vip, &args.dev);
    let devices_with_vip: Vec<_> =
        host.addresses_of(vip).map(|devices_with_vip| devices_with_vip.device.as_str()).collect();
    match devices_with_vip.as_slice() {
        devices if devices.contains(&dev.as_str()) && !host.lacks_arp(dev) => Ok(()),
        [] => bail!(
            "{vip}: it is not on this host; run heal on the director that holds it (rs-prep probe {vip} shows which)"
        ),
        [other, ..] if host.lacks_arp(other) => {
            bail!("{vip}: it is on {other}, so this is a real server; run heal on the director that holds it")
        }
        [other, ..] => bail!("{vip}: it is on {other}, not on {dev}; give --dev {}", word(other)),
    }
}
