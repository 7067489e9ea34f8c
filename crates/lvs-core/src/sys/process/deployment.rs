//! Decides how this host runs the daemons, and which commands control them.
//!
//! keepalived.service conflicts with vrrpd.service and tcpcheck.service, so advice that names the wrong unit stops the
//! right one. Every hint that names a unit must come from here.

use std::fs;
use std::path::Path;

use super::discovery;
use crate::compatibility::Compatibility;
use crate::sys::file;

const KEEPALIVED: &str = "keepalived";
const SEPARATE_UNITS: [&str; 3] = ["vrrpd.service", "tcpcheck.service", "lvs-director.target"];

/// How this host runs vrrpd and tcpcheck. The `daemon` argument of each method is one of those two names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Deployment {
    /// vrrpd.service and tcpcheck.service.
    #[default]
    SeparateUnits,
    /// keepalived.service, with the drop-in or the original.
    KeepalivedUnit {
        /// Whether the unit is running.
        running: bool,
    },
    /// The `keepalived` command without that unit, as in a container or under OpenStack.
    KeepalivedCommand {
        /// Whether the command is running.
        running: bool,
    },
    /// The two daemons without systemd.
    SeparateCommands,
}

/// The evidence for one of the two ways of running.
#[derive(Clone, Copy, Default)]
struct Evidence {
    is_active: bool,
    is_enabled: bool,
}

/// What the decision depends on.
#[derive(Clone, Copy, Default)]
struct Host {
    has_systemd: bool,
    has_drop_in: bool,
    has_keepalived_process: bool,
    keepalived: Evidence,
    separate: Evidence,
}

impl Deployment {
    /// Inspects this host. What runs counts most, then what is enabled, then what is installed. Any user may call this.
    pub fn detect() -> Self {
        Self::of(Host {
            has_systemd: Path::new("/run/systemd/system").exists(),
            has_drop_in: has_drop_in(),
            has_keepalived_process: discovery::runs_as_root(KEEPALIVED) || original().is_some(),
            keepalived: evidence(&["keepalived.service"]),
            separate: evidence(&SEPARATE_UNITS),
        })
    }

    fn of(host: Host) -> Self {
        let Host { keepalived, separate, has_keepalived_process: running, .. } = host;
        if keepalived.is_active || running && keepalived.is_enabled && host.has_systemd && !separate.is_active
        {
            Self::KeepalivedUnit { running: true }
        } else if separate.is_active {
            Self::SeparateUnits
        } else if running {
            Self::KeepalivedCommand { running }
        } else if separate.is_enabled {
            Self::SeparateUnits
        } else if keepalived.is_enabled || host.has_drop_in && host.has_systemd {
            Self::KeepalivedUnit { running }
        } else if host.has_drop_in {
            Self::KeepalivedCommand { running }
        } else if host.has_systemd {
            Self::SeparateUnits
        } else {
            Self::SeparateCommands
        }
    }

    /// Returns the compatibility with which our daemons run on this host. The original keepalived does not count.
    pub fn compatibility(self) -> Compatibility {
        match self {
            Self::KeepalivedUnit { running } | Self::KeepalivedCommand { running }
                if has_drop_in() || running && original().is_none() =>
            {
                Compatibility::Keepalived
            }
            _ => Compatibility::Native,
        }
    }

    /// Returns the name of the systemd unit that runs `daemon`, if there is one.
    pub fn unit(self, daemon: &str) -> Option<&str> {
        match self {
            Self::SeparateUnits => Some(daemon),
            Self::KeepalivedUnit { .. } => Some(KEEPALIVED),
            Self::KeepalivedCommand { .. } | Self::SeparateCommands => None,
        }
    }

    /// Returns the command that starts `daemon` without stopping the other one. A running keepalived does that on reload.
    pub fn start(self, daemon: &str) -> String {
        match self {
            Self::SeparateUnits => format!("systemctl start {daemon}"),
            Self::KeepalivedUnit { running: false } => "systemctl start keepalived".to_owned(),
            Self::KeepalivedCommand { running: false } => KEEPALIVED.to_owned(),
            Self::KeepalivedUnit { .. } | Self::KeepalivedCommand { .. } => self.reload(daemon),
            Self::SeparateCommands => {
                let subcommand = if daemon == "tcpcheck" { " watch --ipvs" } else { "" };
                format!("{daemon}{subcommand} --config /etc/keepalived/keepalived.conf")
            }
        }
    }

    /// Returns the command that restarts a hung `daemon`. Without a unit, this is an instruction in words.
    pub fn restart(self, daemon: &str) -> String {
        match (self.unit(daemon), self) {
            (Some(unit), _) => format!("systemctl restart {unit}"),
            (None, Self::SeparateCommands) => format!("kill {daemon} with SIGKILL and start it again"),
            (None, _) => format!("kill {daemon} with SIGKILL, and keepalived starts it again"),
        }
    }

    /// Returns the instruction for an orderly restart of the running daemons, in which tcpcheck starts first.
    pub fn restart_all(self) -> &'static str {
        match self {
            Self::SeparateUnits => "run: systemctl try-restart tcpcheck vrrpd",
            Self::KeepalivedUnit { .. } => "run: systemctl restart keepalived",
            Self::KeepalivedCommand { .. } => "stop keepalived with SIGTERM, and start it again",
            Self::SeparateCommands => "restart tcpcheck and then vrrpd, stopping each with SIGTERM",
        }
    }

    /// Returns the command that makes `daemon` reload its configuration.
    pub fn reload(self, daemon: &str) -> String {
        match (self.unit(daemon), self) {
            (Some(unit), _) => format!("systemctl reload {unit}"),
            (None, Self::SeparateCommands) => format!("{daemon} reload"),
            (None, _) => "vrrpd reload --all".to_owned(),
        }
    }

    /// Returns the advice for a user who has found that `daemon` is not running.
    pub(super) fn start_hint(self, daemon: &str) -> String {
        let start = self.start(daemon);
        match (original(), self) {
            (Some(process), _) => format!("keepalived (process {process}) runs here instead of {daemon}"),
            (None, Self::KeepalivedUnit { running: true } | Self::KeepalivedCommand { running: true }) => {
                format!(
                    "keepalived starts {daemon} only if the configuration needs it; after a change, run: {start}"
                )
            }
            (None, _) => start,
        }
    }
}

fn has_drop_in() -> bool {
    let is_drop_in =
        |dir| fs::canonicalize(Path::new(dir).join(KEEPALIVED)).is_ok_and(|p| p.ends_with("vrrpd"));
    ["/usr/sbin", "/usr/local/sbin"].into_iter().any(is_drop_in)
}

/// Returns the PID of the original keepalived. The drop-in's own process gives up the capability that this looks for.
fn original() -> Option<u32> {
    discovery::running(&[KEEPALIVED]).first().map(|(_, process)| *process)
}

/// Reads systemd's links instead of running systemctl, which may be slow or missing.
fn evidence(units: &[&str]) -> Evidence {
    let has_link = |dir: &Path, prefix: &str| {
        units.iter().any(|unit| dir.join(format!("{prefix}{unit}")).symlink_metadata().is_ok())
    };
    let system = Path::new("/etc/systemd/system");
    let mut dirs = file::list_dir(system).into_iter().flatten().map(|name| system.join(name));
    Evidence {
        is_active: has_link(Path::new("/run/systemd/units"), "invocation:"),
        is_enabled: dirs.any(|dir| dir.extension().is_some_and(|kind| kind == "wants") && has_link(&dir, "")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deployment(facts: &str) -> Deployment {
        let has = |fact| facts.split(' ').any(|word| word == fact);
        Deployment::of(Host {
            has_systemd: has("systemd"),
            has_drop_in: has("drop-in"),
            has_keepalived_process: has("process"),
            keepalived: Evidence {
                is_active: has("keepalived-active"),
                is_enabled: has("keepalived-enabled"),
            },
            separate: Evidence { is_active: has("separate-active"), is_enabled: has("separate-enabled") },
        })
    }

    #[test]
    fn start_command_never_stops_what_the_host_uses() {
        for (facts, command) in [
            ("systemd keepalived-active separate-enabled", "systemctl reload keepalived"),
            ("systemd process keepalived-enabled", "systemctl reload keepalived"),
            ("systemd separate-active keepalived-enabled drop-in", "systemctl start tcpcheck"),
            ("systemd keepalived-enabled", "systemctl start keepalived"),
            ("systemd separate-enabled drop-in", "systemctl start tcpcheck"),
            ("systemd drop-in", "systemctl start keepalived"),
            ("systemd", "systemctl start tcpcheck"),
            ("drop-in", "keepalived"),
            ("", "tcpcheck watch --ipvs --config /etc/keepalived/keepalived.conf"),
        ] {
            assert_eq!(deployment(facts).start("tcpcheck"), command, "{facts}");
        }
    }

    #[test]
    fn no_unit_is_named_if_another_program_starts_keepalived() {
        for facts in
            ["systemd drop-in process", "systemd separate-enabled process", "process keepalived-enabled"]
        {
            assert_eq!(deployment(facts).unit("vrrpd"), None, "{facts}");
        }
    }
}
