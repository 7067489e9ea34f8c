//! Host and service names, resolved by the C library (/etc/hosts, DNS, /etc/services).

mod lookup;
mod per_load;

pub use lookup::{System, ask_getent, host, host_name, port, service_name};
pub use per_load::Lookups;
