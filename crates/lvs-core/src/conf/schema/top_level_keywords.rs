//! The top-level keywords, `garp_group` and the static blocks, and lookups across all blocks.

use super::field_binding::Value::*;
use super::field_binding::{NONZERO_DURATION, Rows, field, keywords, used};
use super::global_defs;
use super::types::{ALL, Block, CHECK, DAEMONS, Keyword, LVS, Status, Tool, VRRP};
use super::{health_check_keywords, tracking_keywords, virtual_server_keywords, vrrp_instance_keywords};
use crate::conf::model::GarpGroup;

/// The keywords that are allowed at the top level.
pub static TOP: Block = Block {
    name: "the top level",
    keywords: &[TOP_KEYWORDS, global_defs::TOP_LEVEL_SETTINGS, keywords!(global_defs::TOP_LEVEL_ROWS)],
};

#[rustfmt::skip]
const TOP_KEYWORDS: &[Keyword] = &[
    Keyword::used(ALL, "global_defs", "", "global settings").with(&global_defs::GLOBAL),
    Keyword::used(VRRP, "vrrp_instance", "NAME", "one virtual router").with(&vrrp_instance_keywords::INSTANCE),
    Keyword::used(VRRP, "vrrp_sync_group", "NAME", "instances that change state together").with(&vrrp_instance_keywords::SYNC_GROUP),
    Keyword::used(VRRP, "vrrp_script", "NAME", "a command whose success instances track").with(&tracking_keywords::SCRIPT),
    Keyword::used(DAEMONS, "track_file", "NAME", "a number in a file that changes VRRP priorities or the weights of real servers").with(&tracking_keywords::TRACK_FILE),
    Keyword::old("vrrp_track_file", "track_file", "NAME").with(&tracking_keywords::TRACK_FILE),
    Keyword::used(VRRP, "vrrp_track_process", "NAME", "processes that must run").with(&tracking_keywords::TRACK_PROCESS),
    Keyword::old("track_process", "vrrp_track_process", "NAME").with(&tracking_keywords::TRACK_PROCESS),
    Keyword::used(VRRP, "track_group", "NAME", "instances that enter FAULT while the interface of a static address, route or rule with this track_group is down or missing")
    .with(&TRACK_GROUP),
    Keyword::used(VRRP, "static_ipaddress", "", "addresses that do not fail over: they are configured while vrrpd runs, and restored if they are removed").with(&STATIC_IPADDRESS),
    Keyword::used(VRRP, "static_routes", "", "like static_ipaddress, for routes").with(&STATIC_ROUTES),
    Keyword::used(VRRP, "static_rules", "", "like static_ipaddress, for policy routing rules").with(&STATIC_RULES),
    Keyword::used(LVS, "virtual_server", "IP|fwmark|group [PORT|MARK|NAME]", "one service with its real servers")
    .with(&virtual_server_keywords::VIRTUAL_SERVER),
    Keyword::used(LVS, "virtual_server_group", "NAME", "addresses and marks that share real servers").with(&virtual_server_keywords::SERVER_GROUP),
    Keyword::used(DAEMONS, "bfd_instance", "NAME", "a BFD session with a neighbor, maintained by BIRD on this host")
    .with(&tracking_keywords::BFD),
    Keyword::used(VRRP, "garp_group", "", "interfaces on one switch that share a rate limit for gratuitous ARP and neighbor advertisements; default: vrrp_garp_interval and vrrp_gna_interval on each interface")
    .with(&GARP_GROUP),
    Keyword::used(VRRP, "interface_up_down_delays", "", "seconds that a link must stay down or up before the change takes effect: one IF DOWN [UP] per line; UP defaults to DOWN")
    .with(&DELAYS),
    Keyword::used(CHECK, "SSL", "", "client certificate that SSL_GET presents if a server requests one")
    .with(&health_check_keywords::SSL),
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

static TRACK_GROUP: Block = Block {
    name: "track_group",
    keywords: &[&[Keyword::used(VRRP, "group", "", "the member instances").with(&MEMBERS)]],
};

static MEMBERS: Block = Block::list("group");

static STATIC_IPADDRESS: Block = Block::list("static_ipaddress");

static STATIC_ROUTES: Block = Block::list("static_routes");

static STATIC_RULES: Block = Block::list("static_rules");

static DELAYS: Block = Block::list("interface_up_down_delays");

static GARP_GROUP: Block = Block { name: "garp_group", keywords: &[keywords!(GARP_GROUP_ROWS)] };

#[rustfmt::skip]
pub(crate) const GARP_GROUP_ROWS: Rows<GarpGroup> = &[&[
    used("garp_interval", Seconds(field!(garp_interval), NONZERO_DURATION), "minimum interval between gratuitous ARP packets; default 0"),
    used("gna_interval", Seconds(field!(gna_interval), NONZERO_DURATION), "minimum interval between neighbor advertisements; default 0"),
    used("interface", Custom("IF"), "one interface"),
    used("interfaces", Custom(""), "several interfaces").with(&GARP_INTERFACES),
]];

static GARP_INTERFACES: Block = Block::list("interfaces");
