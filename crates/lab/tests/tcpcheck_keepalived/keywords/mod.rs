//! Individual health check keywords, each compared with keepalived.

mod ha_suspend;
mod http_digest;
mod log_all_failures;
mod misc_dynamic;
mod omega;

use lab::fixtures::checker_pair::check;

fn connect(port: u16) -> String {
    check("TCP_CHECK", &format!("connect_port {port}"))
}
