//! Resolves many addresses or ports to names in parallel, with one deadline for all.
//!
//! The C library's lookups block, and an unreachable name server costs seconds for each, so several threads share them.

use std::collections::HashMap;
use std::hash::Hash;
use std::io;
use std::net::IpAddr;
use std::sync::mpsc::{self, Receiver};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use lvs_core::ipvs::table::Protocol;
use lvs_core::sys::clock;
use lvs_core::sys::resolver::{host_name, service_name};
use lvs_core::time::Time;

const MAX_THREADS: usize = 32;

/// Lookup results by key. `None` means that the key has no name. Keys that timed out are absent.
pub(super) type NamesByKey<K> = HashMap<K, Option<String>>;

/// A value that can be resolved to a name: an address, or a port with its protocol.
pub(super) trait Key: Copy + Eq + Hash + Send + 'static {
    /// Looks up the name. This can block until the resolver times out.
    fn name(self) -> Option<String>;
}

impl Key for IpAddr {
    fn name(self) -> Option<String> {
        host_name(self)
    }
}

impl Key for (u16, Protocol) {
    fn name(self) -> Option<String> {
        service_name(self.0, self.1)
    }
}

/// Resolves all keys. Without a `deadline`, this waits for every lookup to finish.
///
/// # Errors
/// No thread can be started.
pub(super) fn names<K: Key>(keys: &[K], deadline: Option<Time>) -> io::Result<NamesByKey<K>> {
    let answers = start_lookups(keys)?;
    let next = || match deadline {
        None => answers.recv().ok(),
        Some(deadline) => answers.recv_timeout(remaining(deadline)?).ok(),
    };
    Ok(std::iter::from_fn(next).collect())
}

/// Returns the time left until `deadline`, or `None` if it has passed.
fn remaining(deadline: Time) -> Option<Duration> {
    let now = clock::now();
    (now < deadline).then(|| deadline.since(now))
}

/// Starts the lookup threads. Once the receiver is dropped, each thread exits after its current lookup.
fn start_lookups<K: Key>(keys: &[K]) -> io::Result<Receiver<(K, Option<String>)>> {
    let (sender, answers) = mpsc::channel();
    let keys = keys.to_vec();
    let threads = keys.len().min(MAX_THREADS);
    let pending = Arc::new(Mutex::new(keys.into_iter()));
    for started in 0..threads {
        let (pending, sender) = (Arc::clone(&pending), sender.clone());
        let next = move || pending.lock().ok()?.next();
        let work = move || while next().is_some_and(|key| sender.send((key, key.name())).is_ok()) {};
        match thread::Builder::new().name("names".to_owned()).spawn(work) {
            Err(e) if started == 0 => return Err(e),
            // The threads that did start handle all keys.
            Err(_) => break,
            Ok(_) => {}
        }
    }
    Ok(answers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_key_gets_its_own_answer() {
        let ports = [(1, Protocol::Sctp), (80, Protocol::Tcp), (2, Protocol::Sctp), (53, Protocol::Udp)];
        let found = names(&ports, None).unwrap();
        let name = |port| found[&port].as_deref();
        assert_eq!(ports.map(name), [None, Some("http"), None, Some("domain")]);
        let local = IpAddr::from([127, 0, 0, 1]);
        assert_eq!(names(&[local], None).unwrap()[&local].as_deref(), Some("localhost"));
        assert_eq!(names(&[] as &[IpAddr], None).unwrap(), NamesByKey::new());
    }

    /// A key whose lookup hangs if it is a multiple of 5.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    struct Slow(u32);

    impl Key for Slow {
        fn name(self) -> Option<String> {
            loop {
                if self.0 % 5 != 0 {
                    return Some(self.0.to_string());
                }
                thread::park();
            }
        }
    }

    #[test]
    fn hanging_lookups_do_not_block_others() {
        let keys: Vec<Slow> = (0..100).map(Slow).collect();
        let answers = start_lookups(&keys).unwrap();
        let mut found: Vec<u32> = answers.iter().take(80).map(|(key, _)| key.0).collect();
        found.sort_unstable();
        assert_eq!(found, (0..100).filter(|n| n % 5 != 0).collect::<Vec<_>>());
    }

    #[test]
    fn deadline_is_respected() {
        let start = clock::now();
        let found = names(&[Slow(0)], Some(start + Duration::from_millis(20))).unwrap();
        assert_eq!(found, NamesByKey::new());
        assert_eq!(names(&[Slow(1)], Some(start)).unwrap(), NamesByKey::new(), "the deadline had passed");
    }
}
