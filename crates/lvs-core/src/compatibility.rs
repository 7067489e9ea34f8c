//! Every difference between the daemons under their own names and under the `keepalived` command.
//!
//! The command copies what other programs and people rely on: options, signals, pid files, dumps, log lines, script arguments,
//! exit statuses and the meaning of valid lines. It never ignores a check that can run, and `keepalived -t` names whatever it
//! does ignore.
//!
//! Each difference is a method of [`Compatibility`]. In addition, the command itself sets keepalived's `umask`, which scripts
//! inherit, and starts tcpcheck with `--ipvs --clear-on-exit`.

/// The name under which the daemons run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Compatibility {
    /// `vrrpd` and `tcpcheck`.
    #[default]
    Native,
    /// The `keepalived` command.
    Keepalived,
}

/// The configuration.
impl Compatibility {
    /// Rule lines or JSON can take the place of a keepalived.conf only for tcpcheck under its own name.
    pub fn reads_table_files(self) -> bool {
        self == Self::Native
    }

    /// A check that keepalived never ran is provisional: it may always have failed unnoticed, so until it has passed once,
    /// its failure cannot take the whole site down. These checks are:
    ///
    /// * a script without a `#!` line, or one that is found through `PATH` and not run as root;
    /// * a tracker that is defined below its instance, or has `weight` without a number.
    pub(crate) fn has_provisional_checks(self) -> bool {
        self == Self::Keepalived
    }

    /// `nb_get_retry` has no effect in `TCP_CHECK`.
    pub(crate) fn ignores_nb_get_retry(self) -> bool {
        self == Self::Keepalived
    }

    /// A scheduler flag counts only below the `lb_algo` of its scheduler. Otherwise, a keepalived peer would send the same
    /// client to another server.
    pub(crate) fn ignores_misplaced_scheduler_flags(self) -> bool {
        self == Self::Keepalived
    }

    /// A VIP with a `peer` gets no prefix length, so it causes the same routes as under keepalived.
    pub(crate) fn ignores_peer_prefix(self) -> bool {
        self == Self::Keepalived
    }

    /// `default via inet6 ADDRESS` is an IPv6 route. Otherwise, it is an IPv4 route with an IPv6 gateway.
    pub(crate) fn takes_route_family_from_gateway(self) -> bool {
        self == Self::Keepalived
    }

    /// Unmatched braces are accepted, and so are errors in a reload that remove nothing.
    pub fn tolerates_errors(self) -> bool {
        self == Self::Keepalived
    }
}

/// Scripts and their files.
impl Compatibility {
    /// `enable_script_security` accepts a safe file behind a link that another user can change. Such a change is not followed.
    pub(crate) fn allows_unsafe_links(self) -> bool {
        self == Self::Keepalived
    }

    /// A script that stops, kills or looks for a process named keepalived causes a warning.
    pub(crate) fn warns_about_keepalived_in_scripts(self) -> bool {
        self == Self::Native
    }

    /// The mode of a new notify FIFO. A site may relax keepalived's strict `umask` so that its applications can read it.
    pub(crate) fn fifo_mode(self) -> u32 {
        if self == Self::Keepalived { 0o644 } else { 0o600 }
    }

    /// The mode of a file that `init_file` creates, before the `umask` applies.
    pub(crate) fn track_file_mode(self) -> u32 {
        if self == Self::Keepalived { 0o666 } else { 0o644 }
    }

    /// Returns true if the daemons run `startup_script` and `shutdown_script`. Otherwise, their parent does.
    pub fn daemons_run_lifecycle_scripts(self) -> bool {
        self == Self::Native
    }

    /// Returns true if a stop gives the notify scripts one second and then terminates them, instead of letting them finish.
    pub fn terminates_scripts_at_stop(self) -> bool {
        self == Self::Keepalived
    }
}

/// The running daemons.
impl Compatibility {
    /// Returns true if state changes are also logged in keepalived's words, which alerts and scripts search for.
    pub fn logs_keepalived_lines(self) -> bool {
        self == Self::Keepalived
    }

    /// The mode of a dump file, before the `umask` applies. A site may relax keepalived's strict one for its monitoring.
    pub(crate) fn dump_mode(self) -> u32 {
        if self == Self::Keepalived { 0o644 } else { 0o600 }
    }

    /// A daemon fails to start if it may not create its control socket. keepalived's SELinux policy allows none.
    pub(crate) fn requires_control_socket(self) -> bool {
        self == Self::Native
    }

    /// Returns true if a server that was manually deleted or set to weight 0 no longer counts for the quorum. Scripts that were
    /// written for keepalived drain servers in that way, and expect the others to go on serving.
    pub fn manual_edits_affect_quorum(self) -> bool {
        self == Self::Native
    }

    /// Returns true if a manual edit still applies after a stop has cleared the table, or a sorry server has replaced the real
    /// servers. Under keepalived both undo it, and sites restart it for that purpose.
    pub fn manual_edits_outlast_table(self) -> bool {
        self == Self::Native
    }

    /// Returns true if real servers are added in the order of the file instead of by address. With a hashing scheduler, the
    /// order decides which server a client gets.
    pub fn adds_servers_in_file_order(self) -> bool {
        self == Self::Keepalived
    }

    /// Returns the default of `--jitter`. Jitter raises the rate of checks, and a backend's limit may just admit keepalived's.
    pub fn default_jitter_percent(self) -> u8 {
        if self == Self::Keepalived { 0 } else { 5 }
    }

    /// Returns true if a stopping master waits for a successor even though it has no connections to hand over.
    pub fn always_waits_for_successor(self) -> bool {
        self == Self::Native
    }
}
