//! Tests of the Prometheus metrics.

use super::*;

#[test]
fn metrics_use_prometheus_text_format() {
    let mut b = Fixture::new(&pair(""));
    b.pass_server("10.0.0.1");
    b.fail_server("10.0.0.2");
    let status = snapshot(&b.monitor, 3, 100, true, b.now);
    let text = crate::control::metrics::metrics(&b.monitor, &status, None);
    let lines = [
        "# HELP tcpcheck_quorum 1 if the virtual server has its quorum.",
        "# TYPE tcpcheck_quorum gauge",
        "tcpcheck_quorum{service=\"10.0.0.100:80\"} 1",
        "# HELP tcpcheck_vip_unreachable 1 if the real servers are up, but no longer respond at the VIP.",
        "# TYPE tcpcheck_vip_unreachable gauge",
        "tcpcheck_vip_unreachable{service=\"10.0.0.100:80\"} 0",
        "# HELP tcpcheck_server_up 1 if the real server is up.",
        "# TYPE tcpcheck_server_up gauge",
        "tcpcheck_server_up{service=\"10.0.0.100:80\",server=\"10.0.0.1:80\"} 1",
        "tcpcheck_server_up{service=\"10.0.0.100:80\",server=\"10.0.0.2:80\"} 0",
        "# HELP tcpcheck_server_weight Weight of the real server while it is up.",
        "# TYPE tcpcheck_server_weight gauge",
        "tcpcheck_server_weight{service=\"10.0.0.100:80\",server=\"10.0.0.1:80\"} 1",
        "tcpcheck_server_weight{service=\"10.0.0.100:80\",server=\"10.0.0.2:80\"} 1",
        "# HELP tcpcheck_server_drained 1 if the real server is drained.",
        "# TYPE tcpcheck_server_drained gauge",
        "tcpcheck_server_drained{service=\"10.0.0.100:80\",server=\"10.0.0.1:80\"} 0",
        "tcpcheck_server_drained{service=\"10.0.0.100:80\",server=\"10.0.0.2:80\"} 0",
        "# HELP tcpcheck_server_suspected 1 if new clients are diverted from the real server.",
        "# TYPE tcpcheck_server_suspected gauge",
        "tcpcheck_server_suspected{service=\"10.0.0.100:80\",server=\"10.0.0.1:80\"} 0",
        "tcpcheck_server_suspected{service=\"10.0.0.100:80\",server=\"10.0.0.2:80\"} 0",
        "# HELP tcpcheck_tries_total Check attempts since startup.",
        "# TYPE tcpcheck_tries_total counter",
        "tcpcheck_tries_total{result=\"passed\"} 1",
        "tcpcheck_tries_total{result=\"failed\"} 2",
        "# HELP tcpcheck_in_flight Check attempts in progress.",
        "# TYPE tcpcheck_in_flight gauge",
        "tcpcheck_in_flight 3",
        "# HELP tcpcheck_latency_seconds Duration of passed check attempts.",
        "# TYPE tcpcheck_latency_seconds histogram",
        "tcpcheck_latency_seconds_bucket{le=\"0.0001\"} 0",
    ];
    let end = "tcpcheck_latency_seconds_bucket{le=\"10\"} 1\ntcpcheck_latency_seconds_bucket{le=\"+Inf\"} 1\n\
               tcpcheck_latency_seconds_sum 0.001\ntcpcheck_latency_seconds_count 1\n";
    assert!(text.starts_with(&(lines.join("\n") + "\n")) && text.contains(end), "{text}");
    b.reload(&pair("").replace("10.0.0.", "10.1.0."));
    let mut status = snapshot(&b.monitor, 0, 0, true, b.now);
    let after = crate::control::metrics::metrics(&b.monitor, &status, None);
    let mut tries = lines.iter().filter(|line| line.starts_with("tcpcheck_tries"));
    assert!(
        tries.all(|line| after.contains(line)) && after.contains(end),
        "counters survive a reload: {after}"
    );
    status.services[0].name = "group \"web\"".to_owned();
    let text = crate::control::metrics::metrics(&b.monitor, &status, None);
    assert!(text.contains("tcpcheck_quorum{service=\"group \\\"web\\\"\"} 1\n"), "{text}");
}
