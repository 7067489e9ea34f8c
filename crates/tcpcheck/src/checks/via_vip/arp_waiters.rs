//! Tracks the attempts that wait for a real server's MAC address, so that they share one ARP request.

use std::collections::HashMap;
use std::net::IpAddr;

/// The source ports of the waiting attempts, oldest first, for each real server whose MAC address is unresolved.
#[derive(Default)]
pub(super) struct ArpWaiters(HashMap<IpAddr, Vec<u16>>);

impl ArpWaiters {
    /// Adds an attempt unless it is already waiting. Returns true if this attempt is the one that sends the ARP requests.
    pub(super) fn join(&mut self, rip: IpAddr, port: u16) -> bool {
        let waiting = self.0.entry(rip).or_default();
        if !waiting.contains(&port) {
            waiting.push(port);
        }
        waiting.first() == Some(&port)
    }

    /// Removes a finished attempt. The oldest remaining attempt sends further ARP requests.
    pub(super) fn leave(&mut self, rip: IpAddr, port: u16) {
        if let Some(waiting) = self.0.get_mut(&rip) {
            waiting.retain(|p| *p != port);
            if waiting.is_empty() {
                self.0.remove(&rip);
            }
        }
    }

    /// Removes and returns the attempts that wait for a real server, or `None` if no request was sent for it.
    pub(super) fn answered(&mut self, rip: IpAddr) -> Option<Vec<u16>> {
        self.0.remove(&rip)
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const RIP: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
    const OTHER: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 2));

    #[test]
    fn oldest_waiter_sends_requests() {
        let mut waiters = ArpWaiters::default();
        assert!(waiters.join(RIP, 1));
        assert!(!waiters.join(RIP, 2));
        assert!(waiters.join(OTHER, 3));
        // On retransmission the first attempt sends again, and the others keep waiting.
        assert!(waiters.join(RIP, 1));
        assert!(!waiters.join(RIP, 2));
        assert_eq!(waiters.answered(RIP), Some(vec![1, 2]));
        assert_eq!(waiters.answered(RIP), None);
        assert_eq!(waiters.answered(OTHER), Some(vec![3]));
    }

    #[test]
    fn next_waiter_takes_over() {
        let mut waiters = ArpWaiters::default();
        assert!(waiters.join(RIP, 1));
        assert!(!waiters.join(RIP, 2));
        waiters.leave(RIP, 1);
        assert!(waiters.join(RIP, 2));
        waiters.leave(OTHER, 2);
        waiters.leave(RIP, 2);
        assert_eq!(waiters.answered(RIP), None);
        // No waiter remains, so a new attempt sends the request.
        assert!(waiters.join(RIP, 4));
    }
}
