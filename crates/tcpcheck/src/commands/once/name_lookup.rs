//! Resolves host names concurrently, with a timeout.
//!
//! A call to the C library's resolver cannot be cancelled, so lookups run on threads that are abandoned if they hang.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use lvs_core::sys::clock;

/// The maximum number of concurrent lookups. With more names, the overall timeout grows proportionally.
const MAX_THREADS: usize = 256;
/// The stack size of a lookup thread, large enough for NSS modules.
const STACK_BYTES: usize = 512 << 10;

/// Why a host name has no addresses.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum LookupError {
    #[error("name not answered within {0:?}")]
    TimedOut(Duration),
    #[error("{0}")]
    Resolver(String),
}

/// The addresses of a host, or the reason why the lookup failed.
pub(super) type Found = Result<Vec<IpAddr>, LookupError>;
type Names = Arc<Mutex<VecDeque<String>>>;

/// Resolves each host and returns the results in the same order.
pub(super) fn look_up<'a>(hosts: impl Iterator<Item = &'a str>, timeout: Duration) -> Vec<Found> {
    resolve_all(&hosts.collect::<Vec<_>>(), timeout, system)
}

fn system(name: &str) -> io::Result<Vec<IpAddr>> {
    Ok((name, 0).to_socket_addrs()?.map(|a| a.ip()).collect())
}

fn resolve_all(
    hosts: &[&str],
    timeout: Duration,
    resolve: fn(&str) -> io::Result<Vec<IpAddr>>,
) -> Vec<Found> {
    let mut known: HashMap<&str, Found> = HashMap::new();
    let mut names = VecDeque::new();
    for host in hosts {
        let literal = host.parse().map(|addr| vec![addr]);
        if known.insert(host, literal.map_err(|_| LookupError::TimedOut(timeout))).is_none()
            && host.parse::<IpAddr>().is_err()
        {
            names.push_back((*host).to_owned());
        }
    }
    let mut answers = answers(names, timeout, resolve);
    for (host, found) in &mut known {
        if let Some(answer) = answers.remove(*host) {
            *found = answer;
        }
    }
    hosts.iter().map(|host| known[host].clone()).collect()
}

/// Runs the lookups on threads and returns the results that arrive before the timeout.
fn answers(
    names: VecDeque<String>,
    timeout: Duration,
    resolve: fn(&str) -> io::Result<Vec<IpAddr>>,
) -> HashMap<String, Found> {
    let (count, mut all) = (names.len(), HashMap::new());
    let rounds = u32::try_from(count.div_ceil(MAX_THREADS)).unwrap_or(u32::MAX);
    let until = clock::now() + timeout.saturating_mul(rounds);
    let names = Arc::new(Mutex::new(names));
    let (sender, receiver) = channel();
    for _ in 0..count.min(MAX_THREADS) {
        let (names, sender) = (Arc::clone(&names), sender.clone());
        // If a thread cannot be started, the others take its share. Without any, all lookups time out.
        let _ = thread::Builder::new().stack_size(STACK_BYTES).spawn(move || work(&names, &sender, resolve));
    }
    drop(sender);
    while all.len() < count {
        let Ok((name, found)) = receiver.recv_timeout(until.since(clock::now())) else { break };
        all.insert(name, found);
    }
    all
}

fn work(names: &Names, sender: &Sender<(String, Found)>, resolve: fn(&str) -> io::Result<Vec<IpAddr>>) {
    let next = || names.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
    while let Some(name) = next() {
        let found = resolve(&name).map_err(|e| LookupError::Resolver(e.to_string()));
        // The receiver is gone after the timeout.
        if sender.send((name, found)).is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn some(name: &str) -> io::Result<Vec<IpAddr>> {
        match name {
            "dead" => Err(io::Error::other("no such name")),
            name if name.starts_with("silent") => loop {
                thread::park();
            },
            _ => Ok(vec![[10, 0, 0, 9].into()]),
        }
    }

    #[test]
    fn hung_lookups_do_not_delay_others() {
        let silent: Vec<String> = (0..100).map(|n| format!("silent{n}")).collect();
        let mut hosts: Vec<&str> = silent.iter().map(String::as_str).collect();
        hosts.extend(["web", "10.0.0.1", "dead", "fd00::1", "web"]);
        let timeout = Duration::from_millis(500);
        let began = clock::now();
        let found = resolve_all(&hosts, timeout, some);
        assert!(clock::now().since(began) < timeout * 20, "the lookups ran sequentially");
        assert!(found[..100].iter().all(|f| *f == Err(LookupError::TimedOut(timeout))));
        let one = |text: &str| Ok(vec![text.parse().unwrap()]);
        let rest = [
            one("10.0.0.9"),
            one("10.0.0.1"),
            Err(LookupError::Resolver("no such name".to_owned())),
            one("fd00::1"),
            one("10.0.0.9"),
        ];
        assert_eq!(found[100..], rest);
    }

    #[test]
    fn resolves_more_names_than_threads() {
        let names: Vec<String> = (0..3 * MAX_THREADS).map(|n| format!("web{n}")).collect();
        let found =
            resolve_all(&names.iter().map(String::as_str).collect::<Vec<_>>(), Duration::from_secs(5), some);
        assert!(found.iter().all(Result::is_ok));
    }
}
