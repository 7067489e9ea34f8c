//! Checks the size of the connection table (`conn_tab_bits`, `conn_lfactor`) and the limits on connections.

use lvs_core::sys::sysctl::Key;
use lvs_protocol::findings::Severity;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

use super::entry::{Entry, FIX_COMMAND, Target, is_nearly_full};
use super::host_state::Host;

/// Above this average chain length, lookups in the connection table cost measurable CPU time.
const MAX_CONNECTIONS_PER_BUCKET: i64 = 4;
/// The largest `conn_tab_bits` that every kernel accepts. Older ones fall back to 12 when given more.
const PORTABLE_TABLE_BITS: i32 = 20;
/// The largest `conn_tab_bits` that is advised for a resizable connection table, which only allocates what it uses.
const RESIZABLE_TABLE_BITS: i32 = 24;
const DEFAULT_LOAD_FACTOR: i32 = -4;

/// Checks the connection table, `conn_max` and `nf_conntrack_max`.
pub(super) fn check(host: &Host) -> Vec<Entry> {
    let mut entries = vec![table_size(host)];
    entries.extend(host.load_factor.map(|factor| load_factor(factor, host.connections)));
    entries.extend(
        host.connection_limit.map(|max| limit("conn_max", &IpvsSysctl::ConnMax.key(), host.connections, max)),
    );
    let conntrack_max = Key::path("net/netfilter/nf_conntrack_max");
    let tracked = host.conntrack.filter(|(count, max)| *count > 0 && *max > 0);
    entries.extend(tracked.map(|(count, max)| limit("nf_conntrack_max", &conntrack_max, count, max)));
    entries
}

fn table_size(host: &Host) -> Entry {
    let (connections, buckets) = (i64::from(host.connections), 1_i64 << host.table_bits);
    let (usage, advised) = match host.load_factor {
        Some(_) => (
            format!("{connections} connections in a table that grows to {buckets} buckets"),
            RESIZABLE_TABLE_BITS,
        ),
        None => (format!("{connections} connections in {buckets} hash buckets"), PORTABLE_TABLE_BITS),
    };
    let mut entry = Entry::new("conn_tab_bits", "ip_vs.conn_tab_bits", host.table_bits, &usage);
    if connections <= buckets * MAX_CONNECTIONS_PER_BUCKET || host.table_bits >= advised {
        return entry;
    }
    let meaning = format!("{usage}: every packet searches a chain of {} entries", connections / buckets);
    let (target, fix) = if host.is_built_in {
        (Target::Manual, format!("add ip_vs.conn_tab_bits={advised} to the kernel command line and reboot"))
    } else {
        (Target::ModuleOption, format!("{FIX_COMMAND}, then reboot or reload the ip_vs module"))
    };
    entry.setting.advised = Some(advised);
    Entry { target, ..entry.problem(Severity::Warning, &meaning, fix) }
}

fn load_factor(factor: i32, connections: i32) -> Entry {
    /// The smallest size of a resizable table.
    const MIN_BUCKETS: i64 = 256;
    let meaning = "the connection table grows with the load, up to conn_tab_bits";
    let entry = Entry::sysctl(
        "conn_lfactor",
        IpvsSysctl::ConnLfactor.key(),
        factor,
        meaning,
        factor == DEFAULT_LOAD_FACTOR,
    );
    let chain = 1_i64 << factor.clamp(0, 8);
    if chain <= MAX_CONNECTIONS_PER_BUCKET
        || i64::from(connections) <= MIN_BUCKETS * MAX_CONNECTIONS_PER_BUCKET
    {
        return entry;
    }
    let meaning = format!("the connection table only grows at {chain} connections per bucket");
    entry.advise(Severity::Warning, &meaning, DEFAULT_LOAD_FACTOR)
}

/// Checks a limit on connections. It protects the host's memory, so `--fix` does not raise it.
fn limit(name: &'static str, key: &Key, used: i32, max: i32) -> Entry {
    let usage = format!("{used} of at most {max} connections are in use");
    let entry = Entry::new(name, key, max, &usage);
    if !is_nearly_full(used, max) {
        return entry;
    }
    let severity = if used >= max { Severity::Error } else { Severity::Warning };
    let meaning = format!("{usage}; at the limit the kernel drops new connections");
    entry.advise(severity, &meaning, used.max(max).saturating_mul(4).max(1 << 16))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host(connections: i32) -> Host {
        Host { connections, table_bits: 12, ..Host::default() }
    }

    #[test]
    fn larger_table_is_advised_only_under_load_and_within_the_kernels_range() {
        assert_eq!(table_size(&host(16_384)).setting.advised, None);
        assert_eq!(table_size(&host(40_000)).setting.advised, Some(20));
        assert_eq!(table_size(&Host { load_factor: Some(-4), ..host(40_000) }).setting.advised, Some(24));
        assert_eq!(table_size(&Host { table_bits: 22, ..host(i32::MAX) }).setting.advised, None);
        let built_in = table_size(&Host { is_built_in: true, ..host(40_000) });
        assert_eq!(built_in.target, Target::Manual);
    }

    #[test]
    fn load_factor_is_reported_when_it_keeps_chains_long() {
        let advised = [(2, 100_000), (6, 100), (6, 100_000)]
            .map(|(factor, count)| load_factor(factor, count).setting.advised);
        assert_eq!(advised, [None, None, Some(-4)]);
    }

    #[test]
    fn connection_limits_are_reported_but_not_raised() {
        let at = |used| limit("conn_max", &IpvsSysctl::ConnMax.key(), used, 1000);
        assert_eq!(
            [899, 900, 1000].map(|used| at(used).setting.severity),
            [Severity::Ok, Severity::Warning, Severity::Error]
        );
        assert_eq!(at(1000).target, Target::Manual);
    }
}
