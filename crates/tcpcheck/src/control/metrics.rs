//! The Prometheus metrics of the daemon.

use std::fmt::Display;

use lvs_core::prometheus::{Kind, Labels, Metrics};
use lvs_protocol::tcpcheck::{Server, Service, Status};

use crate::checks::latency_histogram::{BOUNDS, Histogram};
use crate::monitor::Monitor;

/// Formats the metrics in Prometheus text format. `is_unsaved` is `None` without `--rules`.
pub(crate) fn metrics(monitor: &Monitor, status: &Status, is_unsaved: Option<bool>) -> String {
    let mut out = Metrics::default();
    out.family("tcpcheck_quorum", Kind::Gauge, "1 if the virtual server has its quorum.");
    for service in &status.services {
        out.sample("tcpcheck_quorum", &labels(service), u8::from(service.quorum));
    }
    let help = "1 if the real servers are up, but no longer respond at the VIP.";
    out.family("tcpcheck_vip_unreachable", Kind::Gauge, help);
    for service in &status.services {
        out.sample("tcpcheck_vip_unreachable", &labels(service), u8::from(service.vip_unreachable));
    }
    let mut servers = |name: &str, help: &str, value: fn(&Server) -> u32| {
        out.family(name, Kind::Gauge, help);
        for service in &status.services {
            let labels = labels(service);
            service
                .servers
                .iter()
                .for_each(|s| out.sample(name, &labels.with("server", &s.address), value(s)));
        }
    };
    servers("tcpcheck_server_up", "1 if the real server is up.", |s| s.up.into());
    servers("tcpcheck_server_weight", "Weight of the real server while it is up.", |s| s.weight);
    servers("tcpcheck_server_drained", "1 if the real server is drained.", |s| s.drained.into());
    let suspected = |s: &Server| s.suspected.is_some().into();
    servers("tcpcheck_server_suspected", "1 if new clients are diverted from the real server.", suspected);
    out.family("tcpcheck_tries_total", Kind::Counter, "Check attempts since startup.");
    for (result, n) in [("passed", monitor.checks.latencies.count()), ("failed", monitor.checks.failures)] {
        out.sample("tcpcheck_tries_total", &Labels::default().with("result", result), n);
    }
    out.single("tcpcheck_in_flight", Kind::Gauge, "Check attempts in progress.", status.in_flight);
    if let Some(is_unsaved) = is_unsaved {
        let help = "1 if the running table has changes that the rules file lacks.";
        out.single("tcpcheck_table_unsaved", Kind::Gauge, help, u8::from(is_unsaved));
    }
    latencies(&mut out, &monitor.checks.latencies);
    status.notify.write_metrics("tcpcheck", &mut out);
    out.text()
}

fn labels(service: &Service) -> Labels {
    Labels::default().with("service", &service.name)
}

fn latencies(out: &mut Metrics, h: &Histogram) {
    out.family("tcpcheck_latency_seconds", Kind::Histogram, "Duration of passed check attempts.");
    let bucket = |bound: &dyn Display| Labels::default().with("le", bound);
    for (bound, n) in BOUNDS.iter().zip(h.cumulative()) {
        out.sample("tcpcheck_latency_seconds_bucket", &bucket(bound), n);
    }
    out.sample("tcpcheck_latency_seconds_bucket", &bucket(&"+Inf"), h.count());
    out.sample("tcpcheck_latency_seconds_sum", &Labels::default(), h.sum());
    out.sample("tcpcheck_latency_seconds_count", &Labels::default(), h.count());
}
