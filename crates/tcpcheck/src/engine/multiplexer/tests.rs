//! Helpers for the engine's tests, which use real sockets on 127.0.0.0/8.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, TcpListener};

use lvs_core::addr::Endpoint;
use lvs_core::sys::socket::tcp::{Dial, Source};

use super::*;
use crate::checks::outcome::RequestedWeight;

mod http;
mod misc;
mod tcp;
mod tls;

/// Runs the engine until `count` attempts have finished. Panics after ten seconds.
fn until(engine: &mut Engine, count: usize) -> BTreeMap<u32, Outcome> {
    let (mut done, mut foreign) = (Vec::new(), Vec::new());
    let end = clock::now() + Duration::from_secs(10);
    while done.len() < count {
        engine.run_once(Some(end), &mut done, &mut foreign).unwrap();
        assert!(clock::now() < end, "only {} of {count} attempts finished", done.len());
    }
    done.into_iter().map(|f| (f.check, f.outcome)).collect()
}

/// Runs one attempt of the check block `check` and returns its outcome.
fn run_check(check: &str) -> Outcome {
    until(&mut engine_with(check), 1).remove(&0).unwrap()
}

/// Returns an engine whose check 0 is the block `check`, and is due now.
fn engine_with(check: &str) -> Engine {
    let text = format!(
        "virtual_server 10.0.0.1 80 {{\nprotocol TCP\ndelay_loop 5\nreal_server 127.0.0.1 80 {{\n{check}\n}}\n}}\n"
    );
    let env = lvs_core::conf::Env::default();
    let (mut config, findings) =
        lvs_core::conf::parse("test", text.as_bytes(), &mut lvs_core::conf::NoFiles, &env);
    let (programs, _) = Programs::prepare(&mut config, Default::default());
    let mut wanted =
        crate::config::build_checks::configured_checks(&config, &crate::config::options::Options::default());
    assert_eq!(wanted.len(), 1, "{findings:?} {:?}", crate::config::build_checks::unsupported(&config));
    let key = wanted.remove(0).key;
    let mut engine = Engine::new(1).unwrap();
    engine.set_programs(Arc::new(programs));
    engine.set_task(0, key.task, key.schedule.timeout);
    engine.schedule(0, clock::now());
    engine
}
