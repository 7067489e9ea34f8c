//! Caches user and group lookups. A networked user database can take seconds for each, especially for unknown names.

use std::collections::HashMap;
use std::ffi::CString;

use nix::errno::Errno;
use nix::unistd::{Gid, Group, Uid, User, getgrouplist};

use crate::conf::model::Fifo;
use crate::runtime::scripts::job::ScriptError;

/// A cache of user and group lookups.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Accounts {
    pub(super) users: HashMap<String, Option<User>>,
    groups: HashMap<String, Option<Gid>>,
    /// The group list for each user name and primary group.
    memberships: HashMap<(String, Gid), Vec<u32>>,
    /// The owner and group of a notification pipe that names none.
    pub(super) default_owner: (Option<u32>, Option<u32>),
}

impl Accounts {
    /// Resolves a user and a group to their IDs. Without a group, the user's primary group is used.
    ///
    /// # Errors
    /// There is no such user or group.
    pub(crate) fn owner(
        &mut self,
        user: Option<&str>,
        group: Option<&str>,
    ) -> Result<(Option<u32>, Option<u32>), ScriptError> {
        let user = user.map(|name| self.user(name)).transpose()?;
        let group = group.map(|name| self.group(name)).transpose()?;
        let gid = group.or(user.as_ref().map(|u| u.gid));
        Ok((user.map(|u| u.uid.as_raw()), gid.map(Gid::as_raw)))
    }

    /// Resolves the configured owner and group of a notification pipe to their IDs.
    ///
    /// # Errors
    /// There is no such user or group.
    pub fn owner_of(&mut self, fifo: &Fifo) -> Result<(Option<u32>, Option<u32>), ScriptError> {
        if fifo.user.is_none() {
            return Ok(self.default_owner);
        }
        let [user, group] = [&fifo.user, &fifo.group].map(|name| name.as_ref().map(|n| n.value.as_str()));
        self.owner(user, group)
    }

    /// Looks up a user by name or number.
    pub(super) fn user(&mut self, name: &str) -> Result<User, ScriptError> {
        let numbered = || name.parse().map_or(Ok(None), |n| User::from_uid(Uid::from_raw(n)));
        let lookup = || {
            absent_as_none(User::from_name(name))?
                .map_or_else(|| absent_as_none(numbered()), |user| Ok(Some(user)))
        };
        cached(&mut self.users, name, lookup).ok_or_else(|| ScriptError::User(name.to_owned()))
    }

    /// Looks up a group by name or number.
    pub(super) fn group(&mut self, name: &str) -> Result<Gid, ScriptError> {
        let numbered = || name.parse().ok().map(Gid::from_raw);
        let lookup = || Ok(absent_as_none(Group::from_name(name))?.map(|group| group.gid).or_else(numbered));
        cached(&mut self.groups, name, lookup).ok_or_else(|| ScriptError::Group(name.to_owned()))
    }

    /// Returns the user's supplementary groups together with `gid`.
    pub(super) fn groups_of(&mut self, user: &User, gid: Gid) -> Vec<u32> {
        let lookup = || {
            let name = CString::new(user.name.as_str()).unwrap_or_default();
            getgrouplist(&name, gid).unwrap_or_default().into_iter().map(Gid::as_raw).collect()
        };
        self.memberships.entry((user.name.clone(), gid)).or_insert_with(lookup).clone()
    }
}

/// Maps the errors by which some databases report an unknown name to `None`; see getpwnam(3).
fn absent_as_none<T>(result: nix::Result<Option<T>>) -> nix::Result<Option<T>> {
    match result {
        Err(Errno::ENOENT | Errno::ESRCH | Errno::EBADF | Errno::EPERM) => Ok(None),
        other => other,
    }
}

/// Returns the cached result or looks it up. Errors are not cached, because they may be temporary.
fn cached<T: Clone>(
    cache: &mut HashMap<String, Option<T>>,
    name: &str,
    lookup: impl FnOnce() -> nix::Result<Option<T>>,
) -> Option<T> {
    if let Some(result) = cache.get(name) {
        return result.clone();
    }
    let result = lookup().ok()?;
    cache.insert(name.to_owned(), result.clone());
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_cached_but_errors_are_not() {
        let mut cache = HashMap::new();
        assert_eq!(cached(&mut cache, "a", || Err(Errno::EIO)), None::<u8>);
        assert_eq!(cached(&mut cache, "a", || Ok(Some(7))), Some(7));
        assert_eq!(cached(&mut cache, "a", || panic!("the cached value must be used")), Some(7));
        assert_eq!(cached(&mut cache, "b", || absent_as_none(Err(Errno::ENOENT))), None);
        assert_eq!(cached(&mut cache, "b", || panic!("a missing account must be cached too")), None);
    }
}
