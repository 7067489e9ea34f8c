//! Validates the daemon's options against this host, for `vrrpd check` and for a reload.

use std::io::{self, ErrorKind};

use lvs_core::sys::rtnl::Rtnl;
use lvs_protocol::options_file::{Daemon, DaemonOptions, Problem};

use super::option_notes::{compare_with_rules, ignored_options};
use super::single_router::RouterArgs;
use crate::commands::args::DaemonArgs;
use crate::host::snapshot::HostSnapshot;

impl DaemonOptions for DaemonArgs {
    const DAEMON: Daemon = Daemon::Vrrpd;
    const SHOWN_IN_PLAN: &[&str] = &["vip", "vrid", "interface", "priority"];

    fn problems(&self) -> Vec<Problem> {
        match self.config_path() {
            Some(path) => Vec::from_iter(Problem::missing_config(path, "--interface, --vrid and --vip")),
            None => router_problems(&self.router),
        }
    }

    fn notes(&self, words: &[String], rules: Option<&str>) -> Vec<Problem> {
        let mut notes = Vec::new();
        if let Some(config) = self.config_path() {
            for (option, message) in ignored_options(words, config) {
                notes.push(Problem::note("ignored-option", option, message));
            }
        } else if let Some(rules) = rules {
            notes = compare_with_rules(&self.router.vip, rules);
        }
        notes
    }

    fn can_reload(&self, option: &str, new: &Self) -> bool {
        option == "vip" && self.router.family() == new.router.family()
    }
}

fn router_problems(router: &RouterArgs) -> Vec<Problem> {
    if let Err(e) = router.validate() {
        return vec![Problem::invalid(&e.word(), e)];
    }
    let mut problems = Vec::new();
    if let Err(e) = router.auth() {
        // Any user may run the check, but only root can read the password.
        if e.downcast_ref::<io::Error>().is_none_or(|e| e.kind() != ErrorKind::PermissionDenied) {
            problems.push(Problem::unavailable("--password-file", e));
        }
    }
    if let (Some(interface), Some(host)) = (&router.interface, read_host()) {
        if host.link(interface).is_none() {
            let message = format!("there is no interface '{interface}' ('ip link' lists them)");
            problems.push(Problem::unavailable(interface, message));
        }
    }
    problems
}

pub(super) fn read_host() -> Option<HostSnapshot> {
    HostSnapshot::read(&mut Rtnl::open().ok()?).ok()
}
