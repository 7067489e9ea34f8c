//! Tracks what happens to the advertisements of other routers, by comparing the capture with the VRRP socket.

use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Mac;
use lvs_core::time::Time;

use crate::protocol::packet::Malformed;
use crate::protocol::validate::Reject;

/// A captured advertisement reaches the VRRP socket within this time unless something drops it.
pub(super) const MAX_DELIVERY_DELAY: Duration = Duration::from_millis(50);
const MAX_SENDERS: usize = 16;
/// After this many direct copies in a row, the loss of the multicast advertisements is no accident.
const MIN_COPIES_IN_A_ROW: u8 = 5;

/// What happened to the latest advertisement of a sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AdvertOutcome {
    Accepted,
    Rejected(Reject),
    /// The advertisement reached the interface but not the VRRP socket.
    Dropped,
    /// The advertisement lists an address of this instance under this other VRID.
    OtherVrid(u8),
    /// The advertisement lists an address of this instance but went to this multicast group, which the instance does
    /// not use.
    OtherGroup(IpAddr),
}

#[derive(Clone, Copy, Debug)]
struct Sender {
    addr: IpAddr,
    mac: Option<Mac>,
    outcome: Option<AdvertOutcome>,
    last_seen: Time,
    /// The number of advertisements captured since one last reached the VRRP socket.
    captured: u8,
    counted_at: Time,
    /// The number of direct copies captured since the last regular advertisement.
    copies: u8,
}

/// The routers that an instance has seen most recently.
#[derive(Clone, Debug, Default)]
pub(super) struct Senders(Vec<Sender>);

impl Senders {
    /// Records an advertisement that reached the VRRP socket.
    pub(super) fn delivered(&mut self, addr: IpAddr, verdict: Result<(), Reject>, now: Time) {
        let sender = self.touch(addr, now);
        sender.captured = 0;
        sender.outcome = Some(verdict.map_or_else(AdvertOutcome::Rejected, |()| AdvertOutcome::Accepted));
    }

    /// Records a captured advertisement that should reach the VRRP socket. Returns true if it is certain that such
    /// advertisements are being dropped.
    pub(super) fn captured(&mut self, addr: IpAddr, mac: Mac, now: Time) -> bool {
        let sender = self.touch(addr, now);
        sender.mac = Some(mac);
        // The first and the last capture may belong to packets that were delivered, and a stalled process reads many at once.
        if sender.captured == 0 || now - sender.counted_at > MAX_DELIVERY_DELAY {
            (sender.captured, sender.counted_at) = (sender.captured.saturating_add(1), now);
        }
        sender.captured > 2
    }

    /// Records whether a captured advertisement is a direct copy of a multicast one.
    pub(super) fn count_copy(&mut self, addr: IpAddr, is_copy: bool, now: Time) {
        let sender = self.touch(addr, now);
        sender.copies = if is_copy { sender.copies.saturating_add(1) } else { 0 };
    }

    /// Returns true if only direct copies have recently arrived from `addr`.
    pub(super) fn has_only_copies(&self, addr: IpAddr) -> bool {
        self.0.iter().any(|s| s.addr == addr && s.copies >= MIN_COPIES_IN_A_ROW)
    }

    /// Records a conclusion drawn from a captured advertisement.
    pub(super) fn set_outcome(&mut self, addr: IpAddr, mac: Mac, outcome: AdvertOutcome, now: Time) {
        let sender = self.touch(addr, now);
        (sender.mac, sender.outcome) = (Some(mac), Some(outcome));
    }

    /// The address of the sender with this MAC address.
    pub(super) fn address_of(&self, mac: Mac) -> Option<IpAddr> {
        self.0.iter().find(|s| s.mac == Some(mac)).map(|s| s.addr)
    }

    /// The time of the last advertisement from `addr`.
    pub(super) fn last_seen(&self, addr: IpAddr) -> Option<Time> {
        self.0.iter().find(|s| s.addr == addr).map(|s| s.last_seen)
    }

    /// Returns true if any router has advertised since `since`.
    pub(super) fn any_since(&self, since: Time) -> bool {
        self.0.iter().any(|s| s.last_seen >= since)
    }

    /// The latest router that has advertised since `since` and may be a peer. With `mac`, routers known to have another MAC
    /// address are skipped.
    pub(super) fn latest(&self, since: Time, mac: Option<Mac>) -> Option<(IpAddr, AdvertOutcome)> {
        let is_unrelated = |outcome| {
            matches!(
                outcome,
                AdvertOutcome::Rejected(
                    Reject::Foreign | Reject::OwnAddress | Reject::Malformed(Malformed::Carp(_))
                )
            )
        };
        let matching =
            self.0.iter().filter(|s| s.last_seen >= since && s.mac.zip(mac).is_none_or(|(a, b)| a == b));
        let latest = matching
            .filter(|s| s.outcome.is_some_and(|outcome| !is_unrelated(outcome)))
            .max_by_key(|s| s.last_seen)?;
        Some((latest.addr, latest.outcome?))
    }

    fn touch(&mut self, addr: IpAddr, now: Time) -> &mut Sender {
        let at = self.0.iter().position(|s| s.addr == addr).unwrap_or_else(|| {
            if self.0.len() == MAX_SENDERS {
                self.0.sort_unstable_by_key(|s| s.last_seen);
                self.0.remove(0);
            }
            self.0.push(Sender {
                addr,
                mac: None,
                outcome: None,
                last_seen: now,
                captured: 0,
                counted_at: now,
                copies: 0,
            });
            self.0.len() - 1
        });
        self.0[at].last_seen = now;
        &mut self.0[at]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAC: Mac = Mac([2, 0, 0, 0, 0, 7]);

    fn addr(last: u8) -> IpAddr {
        [10, 0, 0, last].into()
    }

    fn at(second: u64) -> Time {
        Time::ZERO + Duration::from_secs(second)
    }

    #[test]
    fn third_capture_without_delivery_proves_a_drop() {
        let mut senders = Senders::default();
        for second in 0..6 {
            assert!(!senders.captured(addr(7), MAC, at(second)), "every advertisement is delivered");
            senders.delivered(addr(7), Ok(()), at(second));
        }
        assert!(
            (0..9).all(|_| !senders.captured(addr(7), MAC, at(6))),
            "a backlog after a stall counts once"
        );
        senders.delivered(addr(8), Err(Reject::Foreign), at(7));
        assert_eq!([7, 8, 9].map(|second| senders.captured(addr(7), MAC, at(second))), [false, true, true]);
        senders.delivered(addr(7), Err(Reject::Password), at(10));
        assert!(!senders.captured(addr(7), MAC, at(10)), "a rejected advertisement has passed the firewall");
        assert_eq!([MAC, Mac::BROADCAST].map(|mac| senders.address_of(mac)), [Some(addr(7)), None]);
    }

    #[test]
    fn stale_foreign_and_other_hosts_are_no_evidence() {
        let mut senders = Senders::default();
        senders.set_outcome(addr(7), MAC, AdvertOutcome::OtherVrid(52), at(1));
        senders.delivered(addr(8), Err(Reject::Foreign), at(2));
        assert_eq!(senders.latest(at(1), Some(MAC)), Some((addr(7), AdvertOutcome::OtherVrid(52))));
        assert_eq!(senders.latest(at(2), None), None);
        assert_eq!(senders.latest(at(1), Some(Mac([2, 0, 0, 0, 0, 9]))), None);
    }
}
