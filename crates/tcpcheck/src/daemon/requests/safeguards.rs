//! Describes which of the defaults of `--rules` are in effect.

use lvs_protocol::ipvs_sysctl::IpvsSysctl::ExpireNodestConn;
use lvs_protocol::safeguards::{Safeguard, SafeguardKind};

use crate::config::options::{Options, Via};
use crate::daemon::args::WatchArgs;
use crate::drain::stored::DrainStore;
use crate::kernel::sysctls::control;
use crate::plan::facts::Control;

/// `options` are those in effect, and `store` is the daemon's.
pub(super) fn describe(args: &WatchArgs, options: &Options, store: Option<&DrainStore>) -> Vec<Safeguard> {
    if args.rules.is_none() {
        return Vec::new();
    }
    let without_store = || SafeguardKind::StoreDrains.inactive("--drain-file lists the drains");
    vec![
        reset_after(args, options),
        via_vip(args, options),
        share_drains(args),
        store.map_or_else(without_store, DrainStore::safeguard),
    ]
}

fn reset_after(args: &WatchArgs, options: &Options) -> Safeguard {
    let kind = SafeguardKind::ResetAfter;
    if options.resets_connections() && control(ExpireNodestConn) == Control::Off {
        kind.inactive(format!("{ExpireNodestConn} is read-only; set it to 1 on the host"))
    } else if options.resets_connections() {
        kind.active()
    } else if args.by_vip {
        kind.inactive("with --by-vip, connections would loop")
    } else if options.quiescent {
        kind.off("--quiescent")
    } else {
        kind.off("--reset-after never")
    }
}

fn via_vip(args: &WatchArgs, options: &Options) -> Safeguard {
    let kind = SafeguardKind::ViaVip;
    match (args.checks.via, options.via) {
        (Some(Via::Rip), _) => kind.off("--via rip"),
        (_, Via::Rip) => kind.inactive("tcpcheck lacks CAP_NET_RAW"),
        (_, Via::Vip | Via::Auto) => kind.active(),
    }
}

fn share_drains(args: &WatchArgs) -> Safeguard {
    let kind = SafeguardKind::ShareDrains;
    if args.shares_drains() {
        kind.active()
    } else if args.no_share_drains {
        kind.off("--no-share-drains")
    } else if args.drain_file.is_some() {
        kind.inactive("--drain-file lists the drains")
    } else if args.must_match_other_directors() {
        kind.inactive("with --announce or --by-vip, each director is drained by itself")
    } else {
        kind.inactive("it needs --reset-after")
    }
}
