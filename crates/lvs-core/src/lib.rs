//! The library that the LVS tools share.
//!
//! # Modules
//!
//! There are four layers, and each uses only those listed before it. `scripts/lab/layers` checks this.
//!
//! | Layer | Modules | Subject |
//! |---|---|---|
//! | Values | [`addr`], [`routing`], [`time`] | Addresses, routes and monotonic time |
//! | | [`ipvs`], [`nlattr`] | The IPVS table, the changes between two tables, and their netlink messages |
//! | | [`rule`] | Rule lines, which are ipvsadm's commands and the table's text format |
//! | | [`draining`], [`rate_limit`], `script_queue` | Decisions that several commands share |
//! | | [`text`], [`shell`], [`prometheus`], [`vip_status_file`] | Output formats |
//! | | [`compatibility`] | What differs under the `keepalived` command |
//! | Configuration | [`conf`] | keepalived.conf: its parser, model, findings and printer |
//! | | [`table_file`], [`table_findings`] | Files of rule lines or JSON, and the problems in a table |
//! | | [`desired`] | The table that a configuration and the servers' health call for |
//! | System calls | [`sys`] | Sockets, netlink, files and processes, with all `unsafe` code |
//! | Runtime | [`runtime`] | Configuration loading, daemon services, scripts and notifications |
//!
//! The first two layers do no I/O. [`sys`] does not use the configuration.
//!
//! # Parse a keepalived.conf
//!
//! Parsing never fails. It returns the valid blocks, and the problems as findings.
//!
//! ```
//! use lvs_core::conf::{self, Env, NoFiles, Severity};
//!
//! let text = "
//!     virtual_server 192.0.2.1 80 {
//!         lb_algo rr
//!         lb_kind DR
//!         protocol TCP
//!         real_server 192.0.2.11 80 {
//!             weight 3
//!         }
//!     }";
//! let (config, findings) = conf::parse("keepalived.conf", text.as_bytes(), &mut NoFiles, &Env::default());
//! assert!(findings.iter().all(|finding| finding.severity != Severity::Error));
//! assert_eq!(config.virtual_servers[0].real_servers[0].endpoint.value.to_string(), "192.0.2.11:80");
//! ```
//!
//! # Parse and print rule lines
//!
//! A change displays as a rule line, so the changes that build a table are its text.
//!
//! ```
//! use lvs_core::ipvs::plan::{Scope, diff};
//! use lvs_core::ipvs::table::Table;
//! use lvs_core::rule::NoNames;
//! use lvs_core::table_file::TableFile;
//!
//! let text = "--add-service --tcp-service 192.0.2.1:80 --scheduler rr\n-a -t 192.0.2.1:80 -r 192.0.2.11\n";
//! let file = TableFile::parse("rules", text, &NoNames);
//! assert!(file.findings.is_empty());
//!
//! let rules = diff(&Table::default(), &file.table, &Scope::Everything);
//! assert_eq!(rules[0].to_string(), "-A -t 192.0.2.1:80 -s rr");
//! assert_eq!(rules[1].to_string(), "-a -t 192.0.2.1:80 -r 192.0.2.11:80 -g -w 1");
//! ```
//!
//! # Compute the changes between two tables
//!
//! Additions come first, so that a replacement is in service before the old server leaves.
//!
//! ```
//! use lvs_core::ipvs::plan::{Scope, diff};
//! use lvs_core::rule::NoNames;
//! use lvs_core::table_file::TableFile;
//!
//! let service = "-A -t 192.0.2.1:80 -s rr\n";
//! let now = TableFile::parse("now", &format!("{service}-a -t 192.0.2.1:80 -r 192.0.2.11"), &NoNames);
//! let want = TableFile::parse("want", &format!("{service}-a -t 192.0.2.1:80 -r 192.0.2.12"), &NoNames);
//!
//! let changes = diff(&now.table, &want.table, &Scope::Everything);
//! assert_eq!(changes.len(), 2);
//! assert_eq!(changes[0].to_string(), "-a -t 192.0.2.1:80 -r 192.0.2.12:80 -g -w 1");
//! assert_eq!(changes[1].to_string(), "-d -t 192.0.2.1:80 -r 192.0.2.11:80");
//! ```

pub mod addr;
pub mod compatibility;
pub mod conf;
pub mod desired;
pub mod draining;
pub mod ipvs;
mod keepalived_in_scripts;
pub mod nlattr;
pub mod prometheus;
pub mod rate_limit;
pub mod routing;
pub mod rule;
pub mod runtime;
pub(crate) mod script_queue;
pub mod shell;
pub mod sys;
pub mod table_file;
pub mod table_findings;
pub mod text;
pub mod time;
pub mod vip_status_file;
