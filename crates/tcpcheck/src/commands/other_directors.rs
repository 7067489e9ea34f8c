//! Tells the admin whether a drain or a resume is in effect on the other directors.

use std::net::IpAddr;

use lvs_core::sys::output::Results;
use lvs_protocol::checksums::Part;
use lvs_protocol::options_file::vrrpd_socket_name;
use lvs_protocol::tcpcheck::{Client, Drained};
use lvs_protocol::vrrpd::control_protocol::{self, Command, Response};
use lvs_protocol::vrrpd::{Agreement, OtherDirector, run_dir};

use super::client::warn;
use super::confirmation;
use crate::scale_out::by_vip::LocalVips;

/// Waits for the confirmations, and prints the result. Returns false if the daemon does not share its drains.
///
/// The change is in effect on this director, so no failure is an error.
pub(super) fn report_confirmations(daemon: &Client, servers: &[Drained]) -> bool {
    let Ok(Some(spread)) = confirmation::wait(daemon, servers) else { return false };
    if let Some(directors) = spread.confirmed_by() {
        Results::print(&format!("confirmed by {directors}\n"));
    }
    for gap in &spread.gaps {
        warn(&gap.to_string());
    }
    true
}

/// Without `--share-drains`: names the directors that need the same command. Returns false if vrrpd compares with none.
pub(super) fn warn_of_different_drains() -> bool {
    let mut compared = read_directors().unwrap_or_default();
    compared.retain(|director| director.state != Agreement::Unknown);

    for director in compared.iter().filter(|director| director.differences.contains(&Part::Drains)) {
        warn(&format!(
            "this affects no other director; now run it on {}, unless you just have",
            director.address
        ));
    }
    !compared.is_empty()
}

fn read_directors() -> Option<Vec<OtherDirector>> {
    let socket = run_dir::socket(run_dir::shared(), &vrrpd_socket_name()).ok()?;
    match control_protocol::send(&socket, &Command::Status) {
        Ok(Response::Status(report)) => report.directors,
        _ => None,
    }
}

/// Without `--share-drains`: warns if another director still sends clients to the drained servers.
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
/// It serves only for warnings, so a daemon that is too old or has `--announce` means that there is none.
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
