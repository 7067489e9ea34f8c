//! Applies `lvs_timeouts`, and restores the kernel's values when it is removed.

use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::plan::{Op, Timeouts};
use lvs_core::sys::netlink::ipvs::Client;

/// The connection timeouts that the daemon has set.
#[derive(Default)]
pub(super) struct ConfiguredTimeouts {
    current: Option<Timeouts>,
    /// The kernel's timeouts before they were changed.
    original: Option<Timeouts>,
}

impl ConfiguredTimeouts {
    /// Sets the timeouts. Those that an earlier call has set and this one omits get their original values back.
    pub(super) fn set(&mut self, client: &mut Client, timeouts: Option<Timeouts>) {
        if timeouts.is_some() && self.original.is_none() {
            self.original = client.timeouts().ok();
        }
        let before = std::mem::replace(&mut self.current, timeouts);
        if timeouts.or(before).is_none() {
            return;
        }

        let [new, old, original] = [timeouts, before, self.original].map(Option::unwrap_or_default);
        // 0 leaves a timeout unchanged.
        let choose =
            |of: fn(Timeouts) -> u32| if of(new) == 0 && of(old) != 0 { of(original) } else { of(new) };
        let wanted =
            Timeouts { tcp: choose(|t| t.tcp), tcp_fin: choose(|t| t.tcp_fin), udp: choose(|t| t.udp) };
        if let Some(Err(e)) = client.apply(&[Op::SetTimeouts(wanted)]).pop() {
            log::error!("lvs_timeouts: {e}");
        }
    }

    /// Sets the timeouts again, after the IPVS module has been reloaded.
    pub(super) fn repeat(&mut self, client: &mut Client) {
        self.set(client, self.current);
    }
}
