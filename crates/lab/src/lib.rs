//! Clusters of network namespaces on a real IPVS kernel.
//!
//! Tests in `crates/lab/tests` run inside user-mode Linux (or on this machine's kernel, see `scripts/lab/runner`):
//! `cargo test -p lab --test cluster NAME`. A [`Lab`] is a switch. A [`Host`] is a machine on that switch with its own
//! interfaces, processes, `/run`, `/etc`, `/var` and host name. Both are cleaned up when they are dropped, and also
//! when the test is killed.
//!
//! ```no_run
//! use lab::{Lab, SECONDS, wait};
//!
//! let lab = Lab::new();
//! let director = lab.host("d100", &["192.168.15.100/21"]);          // its interface is ens192
//! let server = lab.host("r102", &["192.168.15.102/21", "fd00::102/64"]);
//! server.ok("rs-prep up 192.168.15.111");                           // the built commands come first in PATH
//! let answer = server.run("ip -4 addr show dev lo");                // times out after 30 s, see Host::run_for
//! assert_eq!(answer.status, 0, "{answer}");
//!
//! let daemon = director.spawn("vrrpd --interface ens192 --vrid 51 --priority 100 --vip 192.168.15.111/32");
//! daemon.wait_for_line("MASTER", 10 * SECONDS);                     // panics with the whole log on timeout
//! wait(5 * SECONDS, "the VIP", || director.ok("ip -o addr").contains("192.168.15.111/32"));
//! let web = server.spawn("lab server r102 7885");                   // answers with its name; see also `lab client`
//! assert_eq!(director.ok("lab get 192.168.15.102:7885"), "r102\n");
//! director.unplug();                                                // removes the carrier until plug()
//! director.power_off();                                             // kills all of its processes
//! assert!(!daemon.running());
//! ```
//!
//! Common steps exist once: [`Lab::real_server`], [`Host::load_rules`], [`Host::holds`], [`Host::vrrpd_status`],
//! [`Host::tcpcheck_status`] and [`fixtures::vrrp_routers::wait_for_master`]. [`fixtures`] has whole networks.
#![allow(clippy::expect_used)]

pub mod cluster;
pub mod fixtures;
pub mod harm_scenarios;
pub mod machine;
pub mod rng;
pub mod storm;
pub mod tools;

pub use crate::machine::Host;
pub use crate::machine::binary_paths::{bin, source};
pub use crate::machine::command::{CommandLine, Output};
pub use crate::machine::daemon::{Daemon, Line, Signal};
pub use crate::machine::kernel_features::{has_inet_nftables, lacks_firewall};
pub use crate::machine::switch::{Lab, RealServer};
pub use crate::machine::wait::{Deadline, SECONDS, pause, skip, wait};
