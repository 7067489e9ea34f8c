//! Lists the processes in /proc and reads their files.

use std::fs;
use std::path::PathBuf;

/// A mounted proc file system. The default is /proc.
#[derive(Clone, Debug)]
pub struct ProcFs(PathBuf);

impl Default for ProcFs {
    fn default() -> Self {
        Self::at("/proc")
    }
}

impl ProcFs {
    /// Uses the directory `root` instead of /proc.
    pub fn at(root: impl Into<PathBuf>) -> Self {
        Self(root.into())
    }

    /// Returns the IDs of all visible processes.
    pub fn pids(&self) -> Vec<u32> {
        let entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
    }

    /// Returns the name and state of a process, or `None` if it is gone.
    pub fn stat(&self, pid: u32) -> Option<Stat> {
        Stat::parse(&String::from_utf8_lossy(&self.read(pid, "stat")))
    }

    /// Returns the contents of a file of a process, such as `cmdline`. They are empty if the file cannot be read.
    pub fn read(&self, pid: u32, file: &str) -> Vec<u8> {
        fs::read(self.0.join(format!("{pid}/{file}"))).unwrap_or_default()
    }
}

/// The first fields of `/proc/PID/stat`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stat {
    /// The name of the process.
    pub name: String,
    /// The state as in proc_pid_stat(5), such as `T` for stopped or `Z` for a zombie.
    pub state: char,
}

impl Stat {
    /// Parses `PID (NAME) STATE ...`. The name itself can contain parentheses.
    fn parse(text: &str) -> Option<Self> {
        let (name, rest) = text.split_once('(')?.1.rsplit_once(')')?;
        Some(Self { name: name.to_owned(), state: rest.trim_start().chars().next()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_may_contain_parentheses() {
        assert_eq!(Stat::parse("7 (a) R (b) T 1 7"), Some(Stat { name: "a) R (b".to_owned(), state: 'T' }));
        assert_eq!(Stat::parse(""), None);
    }

    #[test]
    fn finds_a_running_process() {
        // The parent serves as the example, because qemu-user rewrites a process's own `stat` but not its `comm`.
        let (proc, pid) = (ProcFs::default(), std::os::unix::process::parent_id());
        assert!(proc.pids().contains(&pid));
        assert_eq!(format!("{}\n", proc.stat(pid).unwrap().name).as_bytes(), proc.read(pid, "comm"));
    }
}
