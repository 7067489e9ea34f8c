//! One batch of changes to routes and rules. It blocks on `ip`, so it runs on a worker thread.

use crate::config::IpLine;
use crate::host::routes::ip_command::{self, IpError};

/// What is known about a route or rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Status {
    /// Not installed yet.
    New,
    /// The previous run of vrrpd may have installed the route or rule.
    Inherited,
    /// Installed by vrrpd. `shadows` is true if the host has its own route with the same destination and metric.
    Installed {
        shadows: bool,
    },
    /// An identical route or rule without vrrpd's protocol number existed already. It is never removed.
    Foreign,
    Failed(IpError),
}

type Lines = Vec<(IpLine, Status)>;

#[derive(Default)]
pub(super) struct Job {
    pub(super) remove: Lines,
    /// Routes and rules to install, or to verify if they were installed before.
    pub(super) install: Lines,
}

/// The routes and rules that a job tried to install: each with its new status, and true if it had gone missing and is
/// back.
type Installed = Vec<(IpLine, Status, bool)>;

pub(super) struct Results {
    pub(super) installed: Installed,
    /// An error means that the routes and rules to remove may still exist.
    pub(super) removal: Result<(), IpError>,
}

impl Job {
    /// Installs new routes and rules before it removes old ones, except where both have the same destination and
    /// metric: the kernel could not distinguish them.
    pub(super) fn run(self) -> Results {
        let is_replaced = |(old, _): &(IpLine, Status)| self.install.iter().any(|(new, _)| new.replaces(old));
        let (first, last): (Vec<_>, Vec<_>) = self.remove.into_iter().partition(is_replaced);
        let first_removal = remove(&first);
        let (existing, missing) = split_existing(self.install);
        let mut results = install(missing);
        let found = existing
            .into_iter()
            .filter(|(_, status)| matches!(status, Status::Inherited | Status::Failed(_)));
        results.extend(found.map(|(line, _)| (line, Status::Installed { shadows: true }, false)));
        Results { installed: results, removal: first_removal.and(remove(&last)) }
    }
}

fn remove(lines: &[(IpLine, Status)]) -> Result<(), IpError> {
    let lines_where = |installed: bool| {
        let selected =
            lines.iter().filter(move |(_, status)| matches!(status, Status::Installed { .. }) == installed);
        selected.map(|(line, _)| line.remove.as_str()).collect()
    };
    let mut result = Ok(());
    for error in [
        ip_command::remove_installed(lines_where(true)).err(),
        ip_command::remove_leftovers(lines_where(false)).err(),
    ] {
        match error {
            // Usually the kernel has already deleted the route together with its address or interface.
            Some(e @ IpError::Rejected(_)) => log::debug!("removing routes and rules: {e}"),
            Some(e) => result = Err(e),
            None => {}
        }
    }
    result
}

/// Separates the routes and rules that were installed before and still exist from the others.
fn split_existing(lines: Lines) -> (Lines, Lines) {
    let may_exist = |status: &Status| !matches!(status, Status::New | Status::Failed(IpError::Rejected(_)));
    let known = lines.iter().filter(|(_, status)| may_exist(status)).map(|(line, _)| line.remove.as_str());
    let existing =
        ip_command::exist(known.collect()).inspect_err(|e| log::debug!("cannot list routes and rules: {e}"));
    let mut existing = existing.unwrap_or_default().into_iter();
    // Without an answer an installed line counts as present: adding a rule without a preference again would duplicate it.
    lines.into_iter().partition(|(_, status)| {
        may_exist(status) && existing.next().unwrap_or(!matches!(status, Status::Failed(_)))
    })
}

/// Installs routes and rules, and never replaces a route. If the host has its own with the same destination and metric,
/// ours is put in front of it, as keepalived does, and the host's applies again once ours is removed.
fn install(lines: Lines) -> Installed {
    let added = ip_command::run_each(&lines.iter().map(|(line, _)| line.add.clone()).collect::<Vec<_>>());
    // A route that someone put in place of ours after the takeover is left in effect.
    let prepend = |(line, status): &(IpLine, Status), added: &Result<bool, IpError>| {
        line.prepend().filter(|_| *added == Ok(false) && *status != Status::Installed { shadows: false })
    };
    let commands: Vec<Option<String>> =
        lines.iter().zip(&added).map(|(line, added)| prepend(line, added)).collect();
    let mut prepended =
        ip_command::run_each(&commands.iter().flatten().cloned().collect::<Vec<_>>()).into_iter();
    let results = lines.into_iter().zip(added).zip(commands).map(|(((line, before), added), command)| {
        let shadows = command.is_some();
        let result = command.and_then(|_| prepended.next()).unwrap_or(added);
        let was_installed = matches!(before, Status::Installed { .. });
        let restored = was_installed && result == Ok(true);
        let status = match result {
            Ok(true) => {
                Status::Installed { shadows: shadows || before == Status::Installed { shadows: true } }
            }
            Ok(false) if was_installed => before,
            Ok(false) if line.is_marked() || before == Status::Inherited => Status::Installed { shadows },
            Ok(false) => Status::Foreign,
            Err(e) => Status::Failed(e),
        };
        (line, status, restored)
    });
    results.collect()
}
