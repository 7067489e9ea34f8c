//! The state of vrrpd in keepalived's formats, for the programs that monitor keepalived.

pub mod dump_formats;
pub mod snmp_mib;
