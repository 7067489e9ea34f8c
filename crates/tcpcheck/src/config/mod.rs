//! The input of the daemon: keepalived.conf, the checks derived from it, and the flags.
//!
//! Only `load` reads configuration files.

pub(crate) mod build_checks;
pub(crate) mod check_options;
mod implicit_checks;
mod load;
pub(crate) mod options;
pub(crate) mod per_service;
pub(crate) mod server_order;
mod service_check;
pub(crate) mod service_names;
pub(crate) mod setup_warnings;
mod stored_checks;
mod table_entry;
pub(crate) mod target_syntax;
pub(crate) mod timing;
pub(crate) mod unused_options;
pub(crate) mod via_vip;
pub(crate) mod zero_weight;

pub(crate) use load::{
    disable_init_files, kubernetes_warning, load, notices, reserve_services_for_bad_rules,
};
pub(crate) use lvs_core::runtime::ownership::service_owner::watch_file as run_file;
pub(crate) use table_entry::entry_endpoint;
