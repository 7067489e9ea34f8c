//! The IPVS schedulers that the kernel and keepalived support, with their flags.

use crate::ipvs::table::{Service, ServiceFlags};

/// How a source-hashing scheduler maps clients to real servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hashing {
    /// Simple hashing (`sh`): changing the set of real servers moves most clients.
    Plain,
    /// Consistent hashing (`mh`): only the clients of the changed server move. The lookup table depends on the order in
    /// which servers were added and on their last nonzero weights, so directors that agree on those schedule alike.
    Consistent,
}

/// The properties of an IPVS scheduler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scheduler {
    /// The scheduler's name. Its kernel module is `ip_vs_` followed by this name.
    pub name: &'static str,
    /// How the scheduler hashes client addresses, or `None` if it does not.
    pub hashing: Option<Hashing>,
    /// The names of the scheduler's three flags.
    pub flags: [&'static str; 3],
}

/// The default scheduler, as in ipvsadm and keepalived.
pub const DEFAULT: &str = "wlc";

/// The three service flags whose meaning depends on the scheduler.
pub(crate) const FLAGS: [ServiceFlags; 3] =
    [ServiceFlags::SCHED_1, ServiceFlags::SCHED_2, ServiceFlags::SCHED_3];

/// The generic flag names, which are valid for every scheduler.
pub const GENERAL: [&str; 3] = ["flag-1", "flag-2", "flag-3"];

/// Defines `ALL` and `NAMES`. Each row is a name, followed for hashing schedulers by the kind of hashing and two flag
/// names.
macro_rules! schedulers {
    ($first:literal $(, $name:literal $(: $hashing:ident [$fallback:literal, $port:literal])?)* $(,)?) => {
        /// All known schedulers.
        pub const ALL: &[Scheduler] = &[Scheduler::plain($first), $(
            Scheduler { $(hashing: Some(Hashing::$hashing), flags: [$fallback, $port, GENERAL[2]],)? ..Scheduler::plain($name) }
        ),*];

        /// The scheduler names separated by `|`, for the manual.
        pub(crate) const NAMES: &str = concat!($first $(, "|", $name)*);
    };
}

schedulers![
    "rr",
    "wrr",
    "lc",
    "wlc",
    "lblc",
    "lblcr",
    "sh": Plain ["sh-fallback", "sh-port"],
    "mh": Consistent ["mh-fallback", "mh-port"],
    "dh",
    "fo",
    "ovf",
    "sed",
    "nq",
    "twos",
];

impl Scheduler {
    const fn plain(name: &'static str) -> Self {
        Self { name, hashing: None, flags: GENERAL }
    }

    /// Looks up a scheduler by name.
    pub(crate) fn named(name: &str) -> Option<&'static Self> {
        ALL.iter().find(|scheduler| scheduler.name == name)
    }

    /// Returns the flag names of a scheduler, or the generic names if it is unknown.
    pub fn flags_of(name: &str) -> [&'static str; 3] {
        Self::named(name).map_or(GENERAL, |scheduler| scheduler.flags)
    }

    /// Returns true if the scheduler `name` needs its fallback flag for a real server of weight 0, because it
    /// would otherwise refuse the clients that hash to that server.
    ///
    /// `sh` gives every server a share of the clients. `mh` gives none to a server that never had a weight.
    pub fn needs_fallback(name: &str, had_weight: bool) -> bool {
        match Self::named(name).and_then(|scheduler| scheduler.hashing) {
            Some(Hashing::Plain) => true,
            Some(Hashing::Consistent) => had_weight,
            None => false,
        }
    }

    /// Looks up a flag by name among the flags of all schedulers.
    pub(crate) fn flag(name: &str) -> Option<ServiceFlags> {
        let index = |names: &[&str; 3]| names.iter().position(|n| *n == name);
        ALL.iter().find_map(|scheduler| index(&scheduler.flags)).map(|index| FLAGS[index])
    }
}

impl Service {
    /// Returns how the service's scheduler hashes client addresses, or `None` if it does not.
    pub fn hashing(&self) -> Option<Hashing> {
        Scheduler::named(&self.scheduler)?.hashing
    }

    /// Returns true if the service uses consistent hashing, where the order and last weights of the servers matter.
    pub fn is_consistent(&self) -> bool {
        self.hashing() == Some(Hashing::Consistent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_are_found_by_name() {
        assert_eq!(NAMES.split('|').collect::<Vec<_>>(), ALL.iter().map(|s| s.name).collect::<Vec<_>>());
        for scheduler in ALL {
            let found = scheduler.flags.map(Scheduler::flag);
            assert_eq!(found, FLAGS.map(Some), "{}", scheduler.name);
        }
        assert_eq!(Scheduler::flags_of("of-tomorrow"), GENERAL);
        assert_eq!(Scheduler::flag("sh-something"), None);
    }
}
