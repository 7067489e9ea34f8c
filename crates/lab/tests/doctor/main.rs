//! `lvs-doctor` on real clusters. Faults that need a firewall are in `doctor_firewall.rs`, which runs on another kernel.

mod bonded_site;
mod faults;
mod fixes;
mod healthy;
mod loopback_vip;
mod networks;
mod packets;
mod planned_clusters;
mod shared_servers;
mod twins;
mod without_file;
