//! Detects blocks with the same name, and instances with the same VRID.

use std::collections::HashMap;

use crate::addr::Family;
use crate::conf::findings::Findings;
use crate::conf::model::{Instance, LeftOut};
use crate::conf::schema::block_names::{INSTANCE, SERVER_GROUP, SYNC_GROUP};
use crate::conf::{At, Place};

/// Keeps the first block of each name, as keepalived does. A duplicate instance or sync group is an error there too.
/// keepalived accepts other duplicates silently, so they are only warnings.
pub(super) fn drop_duplicates<T>(
    findings: &mut Findings,
    what: &'static str,
    list: &mut Vec<T>,
    left: &mut Vec<LeftOut>,
    name: fn(&T) -> &At<String>,
) {
    findings.set_block(Some(what));
    let mut seen: HashMap<String, Place> = HashMap::new();
    list.retain(|item| {
        let name = name(item);
        match seen.get(&name.value) {
            Some(first) => {
                let message = format!("{what} {} is already defined; this one is left out", name.value);
                let finding = if ![INSTANCE, SYNC_GROUP].contains(&what) {
                    findings.warning("duplicate-name", name.place, message)
                } else {
                    findings.error("duplicate-name", name.place, message)
                };
                finding.help("give it another name").related_location("first defined here", *first);
                false
            }
            None => {
                seen.insert(name.value.clone(), name.place);
                true
            }
        }
    });
    // Errors in a duplicate must not mark the name of the first block as left out.
    if what != SERVER_GROUP {
        left.retain(|l| l.block != what || seen.get(&l.name).is_none_or(|first| *first == l.place));
    }
}

/// Leaves out an instance whose VRID is already used on its interface, unless their advertisements are distinguishable.
pub(super) fn reject_duplicate_vrids(
    findings: &mut Findings,
    instances: &mut Vec<Instance>,
    left: &mut Vec<LeftOut>,
) {
    let mut seen: HashMap<(u8, Family, Option<String>), Vec<usize>> = HashMap::new();
    let mut kept: Vec<Instance> = Vec::with_capacity(instances.len());
    for i in instances.drain(..) {
        let interface = i.interface.as_ref().map(|i| i.value.clone());
        let same = seen.entry((i.vrid.value, i.family.value, interface)).or_default();
        let Some(first) = same.iter().map(|at| &kept[*at]).find(|first| !are_distinguishable(first, &i))
        else {
            same.push(kept.len());
            kept.push(i);
            continue;
        };
        let name = &i.name.value;
        let message = format!(
            "{name} and {} both use VRID {} on interface {}; {name} is left out",
            first.name.value,
            i.vrid.value,
            i.interface.as_ref().map_or("(none)", |i| i.as_str())
        );
        findings
            .error("duplicate-vrid", i.vrid.place, message)
            .help("give one of them another virtual_router_id, on all routers of the instance")
            .related_location("the first is here", first.vrid.place);
        left.push(LeftOut::named(INSTANCE, name.clone(), i.name.place, 1));
    }
    *instances = kept;
}

/// Returns true if no advertisement can match both instances. Measured with keepalived 2.2.7 and 2.3.3.
fn are_distinguishable(a: &Instance, b: &Instance) -> bool {
    let peers = |i: &Instance| i.unicast.iter().flat_map(|u| &u.peers).map(|p| *p.addr).collect::<Vec<_>>();
    let sources = [a, b].map(|i| i.source.map(|s| s.value));
    match (peers(a), peers(b)) {
        (ours, theirs) if ours.is_empty() && theirs.is_empty() => *a.mcast_group != *b.mcast_group,
        (ours, theirs) if ours.is_empty() || theirs.is_empty() => true,
        (ours, theirs) => {
            !ours.iter().any(|p| theirs.contains(p))
                || sources.iter().all(Option::is_some) && sources[0] != sources[1]
        }
    }
}
