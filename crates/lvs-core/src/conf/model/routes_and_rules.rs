//! Static addresses, and routes and rules in the syntax of `ip`.

use crate::addr::Family;
use crate::conf::At;

/// The arguments of an `ip route` or `ip rule` line, passed on unchanged.
pub type Extra = Vec<At<String>>;

/// A line of `virtual_routes` or `static_routes`, in `ip route add` syntax.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// IPv4 or IPv6.
    pub family: Family,
    /// The arguments for `ip -FAMILY route add`, without keepalived's options `no_track` and `track_group`.
    pub words: Extra,
    /// `no_track`: the route is not monitored.
    pub no_track: bool,
    /// The track group that enters FAULT if this static route's interface fails.
    pub track_group: Option<At<String>>,
}

/// A line of `virtual_rules` or `static_rules`, in `ip rule add` syntax.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// IPv4 or IPv6.
    pub family: Family,
    /// The arguments for `ip -FAMILY rule add`, without keepalived's options `no_track` and `track_group`.
    pub words: Extra,
    /// `no_track`: the rule is not monitored.
    pub no_track: bool,
    /// The track group that enters FAULT if this static rule's interface fails.
    pub track_group: Option<At<String>>,
}

/// A line of `static_ipaddress`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaticAddress {
    /// The address.
    pub address: super::Address,
    /// The track group that enters FAULT if this address's interface fails.
    pub track_group: Option<At<String>>,
}

/// A `track_group` block: instances that enter FAULT when the interface of a static address, route or rule fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrackGroup {
    /// The name of the group.
    pub name: At<String>,
    /// The names of the member instances.
    pub members: Vec<At<String>>,
}
