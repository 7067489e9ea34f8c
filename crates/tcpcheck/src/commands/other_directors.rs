//! Tells the admin whether a drain or a resume is in effect on the other directors.

use std::net::IpAddr;

use anyhow::{Result, ensure};
use lvs_core::sys::output::Results;
use lvs_protocol::tcpcheck::{Client, Drained};

use super::client::warn;
use super::confirmation::{self, Gap, Spread};
use super::local_vrrpd::LocalVrrpd;
use crate::scale_out::by_vip::LocalVips;

/// Waits for the confirmations, and prints the result. Returns `None` if the daemon does not share its drains.
///
/// The change is in effect on this director, so no failure is an error.
pub(super) fn report_confirmations(daemon: &Client, servers: &[Drained]) -> Option<Spread> {
    let spread = confirmation::wait(daemon, servers).ok()??;
    if let Some(directors) = spread.confirmed_by() {
        Results::print(&format!("confirmed by {directors}\n"));
    }
    for gap in &spread.gaps {
        warn(&gap.to_string());
    }
    Some(spread)
}

/// Fails if a director that may be alive could still give the servers new clients.
pub(super) fn require_confirmations(spread: &Spread, servers: &[Drained]) -> Result<()> {
    let list = servers.iter().map(Drained::to_string).collect::<Vec<_>>().join(" ");
    // This host would not learn of a repetition on such a director.
    let is_cut_off = spread.gaps.iter().any(|gap| matches!(gap, Gap::OnlyAdvertises(_)));
    let remedy =
        if is_cut_off { "until the command has succeeded there" } else { "and repeat this command there" };
    ensure!(
        !spread.has_unconfirmed_director(),
        "another director could still send clients to {list}, so keep it running {remedy}"
    );
    Ok(())
}

/// Without shared drains: names the directors that need the same command. Returns false if vrrpd compares with none.
pub(super) fn warn_of_different_drains() -> bool {
    let vrrpd = LocalVrrpd::read().unwrap_or_default();
    for director in vrrpd.compared().filter(|director| !vrrpd.has_same_drains(director.address)) {
        warn(&format!(
            "this affects no other director; now run it on {}, unless you just have",
            director.address
        ));
    }
    vrrpd.compared().next().is_some()
}

/// Without shared drains: warns if another director still sends clients to the drained servers.
pub(super) fn warn_of_unshared_drain(daemon: &Client, servers: &[Drained]) {
    if warn_of_different_drains() {
        return;
    }
    if let Some((server, vip)) = find_missing_vip(daemon, servers) {
        warn(&format!(
            "this host does not have the VIP {vip}, and a drain affects no other director; \
             also drain {server} on the master, unless you have"
        ));
    }
}

/// Returns a server whose clients do not pass through this host, and the VIP that they use.
///
/// It serves only for warnings, so a daemon that does not respond or has `--announce` means that there is none.
pub(super) fn find_missing_vip(daemon: &Client, servers: &[Drained]) -> Option<(Drained, IpAddr)> {
    let host = LocalVips::read().ok()?;
    for &server in servers {
        let state = daemon.roll_state(server).ok()?;
        if let Some(&vip) = state.vips.iter().find(|vip| !host.directs(**vip, &state.real_servers)) {
            return Some((server, vip));
        }
    }
    None
}
