//! Common real server misconfigurations. Each is set up manually, detected by `rs-prep check` on the real server or
//! `rs-prep probe` on the director, and fixed as they advise.
#![allow(clippy::panic, clippy::unwrap_used)]

mod addresses;
mod arp;
mod duplicate_address;
mod harmless_probes;
mod heal;
mod healthy;
mod networks;
mod paths;
mod probed_servers;
mod routing;
mod services;
mod site;

const VIP: &str = "192.168.15.111";
