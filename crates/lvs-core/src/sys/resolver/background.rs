//! Looks up host names on threads, because a call to the C library's resolver has no time limit and cannot be cancelled.
//!
//! The results belong to the process. A lookup that one load has given up on is therefore neither repeated nor awaited again
//! by the next one.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::lookup;
use crate::sys::clock;
use crate::sys::process::thread;
use crate::time::Time;

/// The threads of one batch. dnsmasq forwards at most 150 questions at once.
const MAX_THREADS: usize = 128;
const STACK_BYTES: usize = 256 << 10;

/// The latest lookup of a name.
enum Status {
    /// It began at this time, after one that found these addresses.
    Pending(Time, Vec<Ipv4Addr>),
    /// It has found these addresses, or none.
    Done(Vec<Ipv4Addr>),
}

/// The addresses of a name.
#[derive(Default)]
pub(super) struct Found {
    /// The result of the latest lookup. It is empty if that has failed, or has no result yet.
    pub latest: Vec<Ipv4Addr>,
    /// The result before it, while there is no new one. It may have come too late for the load that asked.
    pub earlier: Vec<Ipv4Addr>,
}

static STATUSES: Mutex<BTreeMap<String, Status>> = Mutex::new(BTreeMap::new());
static HAS_RESULT: Condvar = Condvar::new();

fn statuses() -> MutexGuard<'static, BTreeMap<String, Status>> {
    STATUSES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Begins a lookup of each name that has never had one, or whose latest result `is_outdated`.
pub(super) fn start<'a>(names: impl Iterator<Item = &'a str>, is_outdated: impl Fn(&[Ipv4Addr]) -> bool) {
    let (now, mut queue) = (clock::now(), Vec::new());
    let mut statuses = statuses();
    for name in names {
        let earlier = match statuses.get(name) {
            None => Vec::new(),
            Some(Status::Done(found)) if is_outdated(found) => found.clone(),
            Some(_) => continue,
        };
        statuses.insert(name.to_owned(), Status::Pending(now, earlier));
        queue.push(name.to_owned());
    }
    drop(statuses);

    let threads = queue.len().min(MAX_THREADS);
    let queue = Arc::new(Mutex::new(queue.into_iter()));
    let work = move || {
        while let Some(name) = queue.lock().ok().and_then(|mut queue| queue.next()) {
            finish(name);
        }
    };
    let started = (0..threads).take_while(|_| thread::start("lookup", STACK_BYTES, work.clone()).is_ok());
    if started.count() == 0 {
        work();
    }
}

fn finish(name: String) {
    let addresses = lookup::addresses(&name);
    statuses().insert(name, Status::Done(addresses));
    HAS_RESULT.notify_all();
}

/// Waits until the latest lookup of a name has a result, or has run for `timeout`.
pub(super) fn wait(name: &str, timeout: Option<Duration>) -> Found {
    let mut statuses = statuses();
    loop {
        let (began, earlier) = match statuses.get(name) {
            Some(Status::Pending(began, earlier)) => (*began, earlier.clone()),
            Some(Status::Done(addresses)) => return Found { latest: addresses.clone(), ..Found::default() },
            None => return Found::default(),
        };
        statuses = match timeout.map(|timeout| timeout.saturating_sub(clock::now().since(began))) {
            None => HAS_RESULT.wait(statuses).unwrap_or_else(PoisonError::into_inner),
            Some(Duration::ZERO) => return Found { earlier, ..Found::default() },
            Some(rest) => HAS_RESULT.wait_timeout(statuses, rest).unwrap_or_else(PoisonError::into_inner).0,
        };
    }
}
