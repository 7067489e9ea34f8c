//! The `check` subcommand: validates this real server and, with `--fix`, repairs it and validates again.

use std::path::Path;

use anyhow::Result;
use lvs_core::ipvs::table::Protocol;
use lvs_core::sys::process::permission_hint::permission_hint;
use lvs_protocol::rs_prep::CheckReport;
use nix::unistd::geteuid;

use crate::checks;
use crate::cluster::config_file;
use crate::cluster::expected::Expected;
use crate::cluster::nat_role::NatRole;
use crate::cluster::role::{self, Role, VipService};
use crate::cluster::vip::{self, Forwarding, Vip};
use crate::commands::vip_args::{self, VipArgs, vip_as_held};
use crate::error::{FAILURE, SUCCESS};
use crate::finding::{self, Finding};
use crate::host::kernel::Kernel;
use crate::host::step::Step;
use crate::host::{HostState, run_steps};
use crate::observe::nat_reply_path::ReplyPath;
use crate::observe::{self, Observed, persisted};
use crate::output::{Output, print_notice};
use crate::plan::fix::{self, FixPlan};
use crate::state_file::{self, StateFile};

/// Warnings that may reflect an intended setup, so `--fix` fixes them only if their code is given.
const FIXABLE_WARNINGS: [&str; 3] = ["own-table", "proxy-arp", "rp-filter"];

/// The options of `check`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    pub which: VipArgs,
    /// The given VIPs use tunneling (lb_kind TUN)
    #[arg(long, conflicts_with = "config")]
    pub tunnel: bool,
    /// Also check that a service listens on this port of each VIP
    #[arg(short, long, value_name = "PORT", conflicts_with = "config", value_parser = vip_args::port())]
    pub port: Vec<u16>,
    /// A director's address, which must not be the default gateway
    #[arg(long, value_name = "ADDRESS")]
    pub director: Vec<std::net::IpAddr>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    /// Fix all errors that are safe to fix, plus warnings with this CODE, then check again
    #[arg(long, value_name = "CODE", num_args = 0..=1, require_equals = true, value_parser = FIXABLE_WARNINGS)]
    pub fix: Option<Vec<String>>,
}

/// Runs `check`. Returns exit status 0 if the host is ready and 1 otherwise.
///
/// # Errors
/// Fails if the host state cannot be read or a step of `--fix` fails.
pub(crate) fn check(dir: &Path, args: &Args, out: &mut Output) -> Result<u8> {
    let mut kernel = Kernel::open()?;
    let mut host = kernel.read()?;
    // VIPs already on the host take precedence over the default configuration file.
    let file = args.which.file().filter(|_| args.which.config.is_some() || configured_vips(&host).is_empty());
    let mut expected = desired_state(dir, args, file, &host)?;
    let mut observed = observe::observe(&mut kernel, &host, &expected);
    let mut found = checks::run_all(&host, &expected, &observed);
    let mut done = Ok(Vec::new());
    if args.fix.is_some() && found.iter().any(|finding| finding.fixed_by_up || !finding.steps.is_empty()) {
        // Report the findings even if fixing them fails.
        done = fix(dir, &mut kernel, args, &expected);
        host = kernel.read()?;
        expected = refresh_desired_state(dir, args, &expected, &host)?;
        observed = observe::observe(&mut kernel, &host, &expected);
        found = checks::run_all(&host, &expected, &observed);
    }
    let vips: Vec<_> = expected.vips.iter().map(ToString::to_string).chain(expected.nat.names()).collect();
    let report = CheckReport {
        ready: done.is_ok() && finding::ready(&found) && !vips.is_empty(),
        vips,
        findings: found.iter().map(Finding::report).collect(),
        notes: checks::notes(&host, &expected, &observed).iter().map(Finding::report).collect(),
        mended: done.iter().flatten().map(ToString::to_string).collect(),
        error: done.as_ref().err().map(|error| format!("{error:#}")),
        not_checked: not_checked(&expected, &observed),
    };
    if args.json {
        out.line(serde_json::to_string(&report)?)?;
    } else {
        print(out, &report)?;
    }
    done.map(|_| if report.ready { SUCCESS } else { FAILURE })
}

/// Lists the checks that could not run, each as the affected finding codes and the reason.
fn not_checked(expected: &Expected, observed: &Observed) -> Vec<String> {
    let rules = observed.rules.is_none().then(|| {
        let why = if geteuid().is_root() { "is nft or iptables installed?" } else { permission_hint() };
        format!("nat, conntrack-invalid, arp-rules: the rules cannot be listed: {why}")
    });
    let table = observed.ipvs_error.as_ref().map(|error| format!("own-table: {error}"));
    let routers = observed.routers.unknown.iter().map(|why| format!("gateway-director: {why}"));
    let sctp = expected.served.iter().any(|served| served.protocol == Some(Protocol::Sctp));
    let sockets = sctp.then(|| "no-listener, rip-only, vip-only: SCTP sockets are not inspected".to_owned());
    let nat = observed.nat_replies.iter().filter_map(ReplyPath::not_checked);
    rules.into_iter().chain(table).chain(routers).chain(sockets).chain(nat).collect()
}

fn desired_state(dir: &Path, args: &Args, file: Option<&Path>, host: &HostState) -> Result<Expected> {
    // If the state file is unreadable or corrupt, no VIP counts as added by rs-prep.
    let recorded =
        state_file::read_unlocked(dir).unwrap_or_default().vips.iter().map(|vip| vip.addr).collect();
    let mut expected = Expected {
        directors: args.director.clone(),
        recorded,
        fix_codes: args.fix.clone().unwrap_or_default(),
        ..Expected::default()
    };

    let role = |file| {
        let config = config_file::read(file, |finding| print_notice(finding))?;
        let nat = NatRole::of(&config, host);
        let is_nat_only = !nat.services.is_empty() && role::role(&config, host).served.is_empty();
        let role = if is_nat_only { Role::default() } else { vip_args::require_role(&config, file, host)? };
        anyhow::Ok((role, nat))
    };
    let role = match file.map(role) {
        // The default configuration file may not mention this host.
        Some(Err(_)) if args.which.config.is_none() => None,
        role => role.transpose()?,
    };

    if let Some((role, nat)) = role {
        expected.nat = nat;
        expected.vips = role.vips();
        expected.manual_tunnels = role.manual_tunnels;
        expected.director_vips = role.director_vips;
        expected.sync_mode = role.sync_mode;
        expected.served = role.served;
        expected.directors.extend(role.directors);
        expected.named = true;
        return Ok(expected);
    }

    expected.vips = args.which.vips.iter().map(|addr| vip_as_held(host, *addr, args.tunnel)).collect();
    expected.named = !expected.vips.is_empty();
    if !expected.named {
        expected.vips = configured_vips(host);
    }
    for vip in &expected.vips {
        expected.served.extend(args.port.iter().filter_map(|port| service_on(host, *vip, *port)));
    }
    Ok(expected)
}

/// Recomputes the desired state after the host may have changed. Without a configuration file or VIP argument, the
/// desired state is derived from the host's addresses.
fn refresh_desired_state(dir: &Path, args: &Args, expected: &Expected, host: &HostState) -> Result<Expected> {
    let is_from_config = expected.named && args.which.vips.is_empty();
    if is_from_config { Ok(expected.clone()) } else { desired_state(dir, args, None, host) }
}

/// Returns the likely VIPs of this host: /32 and /128 addresses on `lo` and on the tunnel devices that `up` uses.
pub(crate) fn configured_vips(host: &HostState) -> Vec<Vip> {
    let devices =
        host.nics.iter().filter(|nic| nic.loopback).map(|nic| (nic.name.as_str(), Forwarding::Direct));
    let tunnels = ["tunl0", "ip6tnl0"].map(|name| (name, Forwarding::Tunnel));
    let held = devices.chain(tunnels).flat_map(|(name, forwarding)| {
        host.vips_on(name).map(move |held| Vip { addr: held.prefix.addr, forwarding })
    });
    vip::dedup(&held.collect::<Vec<_>>())
}

/// Builds the service for `--port`. Its RIP is a local address, preferably one in the VIP's subnet.
fn service_on(host: &HostState, vip: Vip, port: u16) -> Option<VipService> {
    let own = |addr: &std::net::IpAddr| addr.is_ipv4() == vip.addr.is_ipv4() && *addr != vip.addr;
    let rips = host.addresses.iter().filter(|held| !host.lacks_arp(&held.device));
    let rips: Vec<_> = rips.map(|held| held.prefix).filter(|prefix| own(&prefix.addr)).collect();
    let near = rips.iter().find(|prefix| prefix.contains(vip.addr));
    near.or(rips.first()).map(|prefix| VipService { vip, protocol: None, port, rip: prefix.addr })
}

/// Applies the automatic fixes and records the original settings for `down`.
fn fix(dir: &Path, kernel: &mut Kernel, args: &Args, expected: &Expected) -> Result<Vec<Step>> {
    let store = StateFile::lock(dir)?;
    // Check again under the lock: its previous holder may have removed a VIP, which must not be added back.
    let host = kernel.read()?;
    let expected = refresh_desired_state(dir, args, expected, &host)?;
    let observed = observe::observe(kernel, &host, &expected);
    let found = checks::run_all(&host, &expected, &observed);
    let FixPlan { steps, vips } =
        fix::plan(&host, &expected.vips, &found, persisted::host_scoped(&expected.vips));
    let saved = store.load()?;
    let next = saved.after_fix(&host, &vips, &steps);
    if next != saved {
        store.save(&next)?;
    }
    let verify_arp = vips.iter().any(|vip| vip.addr.is_ipv4());
    if let Err(failed) = run_steps::run(kernel, &steps, verify_arp) {
        if failed.rolled_back {
            store.save(&saved)?;
        }
        return Err(failed.error);
    }
    Ok(steps)
}

fn print(out: &mut Output, report: &CheckReport) -> Result<()> {
    for step in &report.mended {
        out.line(format_args!("fixed: {step}"))?;
    }
    out.findings(&report.findings)?;
    out.notes(&report.notes)?;
    for what in &report.not_checked {
        out.done(format_args!("not checked: {what}"))?;
    }
    match (report.ready, report.vips.as_slice()) {
        (true, vips) => out.done(format_args!("ready: {}", vips.join(" ")))?,
        (false, []) => out.line("not ready: no VIP is on this host; specify the VIP to check")?,
        (false, vips) => out.line(format_args!("not ready: {}", vips.join(" ")))?,
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::firewall::Rules;

    #[test]
    fn sctp_listeners_are_reported_as_not_checked() {
        let observed = Observed { rules: Some(Rules::default()), ..Observed::default() };
        let unchecked = |protocol| {
            let vip = Vip::direct([10, 0, 0, 1].into());
            let served = VipService { vip, protocol: Some(protocol), port: 9, rip: [10, 0, 0, 2].into() };
            not_checked(&Expected { served: vec![served], ..Expected::default() }, &observed)
        };
        assert_eq!((unchecked(Protocol::Tcp).len(), unchecked(Protocol::Sctp).len()), (0, 1));
    }
}
