//! Enforces `vrrp_strict` and `strict_mode`, which override settings that the RFC forbids.
//!
//! Each rule was measured with keepalived 2.2.7. Applying a setting that keepalived ignores would break
//! interoperability.

use crate::conf::findings::Findings;
use crate::conf::model::{InitialState, Instance, VrrpVersion};
use crate::conf::{At, Place};

const STRICT_HELP: &str = "remove the line, or vrrp_strict on all routers";

/// Overrides the settings that strict mode forbids.
///
/// Must run before `state` is validated: a strict router that is not the address owner is a backup, so `nopreempt`
/// applies.
pub(in crate::conf) fn enforce(
    findings: &mut Findings,
    i: &mut Instance,
    configured_accept: Option<At<bool>>,
) {
    if !i.strict.value {
        return;
    }
    state(findings, i);
    if !i.preempt_delay.is_zero() && i.state.value == InitialState::Backup {
        let message =
            "strict mode does not allow preempt_delay: this router takes over immediately".to_owned();
        findings.warning("strict-preempt-delay", i.preempt_delay.place, message).help(STRICT_HELP);
        i.preempt_delay = At::default();
    }
    accept(findings, i, configured_accept);
    i.lower_prio_no_advert = At::assumed(true);
    i.higher_prio_send_advert = At::default();
    i.garp.lower_prio_delay = At::default();
    i.garp.lower_prio_repeat = At::default();
}

fn state(findings: &mut Findings, i: &mut Instance) {
    let owner = i.priority.value == 255;
    if i.state.value == InitialState::Master && !owner {
        let message = "strict mode allows state MASTER only for the address owner (priority 255): this router starts as BACKUP";
        let help = "write state BACKUP; the router with the highest priority still becomes master";
        findings.warning("strict-state", i.state.place, message.to_owned()).help(help);
    }
    let state = if owner { InitialState::Master } else { InitialState::Backup };
    i.state = At::new(state, i.state.place);
}

/// In strict mode, only version 3 lets a router other than the address owner accept packets to the VIPs.
fn accept(findings: &mut Findings, i: &mut Instance, mut configured: Option<At<bool>>) {
    let is_v2 = i.version.value == VrrpVersion::V2;
    if let (true, Some(At { value: true, place })) = (is_v2, configured) {
        let message =
            "strict mode does not allow accept with version 2: packets to the VIPs are dropped".to_owned();
        findings.warning("strict-accept", place, message).help("write version 3, or remove vrrp_strict");
        configured = None;
    }
    let owner = i.priority.value == 255;
    i.accept = configured.unwrap_or(At::assumed(owner));
}

/// In strict mode, advertisements are always sent from the VMAC.
pub(in crate::conf) fn xmit_base(findings: &mut Findings, xmit_base: At<bool>) -> At<bool> {
    if xmit_base.is_written() {
        let message =
            "strict mode does not allow vmac_xmit_base: advertisements are sent from the virtual MAC address"
                .to_owned();
        findings.warning("strict-xmit-base", xmit_base.place, message).help(STRICT_HELP);
    }
    At::default()
}

/// Reports an `authentication` block, which strict mode ignores.
pub(in crate::conf) fn warn_authentication_ignored(findings: &mut Findings, i: &Instance, block: Place) {
    let message = format!("strict mode does not allow authentication: {} runs without it", i.name.value);
    findings.warning("strict-auth", block, message).help("remove the block, or vrrp_strict on all routers");
}

/// Warns that a master in strict mode drops packets to its VIPs.
pub(super) fn strict_drops_packets(i: &Instance, findings: &mut Findings) {
    if !i.strict.value {
        return;
    }
    if !i.accept.value {
        let message = format!(
            "strict mode: the VIPs of {} do not respond to pings or connections unless its priority is 255",
            i.name.value
        );
        let help =
            "remove vrrp_strict, or add accept to the instance; a director with direct routing needs neither";
        findings.warning("strict-no-accept", i.name.place, message).help(help);
    }
}
