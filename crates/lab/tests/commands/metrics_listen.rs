//! `--metrics-listen`: metrics over HTTP.

use lab::fixtures::tcpcheck_director::{TCPCHECK, two_servers};
use lab::fixtures::vrrp_routers::{VRRPD, file, router};
use lab::{Host, SECONDS, wait};

/// Returns the HTTP response to `GET /metrics` on a local port.
fn scrape(host: &Host, port: u16) -> String {
    let script = format!(
        "exec 3<>/dev/tcp/127.0.0.1/{port}; printf 'GET /metrics HTTP/1.1\\r\\nHost: x\\r\\n\\r\\n' >&3; cat <&3"
    );
    host.run(&["bash", "-c", script.as_str()]).stdout
}

#[test]
fn daemons_serve_metrics_over_http() {
    let host = router(&(file(100, "") + &two_servers("")));
    let _vrrpd = host.spawn(&format!("{VRRPD} --metrics-listen 9112"));
    let watch = TCPCHECK.replace("/run/checks.conf", "/etc/vrrp.conf");
    let _watch = host.spawn(&format!("{watch} --metrics-listen 127.0.0.1:9113"));
    for (port, metric) in [(9112, "vrrpd_state{"), (9113, "tcpcheck_")] {
        wait(10 * SECONDS, metric, || {
            let response = scrape(&host, port);
            response.starts_with("HTTP/1.1 200 OK\r\n") && response.contains(metric)
        });
    }
}
