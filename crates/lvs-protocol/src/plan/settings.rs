//! A summary of all settings of a daemon, which `check --plan` compares with that of the files.
//!
//! A short password could be recovered from a digest. Only trusted clients get the summary, and they never print it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::hash::{DefaultHasher, Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::{Difference, KnownFindings, Setting};

/// All settings of a daemon.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Settings {
    /// What belongs to no service or instance.
    pub global: Section,
    /// The services or instances, by name.
    pub sections: BTreeMap<String, Section>,
    /// What each instance requires of an advertisement.
    pub advert_rules: BTreeMap<String, AdvertRules>,
    /// The digest of each instance's trackers and interfaces, which can cause a fault.
    pub trackers: BTreeMap<String, u64>,
    /// The digests of the tracked and the notify scripts' commands.
    pub commands: BTreeSet<u64>,
    /// The warnings and tolerated errors of the configuration.
    pub findings: KnownFindings,
}

/// The settings of one service or instance, or the global ones.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Section {
    /// The values that are shown.
    pub named: BTreeMap<Setting, String>,
    /// The digest of each part that can be added or removed by itself, such as `server 10.0.0.1:80`.
    pub members: BTreeMap<String, u64>,
    /// The digest of everything else.
    pub rest: u64,
}

/// What an instance requires of the advertisements that it receives.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct AdvertRules {
    /// The digest of each setting that must match the sender's, by its name.
    pub matching: BTreeMap<String, u64>,
    /// The digests of the keys of `auth_hmac`.
    pub keys: BTreeSet<u64>,
    /// True if unsigned advertisements are rejected.
    pub requires_signature: bool,
}

impl Section {
    /// Returns the differences to `planned`. Added and removed members are left to the caller.
    pub fn compare(&self, planned: &Self, subject: &str) -> Vec<Difference> {
        let mut differences = Vec::new();
        for (&setting, old) in &self.named {
            if let Some(new) = planned.named.get(&setting).filter(|new| *new != old) {
                let (subject, old, new) = (subject.to_owned(), old.clone(), new.clone());
                differences.push(Difference::Named { subject, setting, old, new });
            }
        }
        for (member, old) in &self.members {
            if planned.members.get(member).is_some_and(|new| new != old) {
                differences.push(Difference::Other(format!("{member} of {subject}")));
            }
        }
        if self.rest != planned.rest {
            differences.push(Difference::Other(subject.to_owned()));
        }
        differences
    }
}

/// Returns a hash that is the same in every process of this release.
pub fn digest(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Like [`digest`] for the types of a configuration that lack `Hash`. It covers every field that `Debug` shows, except for
/// the places in the file, so a field that is added later needs no code here.
pub fn digest_of_fields(value: &impl Debug) -> u64 {
    let text = format!("{value:?}");
    let mut parts = text.split("Place { line: ");
    let mut kept = Vec::from_iter(parts.next());
    for part in parts {
        kept.push(part.split_once('}').map_or(part, |(_place, rest)| rest));
    }
    digest(&kept)
}

#[cfg(test)]
mod tests {
    use lvs_core::conf::{At, Place};

    use super::*;

    #[test]
    fn moved_line_keeps_its_digest() {
        let at = |value: u8, line| At { value, place: Place { line, ..Place::NONE } };
        let original = digest_of_fields(&[at(1, 1), at(2, 2)]);
        assert_eq!(digest_of_fields(&[at(1, 7), at(2, 80)]), original);
        assert_ne!(digest_of_fields(&[at(1, 1), at(3, 2)]), original);
    }
}
