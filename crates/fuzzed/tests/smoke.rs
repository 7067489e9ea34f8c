//! Runs every fuzz target briefly without libFuzzer, using deterministic mutations of the seeds.

#![allow(clippy::unwrap_used, clippy::expect_used)]

#[allow(dead_code, unreachable_pub)] // shared with other tests
#[path = "../../lab/src/rng.rs"]
mod rng;

use std::panic::catch_unwind;
use std::path::Path;

use fuzzed::seeds;
use rng::Rng;

const MAX_INPUT_BYTES: usize = 2048;

/// Returns a random seed with one to eight mutations.
fn mutant(rng: &mut Rng, seeds: &[Vec<u8>], words: &[String]) -> Vec<u8> {
    let mut out = rng.choose(seeds).clone();
    for _ in 0..=rng.below(8) {
        let (a, b) = (rng.below(out.len() + 1), rng.below(out.len() + 1));
        let (from, to) = (a.min(b), a.max(b).min(a.min(b) + 64));
        match rng.below(6) {
            0 if !out.is_empty() => {
                let at = rng.below(out.len());
                out[at] ^= 1 << rng.below(8);
            }
            1 => drop(out.drain(from..to)),
            2 => drop(out.splice(a..a, out[from..to].to_vec())),
            3 => drop(out.splice(a..a, format!(" {} ", rng.choose(words)).into_bytes())),
            4 => drop(out.splice(from..to, vec![rng.below(256) as u8])),
            _ => {
                let other = rng.choose(seeds);
                let piece = rng.below(other.len() + 1);
                drop(out.splice(a..a, other[piece..].iter().take(256).copied()));
            }
        }
    }
    out.truncate(MAX_INPUT_BYTES);
    out
}

/// Runs a target on its seeds and `rounds` mutants. A failure prints the input for use with `scripts/fuzz TARGET FILE`.
fn run(name: &str, target: fn(&[u8]), mut seeds: Vec<Vec<u8>>, rounds: usize) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fuzz/seeds").join(name);
    seeds.extend(files(&directory));
    assert!(!seeds.is_empty(), "{name} has no seeds");
    let words: Vec<String> = seeds::dictionary().into_iter().collect();
    let mut rng = Rng::new(1);
    let mutants: Vec<_> = (0..rounds).map(|_| mutant(&mut rng, &seeds, &words)).collect();
    for (i, bytes) in seeds.iter().chain(&mutants).enumerate() {
        let result = catch_unwind(|| target(bytes));
        assert!(result.is_ok(), "{name}: input {i} violates an invariant: b\"{}\"", bytes.escape_ascii());
    }
}

fn files(directory: &Path) -> Vec<Vec<u8>> {
    let Ok(entries) = std::fs::read_dir(directory) else { return Vec::new() };
    let mut paths: Vec<_> = entries.map(|e| e.unwrap().path()).filter(|p| p.is_file()).collect();
    paths.sort();
    paths.iter().map(|p| std::fs::read(p).unwrap()).collect()
}

/// Returns the example configurations.
fn configurations() -> Vec<Vec<u8>> {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples");
    let all = [files(&examples), files(&examples.join("broken"))].concat();
    all.into_iter().map(|text| text.into_iter().take(MAX_INPUT_BYTES).collect()).collect()
}

#[test]
fn conf() {
    run("conf", fuzzed::conf, configurations(), 300);
}

#[test]
fn conf_growth() {
    run("conf_growth", fuzzed::conf_growth, configurations().into_iter().take(3).collect(), 2);
}

#[test]
fn vrrp_packet() {
    run("vrrp_packet", fuzzed::vrrp_packet, seeds::advertisements(), 5_000);
}

#[test]
fn auth_hmac() {
    run("auth_hmac", fuzzed::auth_hmac, fuzzed::auth_hmac_seeds(), 2_000);
}

#[test]
fn drain_message() {
    run("drain_message", fuzzed::drain_message, fuzzed::drain_message_seeds(), 5_000);
}

#[test]
fn replay() {
    run("replay", fuzzed::replay, seeds::recordings(), 2_000);
}

#[test]
fn netlink() {
    run("netlink", fuzzed::netlink, seeds::netlink_messages(), 10_000);
}

#[test]
fn ip_vs_conn() {
    run("ip_vs_conn", fuzzed::ip_vs_conn, Vec::new(), 5_000);
}

#[test]
fn http() {
    run("http", fuzzed::http, Vec::new(), 5_000);
}

#[test]
fn check_responses() {
    run("check_responses", fuzzed::check_responses, Vec::new(), 5_000);
}

#[test]
fn control_input() {
    run("control_input", fuzzed::control_input, Vec::new(), 5_000);
}

#[test]
fn rule_lines() {
    run("rule_lines", fuzzed::rule_lines, Vec::new(), 5_000);
}
