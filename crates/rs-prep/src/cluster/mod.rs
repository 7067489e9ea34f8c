//! This host's role in the cluster, derived from keepalived.conf and the command line.

pub(crate) mod config_file;
pub(crate) mod expected;
pub(crate) mod manual_tunnels;
pub(crate) mod nat_role;
pub(crate) mod role;
pub(crate) mod service_vips;
pub(crate) mod vip;
