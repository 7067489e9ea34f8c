//! Debounces link state changes (`interface_up_down_delays`).

use std::time::Duration;

use lvs_core::sys::rtnl::Link;
use lvs_core::time::Time;

use crate::config::LinkDelay;

/// The configured debounce delays, and the link changes that they are holding back.
#[derive(Clone, Debug, Default)]
pub struct LinkDelays {
    delays: Vec<LinkDelay>,
    /// Each held link as the kernel reported it, with the time at which the change takes effect.
    held: Vec<(Time, Link)>,
}

impl LinkDelays {
    /// Replaces the configured delays.
    pub fn set(&mut self, delays: Vec<LinkDelay>) {
        self.delays = delays;
    }

    /// Returns the debounced state of a link. `new` is the kernel's report and `known` the previous debounced state.
    /// A VMAC uses the delays of its parent interface, whose name is `base`.
    pub fn debounce(&mut self, new: Link, known: Option<&Link>, base: Option<&str>, now: Time) -> Link {
        let before =
            self.held.iter().position(|(_, l)| l.index == new.index).map(|at| self.held.remove(at).0);
        let Some(known) = known.filter(|k| k.usable() != new.usable()) else {
            if before.is_some() {
                log::info!(
                    "{}: the link was {} for less than its configured delay: ignored",
                    new.name,
                    if new.usable() { "down" } else { "up" }
                );
            }
            return new;
        };
        let delay =
            self.delays.iter().find(|d| d.interface == new.name || Some(d.interface.as_str()) == base);
        let wait = delay.map_or(Duration::ZERO, |d| if new.usable() { d.up } else { d.down });
        if wait.is_zero() {
            return new;
        }
        let debounced = Link { up: known.up, running: known.running, ..new.clone() };
        self.held.push((before.unwrap_or(now + wait), new));
        debounced
    }

    /// Discards the pending change of a deleted link.
    pub fn forget(&mut self, index: u32) {
        self.held.retain(|(_, l)| l.index != index);
    }

    /// Discards all pending changes, after all links were read again.
    pub fn forget_all(&mut self) {
        self.held.clear();
    }

    /// Returns when the next pending change takes effect.
    pub fn deadline(&self) -> Option<Time> {
        self.held.iter().map(|(due, _)| *due).min()
    }

    /// Removes and returns the links whose delay has expired.
    pub fn take_due(&mut self, now: Time) -> Vec<Link> {
        let (due, held) = std::mem::take(&mut self.held).into_iter().partition(|(due, _)| *due <= now);
        self.held = held;
        let due: Vec<(Time, Link)> = due;
        due.into_iter().map(|(_, link)| link).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn link(index: u32, name: &str, up: bool) -> Link {
        Link { index, name: name.to_owned(), up: true, running: up, ..Link::default() }
    }

    fn delays() -> LinkDelays {
        let mut delays = LinkDelays::default();
        delays.set(vec![LinkDelay { interface: "eth1".to_owned(), down: 3 * SECOND, up: 2 * SECOND }]);
        delays
    }

    #[test]
    fn short_link_loss_is_ignored_and_long_one_is_reported_once() {
        let (mut delays, now) = (delays(), Time::ZERO);
        let (up, down) = (link(3, "eth1", true), link(3, "eth1", false));
        assert!(delays.debounce(down.clone(), Some(&up), None, now).usable());
        assert_eq!(delays.debounce(up.clone(), Some(&up), None, now + SECOND), up);
        assert_eq!(delays.deadline(), None);

        assert!(delays.debounce(down.clone(), Some(&up), None, now).usable());
        // A repeated notification does not restart the delay.
        assert!(delays.debounce(down.clone(), Some(&up), None, now + SECOND).usable());
        assert_eq!((delays.deadline(), delays.take_due(now + 2 * SECOND)), (Some(now + 3 * SECOND), vec![]));
        assert_eq!((delays.take_due(now + 3 * SECOND), delays.deadline()), (vec![down.clone()], None));
        assert!(!delays.debounce(up, Some(&down), None, now).usable());
        assert_eq!(delays.deadline(), Some(now + 2 * SECOND));
    }

    #[test]
    fn vmac_uses_the_delays_of_its_parent() {
        let (mut delays, now) = (delays(), Time::ZERO);
        let (up, down) = (link(9, "vrrp.51", true), link(9, "vrrp.51", false));
        assert!(delays.debounce(down.clone(), Some(&up), Some("eth1"), now).usable());
        delays.forget(9);
        assert_eq!(delays.deadline(), None);
        assert!(!delays.debounce(down, Some(&up), Some("eth0"), now).usable());
    }
}
