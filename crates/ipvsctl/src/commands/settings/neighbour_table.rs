//! Checks that the neighbour (ARP) table has room for all real servers: `gc_thresh2` and `gc_thresh3`.

use lvs_protocol::findings::Severity;

use super::entry::{Entry, is_nearly_full, neighbour_key};
use super::host_state::Neighbours;

const DEFAULT_NEIGHBOUR_LIMIT: i32 = 1024;
const MIN_ADVISED_NEIGHBOURS: i32 = 8192;

pub(super) fn neighbour_limits(table: &Neighbours) -> Vec<Entry> {
    let Neighbours { family, servers, entries, soft_limit, hard_limit, is_writable } = *table;
    let usage =
        format!("the neighbour table has {entries} entries, and {servers} real servers need one each");
    let entry = |name, value| {
        let key = neighbour_key(family, name);
        if is_writable {
            Entry::sysctl(name, key, value, &usage, hard_limit > DEFAULT_NEIGHBOUR_LIMIT)
        } else {
            Entry::new(name, &key, value, &usage)
        }
    };
    let (mut soft, mut hard) = (entry("gc_thresh2", soft_limit), entry("gc_thresh3", hard_limit));
    let needed = servers.max(entries);
    if is_nearly_full(needed, hard_limit) {
        let advised = needed.saturating_mul(4).max(MIN_ADVISED_NEIGHBOURS);
        let meaning = format!("{usage}; beyond the limit of {hard_limit}, healthy servers are unreachable");
        hard = hard.advise(Severity::Warning, &meaning, advised);
        if soft_limit < advised / 2 {
            soft = soft.advise(
                Severity::Advice,
                "above this size the kernel evicts recently used entries",
                advised / 2,
            );
        }
    }
    let mut limits = vec![soft, hard];
    for fix in limits.iter_mut().filter_map(|entry| entry.fix.as_mut()).filter(|_| !is_writable) {
        fix.push_str(", in the host's initial network namespace");
    }
    limits
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;

    use super::*;

    #[test]
    fn neighbour_limits_are_never_lowered() {
        let advised = |servers, entries, soft_limit, hard_limit| {
            let table = Neighbours {
                family: Family::Inet,
                servers,
                entries,
                soft_limit,
                hard_limit,
                is_writable: true,
            };
            neighbour_limits(&table).iter().map(|entry| entry.advised).collect::<Vec<_>>()
        };
        assert_eq!(advised(500, 600, 512, 1024), [None, None]);
        assert_eq!(advised(1300, 10, 512, 1024), [Some(4096), Some(8192)]);
        assert_eq!(advised(2, 1020, 65_536, 1024), [None, Some(8192)]);
        assert_eq!(advised(1300, 1300, 512, 65_536), [None, None]);
    }
}
