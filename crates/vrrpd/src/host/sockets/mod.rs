//! The sockets on which vrrpd sends and receives advertisements, ARP and neighbor discovery, and the limits on their rates.

pub mod arp_rate_limit;
pub mod garp_sender;
pub mod network_io;
mod send_advert;
pub mod vrrp_sockets;
