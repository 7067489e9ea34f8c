//! Detects whether the configuration on disk differs from the one that a daemon has loaded.
//!
//! The daemon computes a fingerprint when it reads its configuration, and `status` compares it with the files. A short
//! password could be recovered from the fingerprint, so the daemon sends it only to privileged clients, which never print it.

use std::fs;
use std::hash::Hasher;
use std::path::{self, Path};

use fnv::FnvHasher;
use serde::{Deserialize, Serialize};

use crate::conf::schema::{TOP, Tool};
use crate::conf::{Loader, MAX_FILE_BYTES};
use crate::runtime::config::{self, Disk};
use crate::text::lossy;

/// Stops include cycles. A configuration with more deeply nested includes gets no fingerprint.
const MAX_INCLUDE_DEPTH: usize = 16;
const MAX_FILES: usize = 1 << 14;

/// The configuration that a daemon runs with, as `status --json` shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadedConfig {
    /// The absolute path of the file.
    pub file: String,
    /// The configuration ID (`--config-id`), which selects the `@NAME` lines of keepalived.conf.
    pub id: String,
    /// Whether the files have changed since they were loaded. `None` if the client may not compare the files, or the
    /// configuration came from a pipe.
    pub changed_on_disk: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    fingerprint: Option<u64>,
}

impl LoadedConfig {
    /// Fingerprints the blocks of `file` that `tool` uses. Call this before parsing, so that a concurrent edit counts as a change.
    pub fn read(file: &Path, tool: Tool) -> Self {
        let file = path::absolute(file).unwrap_or_else(|_| file.to_owned()).display().to_string();
        Self { fingerprint: fingerprint(&file, tool), file, id: config::env().id, changed_on_disk: None }
    }

    /// Returns a copy to send to a control socket client. Only a privileged client gets the configuration's hash.
    #[must_use]
    pub fn for_client(&self, is_privileged: bool) -> Self {
        Self { fingerprint: self.fingerprint.filter(|_| is_privileged), ..self.clone() }
    }

    /// Records whether the configuration files have changed since they were loaded, and discards the stored hash.
    pub fn compare_with_disk(&mut self, tool: Tool) {
        self.changed_on_disk =
            self.fingerprint.take().map(|loaded| fingerprint(&self.file, tool) != Some(loaded));
    }
}

fn fingerprint(file: &str, tool: Tool) -> Option<u64> {
    let mut state = Fingerprint {
        tool,
        hash: FnvHasher::default(),
        block_depth: 0,
        is_relevant: true,
        files: 0,
        bytes: 0,
    };
    state.add_file(file, 0)?;
    Some(state.hash.finish())
}

/// FNV-1a over the words of a configuration, without comments, indentation and the blocks of other tools. Unlike std's hasher
/// it is the same in every release, so an upgraded client can compare it with that of a running daemon.
struct Fingerprint {
    tool: Tool,
    hash: FnvHasher,
    block_depth: usize,
    /// Whether `tool` uses the current top-level block.
    is_relevant: bool,
    files: usize,
    bytes: usize,
}

impl Fingerprint {
    fn add_file(&mut self, file: &str, include_depth: usize) -> Option<()> {
        self.files += 1;
        // A pipe can be read only once.
        let is_regular = fs::metadata(file).ok()?.is_file();
        if !is_regular || include_depth > MAX_INCLUDE_DEPTH || self.files > MAX_FILES {
            return None;
        }
        let bytes = Disk::default().read(file).ok()?;
        self.bytes += bytes.len();
        if self.bytes > MAX_FILE_BYTES {
            return None;
        }
        for line in lossy(&bytes).lines() {
            let Some(pattern) = self.add_line(line) else { continue };
            for included in Disk::default().find(file, pattern).unwrap_or_default() {
                self.add_file(&included, include_depth + 1)?;
            }
        }
        Some(())
    }

    /// Adds a configuration line to the hash. Returns the file pattern if the line is an `include`.
    fn add_line<'a>(&mut self, line: &'a str) -> Option<&'a str> {
        let mut is_quoted = false;
        let mut words = line.split_ascii_whitespace();
        let mut is_first = true;
        while let Some(word) = words.next().filter(|word| is_quoted || !word.starts_with(['#', '!'])) {
            if is_first
                && matches!(word, "include" | "includer" | "includem" | "includew" | "includeb" | "includea")
            {
                let pattern = words.next()?;
                self.add_bytes(pattern.as_bytes());
                return Some(pattern.trim_matches('"'));
            }
            if is_first && self.block_depth == 0 && word != "{" {
                self.is_relevant = TOP.find(word).is_none_or(|block| block.status.is_used_by(self.tool));
            }
            if self.is_relevant {
                self.add_bytes(word.as_bytes());
            }
            for byte in word.bytes() {
                match byte {
                    b'"' => is_quoted = !is_quoted,
                    b'{' if !is_quoted => self.block_depth += 1,
                    b'}' if !is_quoted => self.block_depth = self.block_depth.saturating_sub(1),
                    _ => {}
                }
            }
            is_first &= word.starts_with('@');
        }
        None
    }

    fn add_bytes(&mut self, word: &[u8]) {
        self.hash.write(word);
        self.hash.write(b" ");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFIG: &str = "vrrp_instance A {\n authentication {\n auth_pass one\n }\n}\n\
                          virtual_server 10.0.0.1 80 {\n lb_algo rr\n include *.servers\n}\n";

    #[test]
    fn only_changes_that_matter_to_the_daemon_count() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().to_owned();
        let file = dir.join("keepalived.conf");
        fs::write(&file, CONFIG).unwrap();
        let loaded = [Tool::Vrrpd, Tool::Tcpcheck].map(|tool| (LoadedConfig::read(&file, tool), tool));
        let changed = |text: &str, is_privileged| {
            fs::write(&file, text).unwrap();
            loaded.each_ref().map(|(config, tool)| {
                let mut config = config.for_client(is_privileged);
                config.compare_with_disk(*tool);
                assert!(!serde_json::to_string(&config).unwrap().contains("fingerprint"));
                config.changed_on_disk
            })
        };
        assert_eq!(changed(&CONFIG.replace('\n', "  # comment {\n\n\t"), true), [Some(false); 2]);
        assert_eq!(changed(&CONFIG.replace("one", "two"), true), [Some(true), Some(false)]);
        assert_eq!(changed(&CONFIG.replace("lb_algo rr", "lb_algo sh"), true), [Some(false), Some(true)]);
        assert_eq!(changed(&CONFIG.replace("one", "two"), false), [None; 2]);
        fs::write(dir.join("new.servers"), "real_server 10.0.0.2 80 {\n}\n").unwrap();
        assert_eq!(changed(CONFIG, true), [Some(false), Some(true)]);
    }
}
