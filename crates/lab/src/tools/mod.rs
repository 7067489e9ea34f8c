//! Test servers and clients that run on lab hosts. Most are subcommands of the `lab` program.

pub mod app_server;
pub mod arp_flood;
pub mod echo;
pub mod failover_clients;
pub mod http_server;
pub mod impatient_clients;
pub mod keep_alive_clients;
pub mod keep_alive_server;
pub mod limited_servers;
pub mod smtp_server;
pub mod source_ports;
pub mod stall_monitor;
pub mod tcp_server;
pub mod traffic;
pub mod udp_server;
pub mod unix_sockets;
