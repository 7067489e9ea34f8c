//! The keywords of `global_defs` that set defaults for VRRP instances.

use crate::conf::model::Global;
use crate::conf::schema::field_binding::Value::*;
use crate::conf::schema::field_binding::{ANY_DURATION, NONZERO_DURATION, Row, field, used};

#[rustfmt::skip]
pub(super) const VRRP_DEFAULTS: &[Row<Global>] = &[
    used("vrrp_version", Custom("2|3"), "default protocol version of instances; default 2"),
    used("v3_checksum_as_v2", Switch(field!(v3_checksum_as_v2)), "version 3 over IPv4: compute the checksum without the pseudo-header, as RFC 9568, Cisco and Juniper do; both forms are accepted; default off"),
    used("vrrp_strict", Switch(field!(strict)), "strict mode (RFC compliance): no authentication, no unicast, and the VIPs do not accept packets; default off"),
    used("vrrp_mcast_group4", Custom("IP"), "multicast group; default 224.0.0.18"),
    used("vrrp_mcast_group6", Custom("IP"), "multicast group; default ff02::12"),
    Row::ignored("vrrp_skip_check_adv_addr", Switch(field!(skip_check_adv_addr)), "compare VIP lists only when the master changes; vrrpd has its own rule for lists that differ"),
    used("vrrp_check_unicast_src", Switch(field!(check_unicast_src)), "a unicast advertisement must come from a peer; default off"),
    used("vrrp_garp_master_delay", Seconds(field!(garp.master_delay), ANY_DURATION), "delay before the second burst of gratuitous ARP; default 5"),
    used("vrrp_garp_master_repeat", Burst(field!(garp.master_repeat)), "gratuitous ARP packets per burst; default 5"),
    used("vrrp_garp_master_refresh", Seconds(field!(garp.refresh), ANY_DURATION), "interval at which the master repeats gratuitous ARP; default 0 (never)"),
    used("vrrp_garp_master_refresh_repeat", Burst(field!(garp.refresh_repeat)), "gratuitous ARP packets per refresh; default 1"),
    used("vrrp_garp_lower_prio_delay", Seconds(field!(garp.lower_prio_delay), ANY_DURATION), "delay before the second burst after a lower-priority advertisement; default: vrrp_garp_master_delay"),
    used("vrrp_garp_lower_prio_repeat", Count(field!(garp.lower_prio_repeat), 0..=255), "packets per burst after a lower-priority advertisement; default: vrrp_garp_master_repeat"),
    used("vrrp_garp_interval", Seconds(field!(garp_interval), NONZERO_DURATION), "minimum interval between gratuitous ARP packets on an interface; default 0"),
    used("vrrp_gna_interval", Seconds(field!(gna_interval), NONZERO_DURATION), "minimum interval between unsolicited neighbor advertisements on an interface; default 0"),
    used("vrrp_garp_extra_if", Custom("[all] SECONDS"), "interval at which the master sends one gratuitous ARP on each VMAC that carries no advertisements; with all, also on every other interface that has a VIP; default 0 (never)"),
    Row::old("vrrp_vmac_garp_intvl", "vrrp_garp_extra_if", "[all] SECONDS"),
    used("vrrp_min_garp", Switch(field!(min_garp)), "send only one gratuitous ARP and no second burst; default off"),
    used("vrrp_lower_prio_no_advert", Switch(field!(lower_prio_no_advert)), "do not reply immediately to a lower-priority advertisement; default off"),
    Row::ignored("vrrp_higher_prio_send_advert", Switch(field!(higher_prio_send_advert)), "send a final advertisement before becoming backup, which vrrpd always does"),
    used("vrrp_down_timer_adverts", Count(field!(down_timer_adverts), 1..=100), "missed advertisements before failover, 1 to 100; default 3"),
    used("vrrp_startup_delay", Seconds(field!(startup_delay), ANY_DURATION), "delay before instances start; default 0"),
    used("vrrp_delay_after_boot", Seconds(field!(delay_after_boot), ANY_DURATION), "like vrrp_startup_delay, but measured from boot; the later of the two applies; default 0"),
    used("vrrp_notify_priority_changes", Switch(field!(notify_priority_changes)), "also send notifications for priority changes; default off"),
    Row::ignored("vrrp_iptables", Discarded("[IN [OUT]]"), "chains for no_accept"),
    Row::ignored("vrrp_ipsets", Discarded("[NAME ...]"), "sets for no_accept"),
    Row::ignored("nftables", Discarded("[TABLE]"), "table for no_accept"),
    Row::ignored("nftables_priority", Discarded("N"), "priority of the nftables chains"),
    Row::ignored("nftables_counters", Discarded(""), "counters in the nftables rules"),
    Row::ignored("nftables_ifindex", Discarded(""), "match interfaces by index in the nftables rules"),
];
