//! One checked setting, as `ipvsctl settings` prints it.

use lvs_core::addr::Family;
use lvs_core::ipvs::sysctl_advice;
use lvs_core::sys::sysctl::Key;
use lvs_protocol::findings::{Setting, Severity};
use lvs_protocol::ipvs_sysctl;
use lvs_protocol::sysctl_command::set_permanently;

pub(super) const EXPIRE_NODEST_CONN: &str = "expire_nodest_conn";
/// The command that applies the advised values.
pub(super) const FIX_COMMAND: &str = "ipvsctl settings --fix --persist";

/// What `--fix` and `--persist` may do with a setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Target {
    /// A sysctl. `--fix` writes the advised value, and `--persist` stores the lasting one if `persist` is true.
    Sysctl { key: Key, persist: bool },
    /// An option of the `ip_vs` module, which `--fix --persist` stores for the next time it is loaded.
    ModuleOption,
    /// A setting that only the administrator can change safely.
    Manual,
}

/// A checked setting, and what the command may do with it.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub setting: Setting<&'static str>,
    pub target: Target,
    /// The value that `--persist` stores. It differs from the current one while that is temporary.
    pub lasting_value: i32,
}

impl Entry {
    /// Creates a healthy entry that `--fix` and `--persist` leave alone.
    pub(super) fn new(name: &'static str, key: &(impl ToString + ?Sized), value: i32, meaning: &str) -> Self {
        let (key, meaning) = (key.to_string(), meaning.to_owned());
        let setting = Setting { name, value, meaning, advised: None, key, severity: Severity::Ok, fix: None };
        Self { setting, target: Target::Manual, lasting_value: value }
    }

    /// Creates a healthy entry for a sysctl that `--fix` may write.
    pub(super) fn sysctl(name: &'static str, key: Key, value: i32, meaning: &str, persist: bool) -> Self {
        let entry = Self::new(name, &key, value, meaning);
        Self { target: Target::Sysctl { key, persist }, ..entry }
    }

    /// Records the value that the sysctl has once tcpcheck has restored it.
    pub(super) fn set_lasting_value(&mut self, value: i32) {
        self.lasting_value = value;
        if value == 0 && self.setting.value != 0 {
            "tcpcheck has turned it on for a failed server, a roll or an evacuation; --persist saves 0"
                .clone_into(&mut self.setting.meaning);
        }
    }

    /// Marks the entry as a problem that the value `advised` solves.
    pub(super) fn advise(mut self, severity: Severity, meaning: &str, advised: i32) -> Self {
        let fix = match self.target {
            Target::Manual => set_permanently(&self.setting.key, advised),
            _ => FIX_COMMAND.to_owned(),
        };
        self.setting.advised = Some(advised);
        self.problem(severity, meaning, fix)
    }

    /// Marks the entry as a problem that `fix` solves.
    pub(super) fn problem(self, severity: Severity, meaning: &str, fix: String) -> Self {
        let setting = Setting { severity, meaning: meaning.to_owned(), fix: Some(fix), ..self.setting };
        Self { setting, ..self }
    }
}

impl From<sysctl_advice::Setting> for Entry {
    fn from(sysctl_advice::Setting { name, value, meaning, advised }: sysctl_advice::Setting) -> Self {
        let meaning = match name {
            EXPIRE_NODEST_CONN => format!("{meaning}; {}", sysctl_advice::EXPIRE_NODEST_CONN_RULE),
            _ => meaning,
        };
        let entry = Self::sysctl(name, ipvs_sysctl::key_of(name), value, &meaning, true);
        match advised {
            Some(advised) => entry.advise(Severity::Advice, &meaning, advised),
            None => entry,
        }
    }
}

/// Returns the key of a limit of the neighbour table.
pub(super) fn neighbour_key(family: Family, name: &str) -> Key {
    let version = if family == Family::Inet { "ipv4" } else { "ipv6" };
    Key::path(&format!("net/{version}/neigh/default/{name}"))
}

/// Returns true if at least 90 % of a limit is in use.
pub(super) fn is_nearly_full(used: i32, limit: i32) -> bool {
    i64::from(used) * 10 >= i64::from(limit) * 9
}
