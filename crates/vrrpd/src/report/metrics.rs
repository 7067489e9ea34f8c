//! Formats a [`Report`] in the Prometheus text format.

use lvs_core::prometheus::{Kind, Labels, Metrics};
use lvs_protocol::checksums::Part;
use lvs_protocol::vrrpd::{
    Agreement, ConnectionSync, OtherDirector, Report, Router, SyncState, Tracker, TrackerEffect,
};

use crate::protocol::event::State;

/// Returns the samples of one instance, each with the given labels and any of its own.
type Samples = fn(&Router, &Labels) -> Vec<(Labels, f64)>;

/// A metric family: name, type, help text and samples.
type Family = (&'static str, Kind, &'static str, Samples);

/// Defines a family with one sample per instance. Counts stay exact up to 2^53.
macro_rules! plain {
    ($name:literal, $kind:ident, $help:literal, $value:expr) => {
        ($name, Kind::$kind, $help, |r, l| {
            let value: fn(&Router) -> f64 = $value;
            vec![(l.clone(), value(r))]
        })
    };
}

const FAMILIES: &[Family] = &[
    ("vrrpd_state", Kind::Gauge, "1 for the state that the instance is in, 0 for the others.", |r, l| {
        let is = |name| f64::from(u8::from(r.state.name() == name));
        State::ALL.iter().map(|s| (l.with("state", s.name()), is(s.name()))).collect()
    }),
    plain!("vrrpd_state_since_timestamp_seconds", Gauge, "When the state was entered.", |r| r.since),
    plain!("vrrpd_priority", Gauge, "The effective priority.", |r| r.priority.into()),
    plain!("vrrpd_base_priority", Gauge, "The configured priority.", |r| r.base_priority.into()),
    plain!("vrrpd_addresses_unset", Gauge, "VIPs that the master could not set.", |r| {
        r.unset.len() as f64
    }),
    plain!("vrrpd_routes_unset", Gauge, "Routes and rules that a master could not set.", |r| {
        r.unset_routes.len() as f64
    }),
    plain!(
        "vrrpd_addresses_contested",
        Gauge,
        "Addresses of a master for which other hosts answer too.",
        |r| { r.rivals.len() as f64 }
    ),
    ("vrrpd_tracked_fault", Kind::Gauge, "1 while the tracker causes a fault.", |r, l| {
        let labels = |t: &Tracker| l.with("kind", t.kind).with("name", &t.name);
        r.tracked.iter().map(|t| (labels(t), f64::from(u8::from(t.effect == TrackerEffect::Fault)))).collect()
    }),
    ("vrrpd_peer_priority", Kind::Gauge, "The priority in a peer's last advertisement.", |r, l| {
        r.peers.iter().map(|p| (l.with("peer", p.address), f64::from(p.priority))).collect()
    }),
    (
        "vrrpd_peer_last_advertisement_age_seconds",
        Kind::Gauge,
        "Time since a peer's last advertisement.",
        |r, l| r.peers.iter().map(|p| (l.with("peer", p.address), p.age)).collect(),
    ),
    plain!("vrrpd_advertisements_sent_total", Counter, "Advertisements sent.", |r| r.counters.sent as f64),
    plain!("vrrpd_send_errors_total", Counter, "Advertisements that the kernel refused to send.", |r| {
        r.counters.send_errors as f64
    }),
    plain!("vrrpd_advertisements_received_total", Counter, "Advertisements received and accepted.", |r| {
        r.counters.received as f64
    }),
    plain!("vrrpd_priority_zero_received_total", Counter, "Accepted advertisements with priority 0.", |r| {
        r.counters.received_zero as f64
    }),
    plain!("vrrpd_other_addresses_total", Counter, "Advertisements with another list of addresses.", |r| {
        r.counters.other_vips as f64
    }),
    plain!(
        "vrrpd_gratuitous_arp_sent_total",
        Counter,
        "Gratuitous ARP and neighbour advertisements sent.",
        |r| { r.counters.garps as f64 }
    ),
    plain!("vrrpd_became_master_total", Counter, "Times the instance became master.", |r| {
        r.counters.became_master as f64
    }),
    plain!(
        "vrrpd_addresses_restored_total",
        Counter,
        "Addresses, routes and rules restored after someone else removed them.",
        |r| r.counters.restored as f64
    ),
    ("vrrpd_packets_rejected_total", Kind::Counter, "Rejected packets, by reason.", |r, l| {
        r.rejected.iter().map(|(why, n)| (l.with("reason", why), *n as f64)).collect()
    }),
];

/// Formats all metrics of a report in the Prometheus text format.
pub fn render(report: &Report) -> String {
    let mut out = Metrics::default();
    out.family("vrrpd_info", Kind::Gauge, "The program's version.");
    out.sample("vrrpd_info", &Labels::default().with("version", &report.version), 1);
    for (family, kind, help, samples) in FAMILIES {
        out.family(family, *kind, help);
        for r in &report.instances {
            let labels = Labels::default().with("instance", &r.name).with("interface", &r.interface);
            for (labels, value) in samples(r, &labels.with("vrid", r.vrid)) {
                out.sample(family, &labels, value);
            }
        }
    }
    if let Some(sync) = &report.connection_sync {
        write_sync(sync, &mut out);
    }
    if let Some(directors) = &report.directors {
        write_directors(directors, &mut out);
    }
    report.notify.write_metrics("vrrpd", &mut out);
    out.text()
}

fn write_directors(directors: &[OtherDirector], out: &mut Metrics) {
    let name = "vrrpd_director_differs";
    out.family(
        name,
        Kind::Gauge,
        "1 if another director differs in this part, and has differed for a minute.",
    );
    for director in directors.iter().filter(|director| director.state != Agreement::Unknown) {
        let labels = Labels::default().with("peer", director.address);
        for part in Part::ALL {
            let differs = director.has_lasting_difference() && director.differences.contains(part);
            out.sample(name, &labels.with("part", part), u8::from(differs));
        }
    }
}

fn write_sync(sync: &ConnectionSync, out: &mut Metrics) {
    let labels = Labels::default().with("interface", &sync.interface);
    let name = "vrrpd_backup_in_sync";
    out.family(name, Kind::Gauge, "1 if the backup has confirmed that it has all connections.");
    out.sample(name, &labels, u8::from(sync.in_sync));
    let name = "vrrpd_connection_sync_state";
    out.family(name, Kind::Gauge, "1 for the current state of connection sync, 0 for the others.");
    for &state in SyncState::ALL {
        out.sample(name, &labels.with("state", state), u8::from(sync.state == state));
    }
    let name = "vrrpd_connection_sync_transfers_total";
    out.family(name, Kind::Counter, "Complete transfers of the connection table, sent or received.");
    out.sample(name, &labels, sync.transfers);
}
