//! Chooses the user and groups that a script runs as.
//!
//! The order is that of keepalived: the command's own user, then `script_user`, then `keepalived_script` if it exists, and finally
//! root unless `enable_script_security` is set.

use nix::unistd::{getegid, geteuid};

use super::job::{ScriptError, ScriptPolicy};
use crate::conf::At;
use crate::conf::findings::redact_secrets::MASK;
use crate::conf::model::{Command, Fifo};
use crate::runtime::scripts::accounts::Accounts;

/// The user who runs scripts when the configuration names none; keepalived has the same.
pub(super) const DEFAULT_USER: &str = "keepalived_script";

/// The credentials that a program runs with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RunAs {
    pub(super) name: String,
    pub(super) uid: u32,
    pub(super) gid: u32,
    /// The supplementary groups, which replace root's.
    pub(super) groups: Vec<u32>,
}

impl ScriptPolicy {
    /// Looks up the owner of a notification pipe and caches it in `accounts`. As in keepalived, it defaults to the user of
    /// scripts, so that they can read the pipe. An unknown user is reported when the pipe is opened or a script is prepared.
    pub fn cache_owner(&self, fifo: &Fifo, accounts: &mut Accounts) {
        let any_script = Command { argv: At::default(), user: None, group: None };
        let user = self.resolve_user(&any_script, accounts).ok().flatten();
        accounts.default_owner =
            user.filter(|_| geteuid().is_root()).map(|user| (user.uid, user.gid)).unzip();
        let _ = accounts.owner_of(fifo);
    }

    /// Returns the credentials for a command, or `None` if it runs with the daemon's own.
    pub(super) fn resolve_user(
        &self,
        command: &Command,
        accounts: &mut Accounts,
    ) -> Result<Option<RunAs>, ScriptError> {
        let written = command.user.as_ref().map(|u| u.value.as_str());
        let user = match written.or(self.user.as_deref()) {
            Some(user) => accounts.user(user).map_err(|error| redact(error, command))?,
            None => match accounts.user(DEFAULT_USER) {
                Ok(user) if geteuid().is_root() => user,
                Err(_) if self.security && geteuid().is_root() => return Err(ScriptError::NoDefaultUser),
                _ => return Ok(None),
            },
        };
        let group = match written {
            Some(_) => command.group.as_ref().map(|g| g.value.as_str()),
            None => self.group.as_deref(),
        };
        // With `:GROUP`, the user also keeps their supplementary groups.
        let (group, keeps_groups) = match group.and_then(|g| g.strip_prefix(':')) {
            Some(named) => (Some(named).filter(|g| !g.is_empty()), true),
            None => (group, false),
        };
        let gid = group
            .map_or(Ok(user.gid), |name| accounts.group(name))
            .map_err(|error| redact(error, command))?;
        let is_current_user = user.uid == geteuid() && gid == getegid() && !keeps_groups;
        let groups =
            if keeps_groups || self.all_groups { accounts.groups_of(&user, gid) } else { Vec::new() };
        Ok((!is_current_user).then_some(RunAs {
            name: user.name,
            uid: user.uid.as_raw(),
            gid: gid.as_raw(),
            groups,
        }))
    }
}

/// Hides an unknown user or group that follows the command on its line. It may be a password that lacks the quotes.
fn redact(error: ScriptError, command: &Command) -> ScriptError {
    let start = command.argv.place;
    let follows =
        command.user.as_ref().is_some_and(|user| user.place.line == start.line && user.place != start);
    match error {
        ScriptError::User(_) if follows => ScriptError::User(MASK.to_owned()),
        ScriptError::Group(_) if follows => ScriptError::Group(MASK.to_owned()),
        other => other,
    }
}
