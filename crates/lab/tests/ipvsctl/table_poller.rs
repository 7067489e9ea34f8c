//! Polls the IPVS table from a thread to detect real servers that are missing even briefly.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use lab::{SECONDS, wait};
use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::sys::netlink::ipvs::Client;

/// A service and the servers that it must have.
type Required = (ServiceKey, Vec<Endpoint>);

/// The real servers that must be present, and those found missing.
#[derive(Default)]
pub(crate) struct Watch {
    required: Mutex<Vec<Required>>,
    missed: Mutex<Vec<String>>,
    rounds: AtomicUsize,
    stopped: AtomicBool,
}

/// Returns the real servers that are in both tables.
fn common(a: &Table, b: &Table) -> Vec<Required> {
    let both = a.services.iter().filter_map(|(key, entry)| {
        let other = b.services.get(key)?;
        Some((*key, entry.servers.keys().filter(|e| other.servers.contains_key(e)).copied().collect()))
    });
    both.collect()
}

/// Returns the real servers that are in both tables but not in the kernel.
pub(crate) fn missing(client: &mut Client, a: &Table, b: &Table) -> Vec<String> {
    common(a, b).iter().flat_map(|required| poll(client, required)).collect()
}

/// Returns a service's missing real servers. The kernel lists them in one datagram under its lock, so this is a
/// snapshot.
fn poll(client: &mut Client, (key, servers): &Required) -> Vec<String> {
    let mut found = Vec::new();
    client.servers(key, |s| found.push(s.endpoint)).expect("servers");
    servers.iter().filter(|s| !found.contains(s)).map(|s| format!("{key}: {s}")).collect()
}

impl Watch {
    /// Polls all services until the [`StopGuard`] is dropped.
    pub(crate) fn run(&self, client: &mut Client) {
        while !self.stopped.load(Ordering::SeqCst) {
            let required = self.required.lock().expect("the lock is not poisoned").clone();
            for one in &required {
                let missed = poll(client, one);
                self.missed.lock().expect("the lock is not poisoned").extend(missed);
            }
            self.rounds.fetch_add(1, Ordering::SeqCst);
            std::thread::yield_now();
        }
    }

    /// Requires the real servers common to `a` and `b` to be present during `work` and for one poll after it.
    pub(crate) fn expect(&self, a: &Table, b: &Table, work: impl FnOnce()) {
        *self.required.lock().expect("the lock is not poisoned") = common(a, b);
        self.poll();
        work();
        self.poll();
        self.required.lock().expect("the lock is not poisoned").clear();
        self.poll();
    }

    /// Waits for one complete polling round.
    fn poll(&self) {
        let before = self.rounds();
        wait(20 * SECONDS, "two polling rounds", || self.rounds() >= before + 2);
    }

    /// Returns the number of completed polling rounds.
    pub(crate) fn rounds(&self) -> usize {
        self.rounds.load(Ordering::SeqCst)
    }

    /// Returns and clears the list of real servers that were found missing.
    pub(crate) fn missed(&self) -> Vec<String> {
        std::mem::take(&mut *self.missed.lock().expect("the lock is not poisoned"))
    }
}

/// Stops the polling thread on drop, so that a failed assertion does not hang the test.
pub(crate) struct StopGuard<'a>(pub(crate) &'a Watch);

impl Drop for StopGuard<'_> {
    fn drop(&mut self) {
        self.0.stopped.store(true, Ordering::SeqCst);
    }
}
