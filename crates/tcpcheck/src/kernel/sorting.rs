//! Puts the servers of hashed services back into address order after another program has added some.
//!
//! Sorting moves clients, so a service keeps the order that it had when the daemon started, for as long as that lasts.

use std::collections::{BTreeMap, BTreeSet};

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::sys::netlink::ipvs::Client;

use super::{hash_order, listings, pause};

/// The orders that may differ from that of the addresses.
pub(super) struct Sorting {
    /// True with `--announce`, whose directors are all active and must agree on `mh` at once.
    is_announcing: bool,
    /// The services that were unsorted at the start, with their orders. `None` until they have been read.
    inherited: Option<BTreeMap<ServiceKey, Vec<Endpoint>>>,
    to_review: BTreeSet<ServiceKey>,
}

impl Sorting {
    pub(super) fn new(is_announcing: bool) -> Self {
        Self { is_announcing, inherited: None, to_review: BTreeSet::new() }
    }

    /// Records the orders of the table that the daemon has found. Only the first call counts.
    pub(super) fn inherit(&mut self, client: &mut Client, found: &Table) {
        if self.inherited.is_some() {
            return;
        }

        let inherited = self.inherited.insert(BTreeMap::new());
        for (key, entry) in found.services.iter().filter(|(_, entry)| entry.service.hashing().is_some()) {
            if self.is_announcing && entry.service.is_consistent() {
                self.to_review.insert(*key);
                continue;
            }
            let order = read_order(client, key);
            if !hash_order::misplaced(&order).is_empty() {
                inherited.insert(*key, order);
            }
        }
    }

    /// Lets the next [`Self::sort`] look at these hashed services.
    pub(super) fn review(&mut self, keys: impl Iterator<Item = ServiceKey>) {
        self.to_review.extend(keys);
    }

    /// Sorts those of the selected services that need it. Returns the ones in which the kernel has refused an operation.
    pub(super) fn sort(
        &mut self,
        client: &mut Client,
        table: &Table,
        is_selected: impl Fn(&ServiceKey) -> bool,
    ) -> Vec<ServiceKey> {
        let (keys, mut failed) = (std::mem::take(&mut self.to_review), Vec::new());
        let Some(inherited) = &mut self.inherited else { return failed };
        for key in keys.into_iter().filter(is_selected) {
            let order = read_order(client, &key);
            if inherited.get(&key).is_some_and(|before| hash_order::is_part_of(&order, before)) {
                continue;
            }

            inherited.remove(&key);
            let ops = hash_order::sort(key, &order, table);
            if !ops.is_empty() && pause::without_expiry(|| client.apply(&ops)).iter().any(Result::is_err) {
                failed.push(key);
            }
        }
        failed
    }
}

fn read_order(client: &mut Client, key: &ServiceKey) -> Vec<Endpoint> {
    listings::read(client, key, None).unwrap_or_default().iter().map(|found| found.endpoint).collect()
}
