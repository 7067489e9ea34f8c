//! Thin wrappers around system calls: netlink, sockets, files, processes and the clock.
//!
//! This is the only module that may contain `unsafe`. It uses neither [`crate::runtime`] nor [`crate::conf`].

pub mod clock;
pub mod ethernet;
pub mod file;
pub mod kernel_version;
pub mod keyboard_signals;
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
pub mod socket;
pub mod sysctl;
pub mod terminal;
pub mod tls;
