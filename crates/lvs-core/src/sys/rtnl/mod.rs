//! Links, addresses, routes, rules and neighbours over rtnetlink.

mod address;
mod blackhole_rule;
mod client;
mod header;
mod link;
mod link_monitor;
mod names;
mod neighbour;
mod neighbour_table;
mod route;
mod route_monitor;
mod routing;

pub use address::Address;
pub use blackhole_rule::Mute;
pub use client::Rtnl;
pub use link::{Link, MacvlanMode};
pub use link_monitor::{Change, Monitor};
pub use names::UnknownName;
pub use neighbour::{Neighbour, Proxy};
pub use neighbour_table::NeighbourTable;
pub use route::{Flow, Route, RouteKind};
pub use route_monitor::DeletionMonitor;

#[cfg(test)]
mod tests;
