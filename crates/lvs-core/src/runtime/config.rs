//! Loads keepalived.conf from disk and validates it against this host.

mod hmac_key_files;
mod include_glob;
pub mod table_facts;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs;
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use nix::sys::socket::SockaddrStorage;

use self::include_glob::Glob;
#[doc(hidden)]
pub use crate::compat::in_runtime_config::*;
use crate::conf::findings::report::{self, Format, Report};
use crate::conf::model::{CheckKind, Command};
use crate::conf::schema::Tool;
use crate::conf::{self, Config, Diag, Env, Host, IncludeError, Loader, MAX_FILE_BYTES, RegexValidator};
use crate::runtime::config::table_facts::{RecordingLoader, host};
use crate::runtime::firewall;
use crate::runtime::scripts::accounts::Accounts;
use crate::runtime::scripts::job::ScriptPolicy;
use crate::runtime::scripts::script_warnings;
use crate::sys::clock;
use crate::sys::file;
use crate::sys::netns;
use crate::sys::process::memory_budget;
use crate::sys::sysctl::{self, Key};
use crate::table_findings::{Located, warnings};
use crate::text::lossy;

pub use hmac_key_files::load_with_keys;

/// The prefix of all include keywords.
const INCLUDE: &str = "include";
/// The prefixes of the keywords that name a program.
const PROGRAMS: [&str; 4] = ["misc_path", "notify", "quorum_", "script"];

/// Loads a configuration with its includes. An unreadable include is reported as a finding.
///
/// # Errors
/// Fails when the file itself cannot be read; the reason is a clause such as `no such file`.
pub fn load(path: &str) -> Result<(Config, Vec<Diag>), String> {
    load_with_regex(path, None)
}

/// Like [`load`], and validates each `regex` value with the given function.
///
/// # Errors
/// As [`load`].
pub fn load_with_regex(path: &str, regex: Option<RegexValidator>) -> Result<(Config, Vec<Diag>), String> {
    let text = read_up_to(MAX_FILE_BYTES, Path::new(path))?;
    Ok(conf::parse(path, &text, &mut Disk::default(), &Env { regex, ..env() }))
}

#[doc(hidden)]
#[deprecated(note = "use `load_by`")]
pub fn load_folded(path: &str, regex: Option<RegexValidator>) -> Result<(Config, Vec<Diag>), String> {
    load_with_regex(path, regex)
}

/// Enters the network namespace that the configuration names in `net_namespace`, if any.
///
/// # Errors
/// Returns a message with a hint. The process stays in its current namespace.
pub fn enter_namespace(path: &str) -> Result<(), String> {
    // The caller reports an unreadable file when it loads the configuration.
    let Ok(text) = read_up_to(MAX_FILE_BYTES, Path::new(path)) else { return Ok(()) };
    if !mentions(&text, &["net_namespace", INCLUDE]) {
        return Ok(());
    }
    load(path).map_or(Ok(()), |(config, _)| enter_namespace_of(&config))
}

/// Like [`enter_namespace`], for a configuration that is already loaded.
///
/// # Errors
/// See [`enter_namespace`].
pub fn enter_namespace_of(config: &Config) -> Result<(), String> {
    let Some(name) = config.global.net_namespace.as_deref() else { return Ok(()) };
    netns::enter(name).map_err(|e| {
        let help =
            format!("write NetworkNamespacePath=/run/netns/{name} into the unit, or use 'ip netns exec'");
        format!("net_namespace {name}: {e}: staying in the current namespace; {help}")
    })
}

fn mentions(text: &[u8], words: &[&str]) -> bool {
    let text = lossy(text);
    words.iter().any(|word| text.contains(word))
}

/// Like [`load_with_regex`], and also validates the configuration against this host's interfaces, programs and firewall.
///
/// # Errors
/// As [`load`].
pub fn load_and_validate(path: &str, regex: Option<RegexValidator>) -> Result<(Config, Vec<Diag>), String> {
    let text = read_up_to(MAX_FILE_BYTES, Path::new(path))?;
    Ok(validate(path, &text, &mut Disk::default(), regex))
}

/// Like [`load_and_validate`], and adds warnings about the IPVS table that the configuration describes.
fn validate_with_table(path: &str, regex: Option<RegexValidator>) -> Result<(Config, Vec<Diag>), ReadError> {
    let text = read_up_to(MAX_FILE_BYTES, Path::new(path))?;
    let mut loader = RecordingLoader::default();
    let (config, findings) = validate(path, &text, &mut loader, regex);
    loader.texts.insert(path.to_owned(), text);
    let located = Located::of_config(&config, findings, loader.texts);
    let all = warnings(&located, &host(&located));
    Ok((config, all))
}

/// Parses `text` and validates it against this host. Included files are read through `loader`.
pub fn validate_text(name: &str, text: &[u8], loader: &mut dyn Loader) -> (Config, Vec<Diag>) {
    validate(name, text, loader, None)
}

fn validate(
    name: &str,
    text: &[u8],
    loader: &mut dyn Loader,
    regex: Option<RegexValidator>,
) -> (Config, Vec<Diag>) {
    let mut disk = Disk::default();
    // A first pass finds the files, programs and instances to examine. It is skipped if there can be none.
    let mut refused = BTreeMap::new();
    let interfaces = interfaces();
    let mut dropped_vrrp = Vec::new();
    if mentions(text, &[INCLUDE, "vrrp_instance"]) || mentions(text, &PROGRAMS) {
        let (config, _) = conf::parse(name, text, &mut disk, &env());
        refused = rejected_programs(&config);
        dropped_vrrp = firewall::dropped_advertisements(&config, &interfaces);
    }
    let files = disk.found.into_iter().chain([name.to_owned()]);
    let exposed = files.filter(|f| exposed(f)).collect();
    let backup_only = sysctl::read(&Key::path("net/ipv4/vs/backup_only"));
    let backup_only = matches!(backup_only, Ok(Some(value)) if value != 0);
    let host = Host { interfaces, exposed, refused, addresses: addresses(), backup_only, dropped_vrrp };
    let (config, mut findings) = conf::parse_with(
        Some(hmac_key_files::read_key_file),
        name,
        text,
        loader,
        &Env { host: Some(host), regex, ..env() },
    )
    .into();
    let source =
        |file: &str| if file == name { text.to_vec() } else { loader.read(file).unwrap_or_default() };
    findings.extend(script_warnings::findings(&config, source));
    (config, findings)
}

/// Loads and validates a configuration, and returns the report of the `check` subcommand.
pub fn check(path: &str, format: Format, strict: bool) -> Report {
    report::run(path, load_and_validate(path, None), format, strict)
}

/// Runs [`check`], prints the report and returns the exit status. A closed standard output is not an error.
pub fn run_check(path: &str, format: Format, strict: bool) -> u8 {
    run_check_with_regex(path, format, strict, None)
}

/// Like [`run_check`], and validates each `regex` value with the given function.
pub fn run_check_with_regex(path: &str, format: Format, strict: bool, regex: Option<RegexValidator>) -> u8 {
    run_check_for(None, path, format, strict, regex)
}

/// Like [`run_check_with_regex`], for the command that will apply the configuration; see [`report::run_for`].
pub fn run_check_for(
    tool: Option<Tool>,
    path: &str,
    format: Format,
    strict: bool,
    regex: Option<RegexValidator>,
) -> u8 {
    run_check_accepting(tool, path, format, strict.then_some(&[]), regex)
}

/// Like [`run_check_for`]. With `strict`, warnings fail the check unless their code is in the list.
pub(crate) fn run_check_accepting(
    tool: Option<Tool>,
    path: &str,
    format: Format,
    strict: Option<&[String]>,
    regex: Option<RegexValidator>,
) -> u8 {
    // A check for all commands also covers the IPVS table.
    let read = if tool == Some(report::ALL) {
        validate_with_table(path, regex).map_err(String::from)
    } else {
        load_and_validate(path, regex)
    };
    let findings = read.as_ref().map_or(&[][..], |(_, findings)| findings);
    let strict = strict.is_some_and(|accepted| report::has_unaccepted_warning(findings, accepted));
    let report = report::run_for(tool, path, read, format, strict);
    let _ = crate::sys::output::print_findings(&report.text); // The exit status carries the result.
    report.status
}

/// Returns the check, tracking and notify programs that would be rejected, each with the reason.
fn rejected_programs(config: &Config) -> BTreeMap<String, String> {
    let scripts = ScriptPolicy::new(&config.global);
    let checks = config.virtual_servers.iter().flat_map(|vs| &vs.real_servers).flat_map(|rs| &rs.checks);
    let checks = checks.filter_map(|check| match &check.kind {
        CheckKind::Misc(misc) => Some(&misc.command),
        _ => None,
    });
    let tracked = config.tracked_scripts().map(|s| &s.command);
    let all = config.notifiers().chain(checks).chain(tracked);
    // Many real servers may share a program, so it is examined once for each user that runs it.
    let each: BTreeMap<String, &Command> = all.map(|c| (c.program_and_user(), c)).collect();
    let mut accounts = Accounts::default();
    each.into_iter()
        .filter_map(|(program, c)| {
            Some((program, scripts.prepare_with_accounts(c, &mut accounts).err()?.to_string()))
        })
        .collect()
}

/// The default configuration file.
pub const DEFAULT_PATH: &str = "/etc/keepalived/keepalived.conf";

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

/// The value of `--config-id`, if it was given.
static ID: OnceLock<String> = OnceLock::new();

/// Sets the configuration ID (`--config-id`) for all later loads. Only the first ID takes effect. `None` keeps the
/// default, which is derived from the host name.
pub fn set_config_id(id: Option<String>) {
    if let Some(id) = id {
        let _ = ID.set(id);
    }
}

/// Returns the host name, or an empty string if it cannot be read.
pub fn host_name() -> String {
    fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned()
}

/// Returns the parser's environment: the configuration ID (by default the host name up to its first dot) and a random
/// seed.
pub fn env() -> Env {
    let host = host_name();
    let name = host.split('.').next().unwrap_or_default();
    let id = ID.get().cloned().unwrap_or_else(|| name.to_owned());
    Env {
        id,
        host: None,
        regex: None,
        seed: clock::now().as_nanos() ^ u64::from(std::process::id()).rotate_left(40),
    }
}

/// A [`Loader`] that reads included files from disk.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// The files that include patterns have matched.
    found: Vec<String>,
    glob: Glob,
}

impl Loader for Disk {
    fn find(&mut self, from: &str, pattern: &str) -> Result<Vec<String>, String> {
        self.try_find(from, pattern).map_err(|e| e.to_string())
    }

    fn read(&mut self, path: &str) -> Result<Vec<u8>, String> {
        Ok(read_up_to(MAX_FILE_BYTES, Path::new(path))?)
    }

    fn try_find(&mut self, from: &str, pattern: &str) -> Result<Vec<String>, IncludeError> {
        let dir = Path::new(from).parent().unwrap_or(Path::new(""));
        let found: Vec<_> = self.glob.expand(dir, pattern)?.into_iter().map(path_to_string).collect();
        self.found.extend(found.iter().cloned());
        Ok(found)
    }

    fn try_read(&mut self, path: &str) -> Result<Vec<u8>, IncludeError> {
        read_text(MAX_FILE_BYTES, Path::new(path)).map_err(|e| match e.kind() {
            io::ErrorKind::NotFound => IncludeError::Missing(reason(&e)),
            io::ErrorKind::FileTooLarge | io::ErrorKind::OutOfMemory => IncludeError::TooLarge(reason(&e)),
            _ => IncludeError::Unreadable(reason(&e)),
        })
    }

    fn variables(&self) -> HashMap<String, String> {
        std::env::vars_os()
            .filter_map(|(k, v)| Some((k.into_string().ok()?, v.into_string().ok()?)))
            .collect()
    }

    fn folder(&self, path: &str) -> String {
        let path = std::path::absolute(path).unwrap_or_default();
        path.parent().map_or_else(|| "/".to_owned(), |dir| dir.display().to_string())
    }
}

fn path_to_string(path: PathBuf) -> String {
    path.into_os_string().into_string().unwrap_or_else(|p| p.to_string_lossy().into_owned())
}

/// Reads a text file and converts it to UTF-8; see [`conf::decode`].
///
/// # Errors
/// The file cannot be read or exceeds the size limit for configurations.
pub fn text(path: &Path) -> io::Result<String> {
    Ok(conf::decode(&file::read_input(path, MAX_FILE_BYTES)?))
}

/// Reads an input file of up to 256 MiB and converts it to UTF-8; see [`conf::decode`]. The limit is higher than for
/// keepalived.conf, because tables in other formats can be larger.
///
/// # Errors
/// The file is unreadable or too large. The error is a clause such as `no such file`.
pub fn read(path: &Path) -> Result<Vec<u8>, String> {
    Ok(read_up_to(256 << 20, path)?)
}

/// The reason why a configuration file cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{}", reason(.0))]
struct ReadError(io::Error);

/// The public functions return the error as text.
impl From<ReadError> for String {
    fn from(error: ReadError) -> Self {
        error.to_string()
    }
}

fn read_up_to(max_bytes: usize, path: &Path) -> Result<Vec<u8>, ReadError> {
    read_text(max_bytes, path).map_err(ReadError)
}

fn read_text(max_bytes: usize, path: &Path) -> io::Result<Vec<u8>> {
    let bytes = file::read_input(path, max_bytes)?;
    memory_budget::charge(&bytes)?;
    Ok(match conf::decoded(&bytes) {
        Cow::Borrowed(text) if text.len() == bytes.len() => bytes,
        text => text.into_owned().into_bytes(),
    })
}

/// Describes an error, without the errno for the common cases.
fn reason(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::NotFound => "no such file".to_owned(),
        io::ErrorKind::PermissionDenied => "permission denied".to_owned(),
        io::ErrorKind::IsADirectory => "it is a directory".to_owned(),
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests;
