//! Validates a configuration against this host's interfaces, addresses, programs and firewall.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::IpAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use nix::sys::socket::SockaddrStorage;

use super::disk::{Disk, ReadError, read_up_to};
use super::hmac_key_files;
use super::host_id::env;
use super::load_file::{INCLUDE, mentions};
use crate::compatibility::Compatibility;
use crate::conf::model::Command;
use crate::conf::schema::Tool;
use crate::conf::{self, Config, Diag, Env, Host, Loader, MAX_FILE_BYTES, RegexValidator};
use crate::runtime::config::table_facts::{RecordingLoader, host};
use crate::runtime::firewall;
use crate::runtime::scripts::accounts::Accounts;
use crate::runtime::scripts::job::ScriptPolicy;
use crate::runtime::scripts::script_warnings;
use crate::sys::resolver::Lookups;
use crate::sys::sysctl::{self, Key};
use crate::table_file::as_config;
use crate::table_findings::{Located, warnings};

/// The prefixes of the keywords that name a program.
const PROGRAM_KEYWORDS: [&str; 4] = ["misc_path", "notify", "quorum_", "script"];

/// Loads a file, and validates it against this host's interfaces, programs and firewall.
///
/// # Errors
/// As [`load`](super::load).
pub fn load_and_validate(
    compatibility: Compatibility,
    path: &str,
    regex: Option<RegexValidator>,
) -> Result<(Config, Vec<Diag>), String> {
    let text = read_up_to(MAX_FILE_BYTES, Path::new(path))?;
    Ok(validate(compatibility, path, &text, &mut Disk::default(), regex))
}

/// Like [`load_and_validate`], and adds warnings about the IPVS table that the configuration describes.
pub(super) fn validate_with_table(
    compatibility: Compatibility,
    path: &str,
    regex: Option<RegexValidator>,
) -> Result<(Config, Vec<Diag>), ReadError> {
    let text = read_up_to(MAX_FILE_BYTES, Path::new(path))?;
    let mut loader = RecordingLoader::default();
    let (config, findings) = validate(compatibility, path, &text, &mut loader, regex);
    loader.texts.insert(path.to_owned(), text);
    let located = Located::of_config(&config, findings, loader.texts);
    let all = warnings(&located, &host(&located));
    Ok((config, all))
}

/// Parses `text` and validates it against this host. Included files are read through `loader`.
pub fn validate_text(
    compatibility: Compatibility,
    name: &str,
    text: &[u8],
    loader: &mut dyn Loader,
) -> (Config, Vec<Diag>) {
    validate(compatibility, name, text, loader, None)
}

fn validate(
    compatibility: Compatibility,
    name: &str,
    text: &[u8],
    loader: &mut dyn Loader,
    regex: Option<RegexValidator>,
) -> (Config, Vec<Diag>) {
    if let Some(parsed) = as_config::parse(compatibility, name, text, &Lookups::default()) {
        return parsed.into();
    }
    let mut disk = Disk::default();
    // A first pass finds the files, programs and instances to examine. It is skipped if there can be none.
    let mut refused = BTreeMap::new();
    let interfaces = interfaces();
    let mut dropped_vrrp = Vec::new();
    if mentions(text, &[INCLUDE, "vrrp_instance"]) || mentions(text, &PROGRAM_KEYWORDS) {
        let (config, _) = conf::parse(name, text, &mut disk, &Env { compatibility, ..env() });
        refused = rejected_programs(&config, compatibility);
        dropped_vrrp = firewall::dropped_advertisements(&config, &interfaces);
    }
    let files = disk.found.into_iter().chain([name.to_owned()]);
    let exposed = files.filter(|f| exposed(f)).collect();
    let backup_only = sysctl::read(&Key::path("net/ipv4/vs/backup_only"));
    let backup_only = matches!(backup_only, Ok(Some(value)) if value != 0);
    let host = Host { interfaces, exposed, refused, addresses: addresses(), backup_only, dropped_vrrp };
    let env = Env {
        host: Some(host),
        regex,
        compatibility,
        read_key_file: Some(hmac_key_files::read_key_file),
        ..env()
    };
    let (config, mut findings) = conf::parse(name, text, loader, &env);
    let source =
        |file: &str| if file == name { text.to_vec() } else { loader.read(file).unwrap_or_default() };
    findings.extend(script_warnings::findings(&config, compatibility, source));
    (config, findings)
}

/// Returns the check, tracking and notify programs that would be rejected, each with the reason.
fn rejected_programs(config: &Config, compatibility: Compatibility) -> BTreeMap<String, String> {
    let scripts = ScriptPolicy::new(&config.global).with_compatibility(compatibility);
    let checks = [Tool::Vrrpd, Tool::Tcpcheck].map(|daemon| script_warnings::checks(config, daemon));
    let all = config.notifiers().chain(checks.concat());
    // Many real servers may share a program, so it is examined once for each user that runs it.
    let each: BTreeMap<String, &Command> = all.map(|c| (c.program_and_user(), c)).collect();
    let mut accounts = Accounts::default();
    each.into_iter()
        .filter_map(|(program, c)| Some((program, scripts.prepare(c, &mut accounts).err()?.to_string())))
        .collect()
}

/// Returns the IP addresses of this host.
pub fn addresses() -> BTreeSet<IpAddr> {
    let Ok(list) = nix::ifaddrs::getifaddrs() else { return BTreeSet::new() };
    let addresses = list.filter_map(|of| of.address);
    let v4 = |a: &SockaddrStorage| a.as_sockaddr_in().map(|a| a.ip().into());
    addresses.filter_map(|a| v4(&a).or_else(|| a.as_sockaddr_in6().map(|a| a.ip().into()))).collect()
}

fn interfaces() -> BTreeSet<String> {
    let Ok(list) = nix::net::if_::if_nameindex() else { return BTreeSet::new() };
    list.iter().map(|i| i.name().to_string_lossy().into_owned()).collect()
}

/// Returns true if the file is world-readable.
fn exposed(path: &str) -> bool {
    fs::metadata(path).is_ok_and(|m| m.permissions().mode() & 0o004 != 0)
}
