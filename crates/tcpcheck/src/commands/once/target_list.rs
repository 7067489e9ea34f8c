//! Collects the targets from the command line and standard input, and validates `--bind` and `--dev`.

use std::io::{self, Read};

use anyhow::anyhow;
use lvs_core::sys::file::read_limited;
use lvs_core::sys::socket::tcp::{self, Source};
use lvs_core::text::plain;

use crate::config::target_syntax::Target;

const MAX_LIST_BYTES: usize = 16 << 20;
const MAX_TARGETS: usize = 500_000;

/// Returns an error message that names the option if `--dev` or `--bind` cannot be used on this host.
pub(super) fn source_error(source: &Source) -> Option<String> {
    let device = Source { addr: None, ..source.clone() };
    if let (Some(name), Err(e)) = (&source.device, tcp::check_source(&device)) {
        return Some(format!("--dev {name}: cannot send on this interface: {e}"));
    }
    let (Some(addr), Err(e)) = (source.addr, tcp::check_source(source)) else { return None };
    Some(match e.kind() {
        io::ErrorKind::AddrNotAvailable => format!("--bind {addr}: this host does not have the address"),
        _ => format!("--bind {addr}: {e}"),
    })
}

/// A positional argument.
#[derive(Clone, Debug)]
pub(crate) enum TargetArg {
    /// A single target.
    Single(Box<Target>),
    /// `-`, which stands for a list of targets on standard input.
    StandardInput,
}

/// Parses a positional argument.
pub(super) fn argument(text: &str) -> anyhow::Result<TargetArg> {
    if text == "-" {
        Ok(TargetArg::StandardInput)
    } else {
        Target::parse(text).map(Box::new).map(TargetArg::Single)
    }
}

/// Returns all targets, with `-` replaced by those on standard input.
pub(super) fn all(named: Vec<TargetArg>) -> anyhow::Result<Vec<Target>> {
    let mut all = Vec::with_capacity(named.len());
    for name in named {
        match name {
            TargetArg::Single(target) => all.push(*target),
            TargetArg::StandardInput => all.append(&mut listed(io::stdin().lock())?),
        }
    }
    Ok(all)
}

/// Parses a list with one target per line. An empty list is an error, because exit status 0 would claim that all are up.
fn listed(list: impl Read) -> anyhow::Result<Vec<Target>> {
    let mut all = Vec::new();
    let bytes = read_limited(list, MAX_LIST_BYTES)?;
    for (number, line) in (1..).zip(bytes.split(|byte| *byte == b'\n')) {
        let line = std::str::from_utf8(line).map_err(|e| anyhow!("line {number}: {e}"))?;
        let word = line.trim();
        if !word.is_empty() && !word.starts_with('#') {
            if all.len() == MAX_TARGETS {
                return Err(anyhow!("line {number}: a list has at most {MAX_TARGETS} targets"));
            }
            all.push(
                Target::parse(word).map_err(|why| anyhow!("line {number}: {}", plain(why.to_string())))?,
            );
        }
    }
    if all.is_empty() { Err(anyhow!("no target found; list one per line")) } else { Ok(all) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unusable_source_error_names_the_option() {
        let device = Source { device: Some("nope".to_owned()), ..Source::default() };
        let why = source_error(&device).unwrap();
        assert!(why.starts_with("--dev nope: cannot send on this interface: No such device"), "{why}");
        let foreign =
            Source { addr: Some(std::net::Ipv4Addr::new(192, 0, 2, 1).into()), ..Source::default() };
        assert_eq!(source_error(&foreign).unwrap(), "--bind 192.0.2.1: this host does not have the address");
        assert_eq!(source_error(&Source::default()), None);
    }

    #[test]
    fn list_rejects_bad_lines_and_empty_input() {
        let good = listed("# web\n10.0.0.1:80\n\n web2:443 \n".as_bytes());
        let names: Vec<_> = good.unwrap().into_iter().map(|target| target.text).collect();
        assert_eq!(names, ["10.0.0.1:80", "web2:443"]);
        let bad = listed("10.0.0.1:80\n\n10.0.0.2\n".as_bytes()).unwrap_err().to_string();
        assert!(bad.starts_with("line 3: '10.0.0.2' is not HOST:PORT"), "{bad}");
        assert!(listed("# none\n".as_bytes()).unwrap_err().to_string().starts_with("no target"));
    }
}
