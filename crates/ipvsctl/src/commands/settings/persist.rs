//! `ipvsctl settings --persist`: the files that restore the settings at boot.

use std::path::Path;

use lvs_core::runtime::config;
use lvs_core::sys::file::{self, replace_file};

use super::entry::{Entry, Target};
use crate::error::Failure;

const SYSCTL_FILE: &str = "/etc/sysctl.d/90-lvs-director.conf";
/// Loads `ip_vs` before systemd-sysctl runs, because its sysctls do not exist until then.
const MODULES_FILE: &str = "/etc/modules-load.d/lvs-director.conf";
const MODPROBE_FILE: &str = "/etc/modprobe.d/lvs-director.conf";

/// Writes the boot files for the current sysctls and, with `fix`, for the advised `ip_vs` module option. That option's
/// entry is updated to say that a reboot or module reload is needed.
pub(super) fn write(entries: &mut [Entry], fix: bool) -> Result<(), Failure> {
    let previous = config::text(Path::new(SYSCTL_FILE)).unwrap_or_default();
    write_file(MODULES_FILE, "ip_vs\n")?;
    write_file(SYSCTL_FILE, &sysctl_lines(entries, &previous))?;
    for entry in entries.iter_mut().filter(|entry| fix && entry.target == Target::ModuleOption) {
        let Some(value) = entry.advised else { continue };
        write_file(MODPROBE_FILE, &format!("options ip_vs {}={value}\n", entry.name))?;
        entry.fix = Some(format!("stored in {MODPROBE_FILE}; reboot or reload the ip_vs module to apply it"));
    }
    Ok(())
}

/// Returns the new contents of the sysctl.d file, keeping the lines of `previous` that set other keys. The checked keys
/// depend on the IPVS table, so a run with an empty table must not remove what the services need after the next boot.
fn sysctl_lines(entries: &[Entry], previous: &str) -> String {
    let stored: Vec<_> =
        entries.iter().filter(|entry| matches!(entry.target, Target::Sysctl { persist: true, .. })).collect();
    let is_kept = |line: &&str| {
        let key = line.split_once('=').map(|(key, _)| key.trim());
        !line.starts_with('#') && key.is_some_and(|key| stored.iter().all(|entry| entry.key != key))
    };
    let kept = previous.lines().filter(is_kept).map(|line| format!("{line}\n"));
    stored.iter().map(|entry| format!("{} = {}\n", entry.key, entry.value)).chain(kept).collect()
}

fn write_file(path: &str, lines: &str) -> Result<(), Failure> {
    let text = format!("# Written by 'ipvsctl settings --persist'\n{lines}");
    let directory = Path::new(path).parent().map_or(Ok(()), file::create_dirs);
    let written = directory.and_then(|()| replace_file(Path::new(path), text.as_bytes(), 0o644));
    written.map_err(|e| Failure::File(path.to_owned(), e))
}

#[cfg(test)]
mod tests {
    use lvs_core::sys::sysctl::Key;

    use super::*;

    #[test]
    fn earlier_lines_stay_unless_they_are_replaced() {
        let entry = |path, value, persist| Entry::sysctl("", Key::path(path), value, "", persist);
        let entries = [entry("net/a", 1, true), entry("net/b", 0, false)];
        assert_eq!(sysctl_lines(&entries, ""), "net.a = 1\n");
        assert_eq!(sysctl_lines(&entries, "# x = y\nnet.a = 0\nnet.b = 1\n"), "net.a = 1\nnet.b = 1\n");
    }
}
