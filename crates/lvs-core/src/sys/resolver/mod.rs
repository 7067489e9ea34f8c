//! Host and service names, resolved by the C library (/etc/hosts, DNS, /etc/services).

mod background;
mod lookup;
mod patience;
mod per_load;

pub use lookup::{System, host_name, service_name};
pub use patience::{limit_wait, wait_variable};
pub use per_load::{Hosts, Lookups, set_loaded_hosts};
