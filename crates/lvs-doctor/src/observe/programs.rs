//! Finds out what runs on this host and what should: processes, proxies, the IPVS module and the tracked scripts.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use lvs_core::conf::Config;
use lvs_core::sys::file;

/// Programs that usually serve a floating IP. Each has a systemd unit of the same name.
pub(crate) const PROXIES: [&str; 10] =
    ["haproxy", "nginx", "httpd", "apache2", "envoy", "traefik", "caddy", "squid", "proxysql", "pgbouncer"];
const MAX_SCRIPT_BYTES: usize = 64 * 1024;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Process {
    pub pid: u32,
    pub name: String,
    /// True if a signal has stopped the process.
    pub is_stopped: bool,
}

pub(crate) fn processes() -> Vec<Process> {
    let entries = fs::read_dir("/proc/").into_iter().flatten().flatten();
    let process = |pid: u32| {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let (name, rest) = stat.split_once('(')?.1.rsplit_once(") ")?;
        Some(Process { pid, name: name.to_owned(), is_stopped: rest.starts_with('T') })
    };
    entries.filter_map(|entry| process(entry.file_name().to_str()?.parse().ok()?)).collect()
}

/// Returns a proxy whose systemd unit is enabled, but which does not run.
pub(crate) fn stopped_proxy(processes: &[Process]) -> Option<&'static str> {
    PROXIES.into_iter().find(|name| {
        Path::new(&format!("/etc/systemd/system/multi-user.target.wants/{name}.service")).is_symlink()
            && processes.iter().all(|process| process.name != *name)
    })
}

/// Returns true if the running kernel's modules are installed here and include IPVS. A container usually has none.
pub(crate) fn has_ipvs_module() -> bool {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    Path::new(&format!("/lib/modules/{}/kernel/net/netfilter/ipvs", release.trim())).exists()
}

/// Returns the command line of each tracked script, followed by the text of the script files that it names.
pub(crate) fn script_texts(config: &Config) -> BTreeMap<String, String> {
    let contents = |word: &String| {
        let is_file = word.starts_with('/') && Path::new(word).is_file();
        let text =
            String::from_utf8(is_file.then(|| file::read_input(word, MAX_SCRIPT_BYTES).ok())??).ok()?;
        Some(text.lines().filter(|line| !line.trim_start().starts_with('#')).collect::<Vec<_>>().join("\n"))
    };
    let texts = config.tracked_scripts().map(|script| {
        let words = &script.command.argv;
        let parts: Vec<_> =
            [words.join(" ")].into_iter().chain(words.iter().take(2).filter_map(contents)).collect();
        (script.name.value.clone(), parts.join("\n"))
    });
    texts.collect()
}
