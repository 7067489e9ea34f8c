//! Resolves the programs and users that a configuration names.
//!
//! A reload does this on the thread that reads the file. A network user database can block for seconds, and a master must keep
//! advertising meanwhile.

use std::collections::HashMap;
use std::sync::Arc;

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::model::{Command, Fifo, Global};
use lvs_core::runtime::scripts::accounts::Accounts;
use lvs_core::runtime::scripts::job::{Job, ScriptError, ScriptPolicy};

/// A runnable program with an optional security warning, or the reason why the program is rejected.
pub type Resolved = Result<(Job, Option<String>), Arc<ScriptError>>;

/// A cache of resolved programs and accounts.
#[derive(Clone, Debug, Default)]
pub struct Programs {
    /// The name under which the daemon runs.
    pub compatibility: Compatibility,
    found: Arc<HashMap<Command, Resolved>>,
    /// The users of the scripts and the owners of the FIFOs.
    accounts: Arc<Accounts>,
}

/// Two rejections of a program count as equal, because I/O errors cannot be compared.
impl PartialEq for Programs {
    fn eq(&self, other: &Self) -> bool {
        let same = |(command, ours): (&Command, &Resolved)| {
            other.found.get(command).is_some_and(|theirs| theirs.as_ref().ok() == ours.as_ref().ok())
        };
        self.accounts == other.accounts
            && self.found.len() == other.found.len()
            && self.found.iter().all(same)
    }
}

impl Programs {
    /// Creates an empty cache.
    pub fn new(compatibility: Compatibility) -> Self {
        Self { compatibility, ..Self::default() }
    }

    /// Resolves `commands` and the owners of the notify FIFOs.
    pub fn find<'c>(&self, commands: impl Iterator<Item = &'c Command>, global: &Global) -> Self {
        let (mut found, mut accounts) = (HashMap::new(), Accounts::default());
        for command in commands {
            found.entry(command.clone()).or_insert_with(|| self.resolve(command, global, &mut accounts));
        }
        cache_owners(global, &mut accounts);
        Self { compatibility: self.compatibility, found: Arc::new(found), accounts: Arc::new(accounts) }
    }

    /// Returns the cached result for a command, or resolves the command now if it is not cached.
    pub fn get(&self, command: &Command, global: &Global) -> Resolved {
        self.found
            .get(command)
            .cloned()
            .unwrap_or_else(|| self.resolve(command, global, &mut Accounts::default()))
    }

    /// Returns the cached users and groups, and looks up the owners of the notify FIFOs now if they are not cached.
    pub fn accounts(&self, global: &Global) -> Accounts {
        let mut accounts = Accounts::clone(&self.accounts);
        cache_owners(global, &mut accounts);
        accounts
    }

    fn resolve(&self, command: &Command, global: &Global, accounts: &mut Accounts) -> Resolved {
        let policy = ScriptPolicy::new(global).with_compatibility(self.compatibility);
        let (job, warning) = policy.prepare(command, accounts)?;
        Ok((job.ending_with_daemon(), warning))
    }
}

/// Returns the notify FIFOs that vrrpd writes to.
pub fn pipes(global: &Global) -> impl Iterator<Item = &Fifo> {
    [&global.notify_fifo, &global.vrrp_fifo].into_iter().flatten()
}

fn cache_owners(global: &Global, accounts: &mut Accounts) {
    pipes(global).for_each(|fifo| ScriptPolicy::new(global).cache_owner(fifo, accounts));
}

#[cfg(test)]
mod tests {
    use lvs_core::conf::At;

    use super::*;

    #[test]
    fn fifo_owners_are_resolved_in_advance() {
        let name = |text: &str| Some(At::assumed(text.to_owned()));
        let path = At::assumed("/run/pipe".to_owned());
        let fifo = Fifo { path, user: name("root"), group: name("0"), script: None };
        let programs = Programs::default()
            .find([].iter(), &Global { vrrp_fifo: Some(fifo.clone()), ..Global::default() });
        let mut after = Accounts::clone(&programs.accounts);
        assert_eq!(after.owner_of(&fifo).unwrap(), (Some(0), Some(0)));
        assert_eq!(after, *programs.accounts, "the owner must already be cached");
        assert_ne!(after, Accounts::default());
    }
}
