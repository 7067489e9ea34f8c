//! The top-level keywords, and lookups across all blocks.

use super::keyword::{ALL, Block, CHECK, DAEMONS, Keyword, LVS, Status, Tool, VRRP};
use super::{check, global, service, track, vrrp};

/// The keywords that are allowed at the top level.
pub static TOP: Block =
    Block { name: "the top level", keywords: &[TOP_KEYWORDS, global::TOP_LEVEL_SETTINGS] };

#[rustfmt::skip]
const TOP_KEYWORDS: &[Keyword] = &[
    Keyword::used(ALL, "global_defs", "", "global settings").with(&global::GLOBAL),
    Keyword::used(VRRP, "vrrp_instance", "NAME", "one virtual router").with(&vrrp::INSTANCE),
    Keyword::used(VRRP, "vrrp_sync_group", "NAME", "instances that change state together").with(&vrrp::SYNC_GROUP),
    Keyword::used(VRRP, "vrrp_script", "NAME", "a command whose success instances track").with(&track::SCRIPT),
    Keyword::used(DAEMONS, "track_file", "NAME", "a number in a file that changes VRRP priorities or the weights of real servers").with(&track::TRACK_FILE),
    Keyword::old("vrrp_track_file", "track_file", "NAME").with(&track::TRACK_FILE),
    Keyword::used(VRRP, "vrrp_track_process", "NAME", "processes that must run").with(&track::TRACK_PROCESS),
    Keyword::old("track_process", "vrrp_track_process", "NAME").with(&track::TRACK_PROCESS),
    Keyword::used(VRRP, "track_group", "NAME", "instances that enter FAULT while the interface of a static address, route or rule with this track_group is down or missing")
    .with(&track::TRACK_GROUP),
    Keyword::used(VRRP, "static_ipaddress", "", "addresses that do not fail over: they are configured while vrrpd runs, and restored if they are removed").with(&track::STATIC_IPADDRESS),
    Keyword::used(VRRP, "static_routes", "", "like static_ipaddress, for routes").with(&track::STATIC_ROUTES),
    Keyword::used(VRRP, "static_rules", "", "like static_ipaddress, for policy routing rules").with(&track::STATIC_RULES),
    Keyword::used(LVS, "virtual_server", "IP|fwmark|group [PORT|MARK|NAME]", "one service with its real servers")
    .with(&service::VIRTUAL_SERVER),
    Keyword::used(LVS, "virtual_server_group", "NAME", "addresses and marks that share real servers").with(&service::SERVER_GROUP),
    Keyword::used(DAEMONS, "bfd_instance", "NAME", "a BFD session with a neighbor, maintained by BIRD on this host")
    .with(&track::BFD),
    Keyword::used(VRRP, "garp_group", "", "interfaces on one switch that share a rate limit for gratuitous ARP and neighbor advertisements; default: vrrp_garp_interval and vrrp_gna_interval on each interface")
    .with(&track::GARP_GROUP),
    Keyword::used(VRRP, "interface_up_down_delays", "", "seconds that a link must stay down or up before the change takes effect: one IF DOWN [UP] per line; UP defaults to DOWN")
    .with(&track::DELAYS),
    Keyword::used(CHECK, "SSL", "", "client certificate that SSL_GET presents if a server requests one")
    .with(&check::SSL),
];

/// Returns the daemon that uses a top-level block, if exactly one does.
pub(crate) fn daemon_of(block: &str) -> Option<Tool> {
    let status = &TOP.find(block)?.status;
    let mut users = DAEMONS.iter().filter(|daemon| status.is_used_by(**daemon));
    users.next().filter(|_| users.next().is_none()).copied()
}

/// Calls `each` for every block, with the path of keywords that leads to it.
pub fn blocks(each: &mut dyn FnMut(&[&'static str], &'static Block)) {
    fn visit(
        path: &mut Vec<&'static str>,
        block: &'static Block,
        each: &mut dyn FnMut(&[&'static str], &'static Block),
    ) {
        each(path, block);
        for keyword in block.iter().filter(|k| !matches!(k.status, Status::Old(_))) {
            if let Some(inner) = keyword.block {
                path.push(keyword.name);
                visit(path, inner, each);
                path.pop();
            }
        }
    }
    visit(&mut Vec::new(), &TOP, each);
}

/// Returns the paths of all blocks that allow the keyword `name`.
pub(crate) fn blocks_allowing(name: &str) -> Vec<String> {
    let mut found = Vec::new();
    blocks(&mut |path, block| {
        if block.find(name).is_some() {
            found.push(if path.is_empty() { "the top level".to_owned() } else { path.join(" > ") });
        }
    });
    found
}
