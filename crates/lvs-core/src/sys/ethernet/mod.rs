//! Ethernet frames: building and parsing ARP, neighbour discovery and TCP probes, and the packet sockets for them.

mod arp_ndp;
pub mod capture;
pub mod channel;
mod header;
mod ip_frames;
pub mod listener;
mod parse_frame;
pub mod sender;
mod vlan_filter;

pub use arp_ndp::{
    address_probe, announcement, announcements, cache_update_request, request, router_announcement,
};
pub use ip_frames::{Path, direct, readdressed, rst, single_hop_syn, syn, tunneled};
pub use parse_frame::{ParsedFrame, parse};

#[cfg(test)]
mod tests;
