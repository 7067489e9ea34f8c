//! Writes libFuzzer's dictionary and seeds to `words.dict` and `seeds/TARGET` in the given directory.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use fuzzed::seeds;

// The instrumented code needs libFuzzer to link. This dummy target never runs.
libfuzzer_sys::fuzz_target!(|_data: &[u8]| {});

fn main() -> io::Result<()> {
    let Some(to) = std::env::args_os().nth(1).map(PathBuf::from) else {
        return Err(io::Error::other("usage: prepare DIRECTORY"));
    };
    fs::create_dir_all(&to)?;
    let words = seeds::dictionary()
        .iter()
        .map(|w| format!("\"{}\"\n", w.replace('"', "\\\"").replace('\n', "\\x0a")))
        .collect::<String>();
    fs::write(to.join("words.dict"), words)?;
    seed(&to, "auth_hmac", &fuzzed::auth_hmac_seeds())?;
    seed(&to, "drain_message", &fuzzed::drain_message_seeds())?;
    seed(&to, "netlink", &seeds::netlink_messages())?;
    seed(&to, "replay", &seeds::recordings())?;
    seed(&to, "vrrp_packet", &seeds::advertisements())
}

fn seed(to: &Path, target: &str, all: &[Vec<u8>]) -> io::Result<()> {
    let directory = to.join("seeds").join(target);
    fs::create_dir_all(&directory)?;
    all.iter().enumerate().try_for_each(|(i, bytes)| fs::write(directory.join(i.to_string()), bytes))
}
