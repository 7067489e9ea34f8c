//! Enforces `vrrp_strict` and `strict_mode`, which override settings that the RFC forbids.
//!
//! Each rule was measured with keepalived 2.2.7. Applying a setting that keepalived ignores would break
//! interoperability.

use super::Draft;
use crate::conf::model::{InitialState, VrrpVersion};
use crate::conf::read::{At, Context};

const STRICT_HELP: &str = "remove the line, or vrrp_strict on all routers";

/// Must run before `state` is validated: a strict router that is not the address owner is a backup, so `nopreempt`
/// applies.
pub(super) fn enforce(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    if !d.out.strict.value {
        return;
    }
    state(cx, d);
    if !d.out.preempt_delay.is_zero() && d.out.state.value == InitialState::Backup {
        let message =
            "strict mode does not allow preempt_delay: this router takes over immediately".to_owned();
        cx.findings.warning("strict-preempt-delay", d.out.preempt_delay.place, message).help(STRICT_HELP);
        d.out.preempt_delay = At::default();
    }
    accept(cx, d);
    d.out.lower_prio_no_advert = At::assumed(true);
    d.out.higher_prio_send_advert = At::default();
    d.out.garp.lower_prio_delay = At::default();
    d.out.garp.lower_prio_repeat = At::default();
}

fn state(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    let owner = d.out.priority.value == 255;
    if d.out.state.value == InitialState::Master && !owner {
        let message = "strict mode allows state MASTER only for the address owner (priority 255): this router starts as BACKUP";
        let help = "write state BACKUP; the router with the highest priority still becomes master";
        cx.findings.warning("strict-state", d.out.state.place, message.to_owned()).help(help);
    }
    let state = if owner { InitialState::Master } else { InitialState::Backup };
    d.out.state = At::new(state, d.out.state.place);
}

/// In strict mode, only version 3 lets a router other than the address owner accept packets to the VIPs.
fn accept(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    let is_v2 = d.out.version.value == VrrpVersion::V2;
    if let (true, Some(At { value: true, place })) = (is_v2, d.accept) {
        let message =
            "strict mode does not allow accept with version 2: packets to the VIPs are dropped".to_owned();
        cx.findings.warning("strict-accept", place, message).help("write version 3, or remove vrrp_strict");
        d.accept = None;
    }
    let owner = d.out.priority.value == 255;
    d.out.accept = d.accept.unwrap_or(At::assumed(owner));
}

/// In strict mode, advertisements are always sent from the VMAC.
pub(super) fn xmit_base(cx: &mut Context<'_>, xmit_base: At<bool>) -> At<bool> {
    if xmit_base.is_written() {
        let message =
            "strict mode does not allow vmac_xmit_base: advertisements are sent from the virtual MAC address"
                .to_owned();
        cx.findings.warning("strict-xmit-base", xmit_base.place, message).help(STRICT_HELP);
    }
    At::default()
}
