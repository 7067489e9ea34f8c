//! The form of a [`DrainList`] in the state file and in the file that outlasts a reboot.

use std::collections::{BTreeMap, BTreeSet};

use lvs_core::sys::resolver::Hosts;
use lvs_protocol::tcpcheck::{Drained, InvalidServer};
use serde::{Deserialize, Serialize};

use super::drain_list::DrainList;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedDrains {
    /// The lines of a drain file.
    drained: String,
    /// The entries of `drained` that belong to a roll.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    drained_by_roll: Vec<String>,
    /// The drained servers whose evacuation has finished.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    evacuated: Vec<String>,
    /// The drained servers that an evacuation has removed from their firewall marks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    out_of_marks: Vec<String>,
    /// Like `evacuated` and `out_of_marks`, but not shared. An older release would share those, so it loads a plain drain.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    evacuated_here: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    out_of_marks_here: Vec<String>,
    /// While drains are shared: when each server was last drained or resumed, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    drain_stamps: BTreeMap<String, u64>,
    /// The host names of the drained servers, with the addresses that the entries above refer to.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    drained_names: Hosts,
}

impl From<&DrainList> for SavedDrains {
    fn from(drains: &DrainList) -> Self {
        let names = |servers: &BTreeSet<Drained>| servers.iter().map(ToString::to_string).collect();
        Self {
            drained: drains.to_string(),
            drained_by_roll: names(drains.of_rolls()),
            evacuated: names(&(drains.evacuated() - drains.unshared())),
            out_of_marks: names(&(drains.out_of_marks() - drains.unshared())),
            evacuated_here: names(&(drains.evacuated() & drains.unshared())),
            out_of_marks_here: names(&(drains.out_of_marks() & drains.unshared())),
            drain_stamps: drains
                .stamps()
                .iter()
                .map(|(server, stamp)| (server.to_string(), *stamp))
                .collect(),
            drained_names: drains.drained_names(),
        }
    }
}

impl TryFrom<SavedDrains> for DrainList {
    type Error = InvalidServer;

    fn try_from(saved: SavedDrains) -> Result<Self, InvalidServer> {
        let (mut drains, invalid) = Self::parse(&saved.drained);
        if let Some((_, why)) = invalid.into_iter().next() {
            return Err(why);
        }

        let servers = |names: Vec<String>| names.into_iter().filter_map(|name| name.parse::<Drained>().ok());
        for server in servers(saved.drained_by_roll) {
            drains.add_for_roll(server);
        }
        for server in servers(saved.evacuated) {
            drains.finish_evacuation(server);
        }
        for server in servers(saved.out_of_marks) {
            drains.leave_marks(server);
        }
        for server in servers(saved.evacuated_here) {
            drains.without_sharing(server, Self::finish_evacuation);
        }
        for server in servers(saved.out_of_marks_here) {
            drains.without_sharing(server, Self::leave_marks);
        }
        for (server, stamp) in saved.drain_stamps {
            drains.stamps_mut().extend(server.parse().ok().map(|server| (server, stamp)));
        }
        Ok(drains.with_names(saved.drained_names))
    }
}
