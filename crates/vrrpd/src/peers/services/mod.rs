//! Decides which IPVS services are ours, and which of their connections can live on another director.
//!
//! Other programs, such as kube-proxy, share the IPVS table. A service is ours if the configuration names it, or if it
//! has connections to one of our VIPs.

mod cache;
mod firewall_marks;
mod site;
mod survey;

pub(super) use cache::ServiceCache;
pub(super) use site::Site;
pub(super) use survey::{Load, Services};
