//! Instance tests by subject, and their shared helpers.

mod addresses_and_routes;
mod advertisements;
mod lvs_sync_daemon;
mod tracking_and_notify;

use crate::conf::model::Config;
use crate::conf::{Env, NoFiles, parse};

/// Returns the parsed configuration and the codes of its findings.
fn read(text: &str) -> (Config, Vec<&'static str>) {
    let (config, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
    (config, findings.iter().map(|d| d.code).collect())
}

fn router(name: &str, lines: &str) -> String {
    format!(
        "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id 7\npriority 9\n\
         virtual_ipaddress {{\n10.0.0.9\n}}\n{lines}\n}}\n"
    )
}
