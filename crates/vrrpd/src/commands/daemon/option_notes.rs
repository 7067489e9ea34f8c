//! Finds options that are valid, but probably do not have the intended effect.

use std::net::IpAddr;
use std::path::Path;

use lvs_core::addr::Prefix;
use lvs_core::conf::{self, Severity};
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::rule::NoNames;
use lvs_core::sys::file;
use lvs_core::table_file::TableFile;
use lvs_protocol::options_file::Problem;

/// The options of an instance that the parser accepts beside a configuration file, and the keywords that replace them.
const INSTANCE_KEYWORDS: [(&str, &str); 8] = [
    ("--vrid", "virtual_router_id"),
    ("--priority", "priority"),
    ("--vip", "virtual_ipaddress"),
    ("--interval", "advert_int"),
    ("--v3", "version 3"),
    ("--password", "auth_pass"),
    ("--password-file", "auth_pass"),
    ("--nopreempt", "nopreempt"),
];

/// Returns each option among `words` that has no effect beside the file `config`, with a message.
pub(super) fn ignored_options(words: &[String], config: &Path) -> Vec<(&'static str, String)> {
    let mut found = Vec::new();
    for (option, keyword) in INSTANCE_KEYWORDS {
        if words.iter().any(|word| word.split('=').next() == Some(option)) {
            let message = format!(
                "{option} is ignored, because the instances come from {}; use '{keyword}' there, and remove the option",
                config.display()
            );
            found.push((option, message));
        }
    }
    found
}

/// Returns the notes about VIPs that do not fit the table in the file `rules`. `tcpcheck check` reports that file's errors.
pub(super) fn compare_with_rules(vips: &[Prefix], rules: &str) -> Vec<Problem> {
    let Ok(bytes) = file::read(rules) else { return Vec::new() };
    let TableFile { table, findings, .. } = TableFile::parse(rules, &conf::decode(&bytes), &NoNames);
    let vips: Vec<_> = vips.iter().map(|vip| vip.addr).collect();
    let mut notes = Vec::new();
    for vip in vips.iter().filter(|vip| is_real_server(**vip, &table)) {
        let message = format!(
            "--vip {vip} is a real server in {rules}, so the master would take that server's address; correct one of them"
        );
        notes.push(Problem::note("vip-is-real-server", &vip.to_string(), message));
    }
    let is_complete = findings.iter().all(|finding| finding.severity != Severity::Error);
    if let Some(address) = address_if_none_is_a_vip(&vips, &table).filter(|_| is_complete) {
        let message = format!("no service in {rules} is on a VIP; did you mean '--vip {address}'?");
        notes.push(Problem::note("no-service-on-vip", "--vip", message));
    }
    notes
}

/// Returns true if `address` belongs to a real server and to no service. A director may serve its own VIP.
fn is_real_server(address: IpAddr, table: &Table) -> bool {
    let has_service =
        table.services.keys().any(|key| matches!(key, ServiceKey::Addr { vip, .. } if vip.addr == address));
    let mut servers = table.services.values().flat_map(|service| service.servers.keys());
    !has_service && servers.any(|server| server.addr == address)
}

/// Returns the address of the first service, unless a service is on a VIP. One with a firewall mark may be.
fn address_if_none_is_a_vip(vips: &[IpAddr], table: &Table) -> Option<IpAddr> {
    let mut first = None;
    for key in table.services.keys() {
        match key {
            ServiceKey::Addr { vip, .. } if !vips.contains(&vip.addr) => first = first.or(Some(vip.addr)),
            _ => return None,
        }
    }
    first
}
