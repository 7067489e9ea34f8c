//! Thin wrappers around system calls: netlink, sockets, files, processes and the clock.
//!
//! This is the only module that may contain `unsafe`. It uses neither [`crate::runtime`] nor [`crate::conf`].

pub mod clock;
pub mod ethernet;
pub mod file;
pub(crate) mod kernel_version;
pub(crate) mod keyboard_signals;
pub mod lock;
pub mod netlink;
pub mod netns;
pub mod nft;
pub mod output;
pub mod poll;
pub mod proc_net;
pub mod process;
pub mod resolver;
pub mod rtnl;
pub mod run_dir;
pub mod signals;
pub(crate) mod sleep;
pub mod socket;
pub mod sysctl;
pub mod terminal;
pub mod tls;
