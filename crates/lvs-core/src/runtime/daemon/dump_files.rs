//! Names and writes the dump files that keepalived creates when it receives a signal.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use caps::{CapSet, Capability};

use crate::compatibility::Compatibility;
use crate::conf::At;
use crate::conf::model::Global;
use crate::sys::clock;
use crate::sys::file::{self, Open};
use crate::sys::signals::ReceivedSignal;

/// One of the dump files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dump {
    /// keepalived.data: the state of VRRP.
    Data,
    /// keepalived_check.data: the state of the virtual and real servers.
    CheckData,
    /// keepalived.stats: the counters of VRRP.
    Stats,
    /// keepalived.json: the state and counters of VRRP.
    Json,
}

/// The configured locations of the dump files. The default is /tmp.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DumpFiles {
    state: Option<String>,
    stats: Option<String>,
    json: Option<String>,
    /// With `data_use_instance`, the network namespace and the instance name.
    instance: String,
    compatibility: Compatibility,
}

impl DumpFiles {
    /// Reads `state_file_location` and its relatives.
    pub fn of(global: &Global, compatibility: Compatibility) -> Self {
        let text = |setting: &Option<At<String>>| setting.as_ref().map(|text| text.value.clone());
        let names = [&global.net_namespace, &global.instance].into_iter().filter_map(text);
        Self {
            compatibility,
            state: text(&global.state_file_location),
            stats: text(&global.stats_file_location),
            json: text(&global.json_file_location),
            instance: names.filter(|_| *global.data_use_instance).collect::<Vec<_>>().join("_"),
        }
    }

    /// Writes a dump that `signal` has requested, and logs the result.
    pub fn write(&self, signal: ReceivedSignal, dump: Dump, text: &str) {
        let path = self.path(dump);
        // The directory may belong to the monitor that reads the file.
        let is_raised = caps::has_cap(None, CapSet::Effective, Capability::CAP_DAC_OVERRIDE)
            .is_ok_and(|has| !has)
            && caps::raise(None, CapSet::Effective, Capability::CAP_DAC_OVERRIDE).is_ok();
        let result = replace(&path, text, self.compatibility.dump_mode());
        if is_raised {
            // Dropping an effective capability cannot fail.
            let _ = caps::drop(None, CapSet::Effective, Capability::CAP_DAC_OVERRIDE);
        }
        match result {
            Ok(()) => log::info!("{signal}: {} is written", path.display()),
            Err(e) => log::error!("{signal}: {}: {e}", path.display()),
        }
    }

    fn path(&self, dump: Dump) -> PathBuf {
        let (location, name) = match dump {
            Dump::Data => (&self.state, "keepalived.data"),
            Dump::CheckData => (&self.state, "keepalived_check.data"),
            Dump::Stats => (&self.stats, "keepalived.stats"),
            Dump::Json => (&self.json, "keepalived.json"),
        };
        let path = match location.as_deref().unwrap_or("/tmp/") {
            directory if directory.ends_with('/') => Path::new(directory).join(name),
            template if dump == Dump::CheckData => before_extension(Path::new(template), "_checker"),
            path => path.into(),
        };
        // keepalived 2.2.7, which has no locations yet, renames only the .data files.
        let is_renamed = location.is_some() || matches!(dump, Dump::Data | Dump::CheckData);
        if is_renamed && !self.instance.is_empty() {
            before_extension(&path, &format!(".{}", self.instance))
        } else {
            path
        }
    }
}

fn before_extension(path: &Path, infix: &str) -> PathBuf {
    let mut name = path.file_stem().unwrap_or_default().to_owned();
    name.push(infix);
    if let Some(extension) = path.extension() {
        name.push(".");
        name.push(extension);
    }
    path.with_file_name(name)
}

/// Replaces `path` with a new file, without following a symlink. The file is renamed before it is written,
/// because readers wait for a close-after-write event under the final name.
fn replace(path: &Path, text: &str, mode: u32) -> io::Result<()> {
    if path.metadata().is_ok_and(|found| !found.is_file()) {
        return Err(io::Error::other("it exists and is not a regular file"));
    }
    let mut new = path.as_os_str().to_owned();
    new.push(format!("{:x}", clock::now().as_nanos()));
    let mut out = Open::write().create_new(mode).open(&new)?;
    if let Err(e) = file::rename(&new, path) {
        let _ = file::remove(&new); // The rename error is the one to report.
        return Err(e);
    }
    out.write_all(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::{MetadataExt, symlink};

    use super::*;
    use crate::conf::{Env, NoFiles, parse};

    fn paths(top_level: &str, global_defs: &str) -> String {
        let text = format!("{top_level}\nglobal_defs {{\n{global_defs}\n}}\n");
        let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        let files = DumpFiles::of(&config.global, Compatibility::Native);
        [Dump::Data, Dump::CheckData, Dump::Stats, Dump::Json]
            .map(|dump| files.path(dump).display().to_string())
            .join(" ")
    }

    #[test]
    fn keywords_move_and_rename_the_files() {
        assert_eq!(
            paths("instance a", ""),
            "/tmp/keepalived.data /tmp/keepalived_check.data /tmp/keepalived.stats /tmp/keepalived.json"
        );
        assert_eq!(
            paths("instance a\nnet_namespace n", "data_use_instance"),
            "/tmp/keepalived.n_a.data /tmp/keepalived_check.n_a.data /tmp/keepalived.stats /tmp/keepalived.json"
        );
        assert_eq!(
            paths("", "state_file_location /d/\nstats_file_location /d/s\njson_file_location /j/"),
            "/d/keepalived.data /d/keepalived_check.data /d/s /j/keepalived.json"
        );
        assert!(paths("", "state_file_location /d/x.txt").starts_with("/d/x.txt /d/x_checker.txt "));
    }

    #[test]
    fn special_file_is_not_replaced() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("pipe");
        nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).unwrap();
        assert!(replace(&path, "[]\n", 0o600).is_err() && !path.is_file());
    }

    #[test]
    fn symlink_is_replaced_not_followed() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        let (path, other) = (dir.join("keepalived.json"), dir.join("other"));
        fs::write(&other, "precious").unwrap();
        symlink(&other, &path).unwrap();
        replace(&path, "[]\n", 0o600).unwrap();
        let (text, target) = (fs::read_to_string(&path).unwrap(), fs::read_to_string(&other).unwrap());
        let (mode, files) = (fs::symlink_metadata(&path).unwrap().mode(), fs::read_dir(dir).unwrap().count());
        assert_eq!((text.as_str(), target.as_str()), ("[]\n", "precious"));
        assert_eq!((mode & 0o777, files), (0o600, 2));
    }
}
