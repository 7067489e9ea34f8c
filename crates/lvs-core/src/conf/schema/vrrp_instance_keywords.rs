//! Keywords of `vrrp_instance` and `vrrp_sync_group`.

use std::time::Duration;

use super::field_binding::Value::*;
use super::field_binding::{ANY_DURATION, Row, Rows, field, keywords, used};
use super::{Block, Keyword, keyword};
use crate::conf::model::{Instance, Notify, SyncGroup};

pub(super) static INSTANCE: Block = Block {
    name: "vrrp_instance",
    keywords: &[keywords!(INSTANCE_ROWS), TRACKING, keywords!(NOTIFY_ROWS), keywords!(MISC_INSTANCE_ROWS)],
};

/// The keywords that only instances have.
pub(crate) const INSTANCE_ROWS: Rows<Instance> = &[ELECTION, ADDRESSES, NETWORK, GARP];
/// Rarely used instance keywords, listed after those shared with sync groups.
pub(crate) const MISC_INSTANCE_ROWS: Rows<Instance> = &[MISC_INSTANCE];
/// The notification keywords of instances and sync groups.
pub(crate) const NOTIFY_ROWS: Rows<Notify> = &[NOTIFY];
/// The keywords that only sync groups have.
pub(crate) const GROUP_ROWS: Rows<SyncGroup> = &[GROUP];

pub(super) static SYNC_GROUP: Block =
    Block { name: "vrrp_sync_group", keywords: &[keywords!(GROUP_ROWS), TRACKING, keywords!(NOTIFY_ROWS)] };

#[rustfmt::skip]
const ELECTION: &[Row<Instance>] = &[
    used("state", Custom("MASTER|BACKUP"), "initial state; the election decides which router becomes master; default BACKUP"),
    used("interface", Text(field!(interface), "IF"), "interface for advertisements; required"),
    used("virtual_router_id", Custom("N"), "VRID, 1 to 255, identical on all routers of the instance; required"),
    used("priority", Custom("N"), "1 to 255; the router with the highest priority becomes master; default 100, or 255 with state MASTER"),
    used("advert_int", Custom("SECONDS"), "advertisement interval: whole seconds in version 2, 0.01 to 40.95 in version 3; default 1"),
    used("version", Custom("2|3"), "protocol version; default: vrrp_version, for IPv6 3"),
    used("authentication", Custom(""), "a password, version 2 only").with(&AUTHENTICATION),
    used("auth_hmac", Custom(""), "sign advertisements with HMAC-SHA256, as keepalived 2.4 does; replaces authentication; see vrrpd(8)").with(&AUTH_HMAC),
    used("nopreempt", Not(field!(preempt)), "do not take over from a master with a lower priority; requires state BACKUP"),
    used("preempt", Flag(field!(preempt)), "take over from a master with a lower priority; the default"),
    used("preempt_delay", Seconds(field!(preempt_delay), Duration::ZERO..=Duration::from_secs(1000)), "delay before taking over, 0 to 1000; default 0"),
    used("strict_mode", Switch(field!(strict)), "strict mode (RFC compliance); default: vrrp_strict"),
    used("accept", Custom(""), "a master that is not the address owner accepts packets to the VIPs; the default"),
    used("no_accept", Custom(""), "a master that is not the address owner drops packets to the VIPs"),
    used("lower_prio_no_advert", Switch(field!(lower_prio_no_advert)), "do not reply immediately to a lower-priority advertisement"),
    Row::ignored("higher_prio_send_advert", Switch(field!(higher_prio_send_advert)), "send a final advertisement before becoming backup, which vrrpd always does"),
    used("down_timer_adverts", Count(field!(down_timer_adverts), 1..=100), "missed advertisements before failover, 1 to 100; default 3"),
    Row::ignored("timer_expired_backup", Discarded("[PRIORITY]"), "become backup after a stall; vrrpd instead processes the missed advertisements before it sends any"),
    Row::ignored("skip_check_adv_addr", Switch(field!(skip_check_adv_addr)), "compare VIP lists only when the master changes; vrrpd has its own rule for lists that differ"),
];

static AUTHENTICATION: Block = Block {
    name: "authentication",
    keywords: &[&[
        keyword(
            "auth_type",
            "PASS|AH",
            "PASS sends the password in clear text; AH adds a header with a keyed hash to each packet and rejects replayed packets; must be upper case; any other value, or no auth_type, disables authentication",
        ),
        keyword("auth_pass", "PASSWORD", "the password; only the first 8 characters are used"),
    ]],
};

#[rustfmt::skip]
static AUTH_HMAC: Block = Block { name: "auth_hmac", keywords: &[&[
    keyword("key", "ID VALUE", "a key with an ID from 1 to 255; VALUE is 32 to 64 bytes as text, as hex:DIGITS, or in file:/PATH, which holds either form; may be repeated"),
    keyword("active_key", "ID", "the key that signs; required with several keys, and always by keepalived"),
    keyword("mode", "enforce|permissive|receive-only", "enforce signs and requires signatures; permissive signs and also accepts unsigned advertisements; receive-only accepts both and does not sign; default enforce"),
    keyword("anti_replay", "time|monotonic", "sequence numbers must grow, and with time they must also be within time_window of the local clock; default time"),
    keyword("time_window", "SECONDS", "1 to 300; default three advertisement intervals, at least 5"),
]] };

#[rustfmt::skip]
const ADDRESSES: &[Row<Instance>] = &[
    used("virtual_ipaddress", Custom(""), "the VIPs, advertised in this order: ADDR[/LEN] [brd A|+|-] [dev IF] [scope S] [label L] [peer A] [use_vmac] [home] [mngtmpaddr] [noprefixroute] [autojoin] [no_track] [preferred_lft N|forever]").with(&VIRTUAL_IPADDRESS),
    used("virtual_ipaddress_excluded", Custom(""), "VIPs that are not advertised").with(&EXCLUDED),
    used("virtual_routes", Custom(""), "routes that the master installs, in `ip route` syntax; the default scope is global (link if the gateway of another route lies in the destination), encap takes mpls, ip, ip6, ila, seg6, seg6local and rpl, and add or append changes the default of prepending").with(&ROUTES),
    used("virtual_rules", Custom(""), "policy routing rules that the master installs, in `ip rule` syntax").with(&RULES),
    Row::ignored("no_virtual_ipaddress", Discarded(""), "the instance intentionally has no VIP; vrrpd does not require this keyword"),
    used("promote_secondaries", Flag(field!(promote_secondaries)), "enable the interface's promote_secondaries sysctl, so that removing an address does not remove the others in its subnet"),
];

static VIRTUAL_IPADDRESS: Block = Block::list("virtual_ipaddress");
static EXCLUDED: Block = Block::list("virtual_ipaddress_excluded");
static ROUTES: Block = Block::list("virtual_routes");
static RULES: Block = Block::list("virtual_rules");

#[rustfmt::skip]
const NETWORK: &[Row<Instance>] = &[
    used("unicast_peer", Custom(""), "send advertisements to these peers by unicast instead of multicast: ADDR [min_ttl N] [max_ttl N]").with(&PEERS),
    used("unicast_src_ip", Custom("IP"), "source of advertisements; default: the primary address"),
    used("unicast_ttl", Custom("N"), "TTL of unicast advertisements; default 255"),
    used("check_unicast_src", Custom("[on|off]"), "an advertisement must come from a peer"),
    used("unicast_fault_no_peer", Custom(""), "enter FAULT if there is no unicast peer"),
    used("old_unicast_checksum", Custom("[never]"), "version 3: send the checksum of keepalived before 1.3.7; with never, do not accept that checksum; default: follow the master"),
    used("v3_checksum_as_v2", Switch(field!(v3_checksum_as_v2)), "version 3 over IPv4: compute the checksum as RFC 9568, Cisco and Juniper do; default: as in global_defs"),
    used("mcast_src_ip", Custom("IP"), "source of advertisements; default: the primary address"),
    used("mcast_dst_ip", Custom("IP"), "multicast group; default: the global one"),
    used("track_src_ip", Flag(field!(track_source)), "enter FAULT while the source address is missing"),
    used("use_vmac", Custom("[[name] NAME] [MAC] [netlink_notify_msg] [group GROUP]"), "create a macvlan with the virtual MAC address (VMAC), in the link group of its interface or in GROUP; the VRID is appended to a five-byte MAC; default off"),
    used("vmac_xmit_base", Custom(""), "send advertisements on the underlying interface instead of the VMAC"),
    used("use_vmac_addr", Flag(field!(vmac_addresses)), "apply use_vmac to every address on another interface or of the other address family"),
    Row::unsupported("use_ipvlan", Discarded("[NAME [ADDRESS]]"), "an ipvlan for the VIPs", "the VIPs are put on the interface itself, which has the same MAC address; update rules and scripts that name the ipvlan"),
    used("dont_track_primary", Not(field!(track_primary)), "do not enter FAULT when the instance's own interface goes down"),
    Row::ignored("linkbeat_use_polling", Discarded(""), "poll the link state; vrrpd receives link events instead"),
    used("native_ipv6", Custom(""), "if it precedes the addresses, the instance uses IPv6 and never version 2"),
    used::<Instance>("kernel_rx_buf_size", Number(field!(rx_buffer), 1..=i32::MAX as u32), "receive buffer; default: the system's").takes("BYTES"),
];

static PEERS: Block = Block::list("unicast_peer");

#[rustfmt::skip]
const GARP: &[Row<Instance>] = &[
    used("garp_master_delay", Seconds(field!(garp.master_delay), ANY_DURATION), "default: vrrp_garp_master_delay"),
    used("garp_master_repeat", Burst(field!(garp.master_repeat)), "default: vrrp_garp_master_repeat"),
    used("garp_master_refresh", Seconds(field!(garp.refresh), ANY_DURATION), "default: vrrp_garp_master_refresh"),
    used("garp_master_refresh_repeat", Burst(field!(garp.refresh_repeat)), "default: vrrp_garp_master_refresh_repeat"),
    used("garp_lower_prio_delay", Seconds(field!(garp.lower_prio_delay), ANY_DURATION), "default: vrrp_garp_lower_prio_delay"),
    used("garp_lower_prio_repeat", Count(field!(garp.lower_prio_repeat), 0..=255), "default: vrrp_garp_lower_prio_repeat"),
    used("garp_extra_if", Custom("[all] SECONDS"), "default: vrrp_garp_extra_if"),
    Row::old("vmac_garp_intvl", "garp_extra_if", "[all] SECONDS"),
];

const TRACKING: &[Keyword] = &[
    keyword(
        "track_interface",
        "",
        "interfaces whose link loss causes FAULT, or adjusts the priority with: IF weight N [reverse]",
    )
    .with(&TRACK_INTERFACE),
    keyword(
        "track_script",
        "",
        "scripts: NAME [weight N [reverse|noreverse]]; default: the weight in the vrrp_script block",
    )
    .with(&TRACK_SCRIPT),
    keyword(
        "track_file",
        "",
        "files: NAME [weight N [reverse|noreverse]]; default: the weight in the track_file block",
    )
    .with(&TRACK_FILE),
    keyword(
        "track_process",
        "",
        "processes: NAME [weight N [reverse|noreverse]]; default: the weight in the vrrp_track_process block",
    )
    .with(&TRACK_PROCESS),
    keyword(
        "track_bfd",
        "",
        "BFD sessions: NAME [weight N [reverse|noreverse]]; default: the weight in the bfd_instance block",
    )
    .with(&TRACK_BFD),
];

static TRACK_INTERFACE: Block = Block::list("track_interface");
static TRACK_SCRIPT: Block = Block::list("track_script");
static TRACK_FILE: Block = Block::list("track_file");
static TRACK_PROCESS: Block = Block::list("track_process");
static TRACK_BFD: Block = Block::list("track_bfd");

#[rustfmt::skip]
const NOTIFY: &[Row<Notify>] = &[
    used("notify_master", Command(field!(master)), "run on the transition to MASTER"),
    used("notify_backup", Command(field!(backup)), "run on the transition to BACKUP"),
    used("notify_fault", Command(field!(fault)), "run on the transition to FAULT"),
    used("notify_stop", Command(field!(stop)), "run when the instance or group stops"),
    used("notify_deleted", Custom("[COMMAND ...]"), "run when a reload removes the instance or group"),
    used("notify", Command(field!(any)), "run after any of the above, with the arguments INSTANCE or GROUP, name, state and priority"),
    used("notify_priority_changes", Switch(field!(priority_changes)), "also send notifications for priority changes"),
    used("smtp_alert", Choice(field!(mail)), "send an email on state changes; default: as in global_defs, otherwise off"),
];

#[rustfmt::skip]
const MISC_INSTANCE: &[Row<Instance>] = &[
    used("notify_master_rx_lower_pri", Command(field!(notify.master_rx_lower_pri)), "run when a master receives a lower-priority advertisement"),
    used("lvs_sync_daemon_interface", Custom("IF"), "old form of lvs_sync_daemon IF INSTANCE"),
    Row::old("lvs_sync_daemon_inteface", "lvs_sync_daemon_interface", "IF"),
    Row::<Instance>::ignored("debug", Count(field!(debug), 0..=4), "log verbosity; use the option -v instead"),
    Row::ignored("vrf", Text(field!(vrf), "IF"), "VRF of a unicast instance without an interface; vrrpd uses the VRF of the VIPs' interface"),
];

#[rustfmt::skip]
const GROUP: &[Row<SyncGroup>] = &[
    used("group", Custom(""), "the instances").with(&MEMBERS),
    Row::ignored("global_tracking", Discarded(""), "obsolete; use the group's own track_ blocks"),
    used("sync_group_tracking_weight", Flag(field!(tracking_weight)), "apply the weights of the members' scripts, files and BFD sessions, which otherwise do nothing"),
];

static MEMBERS: Block = Block::list("group");
