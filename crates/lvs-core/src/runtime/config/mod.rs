//! Loads keepalived.conf from disk and validates it against this host.

mod check_command;
mod disk;
mod hmac_key_files;
mod host_id;
mod include_glob;
mod load_file;
mod namespace;
pub mod table_facts;
mod validate_on_host;

pub(crate) use check_command::run_check;
pub use disk::{Disk, read, text};
pub use host_id::{env, host_name, set_config_id};
pub use load_file::{DEFAULT_PATH, load};
pub use namespace::{enter_namespace, enter_namespace_of};
pub use validate_on_host::{addresses, load_and_validate, validate_text};

#[cfg(test)]
mod tests;
