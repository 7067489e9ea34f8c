//! The flags of `tcpcheck watch` that affect checks and weights.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::compatibility::Compatibility;
use lvs_core::ipvs::table::ServiceKey;

use crate::checks::hold_down::HoldDown;
use crate::config::per_service::PerService;
use crate::config::timing::Timings;
use crate::config::zero_weight::{Cause, StickyClients};

/// The `--reset-after` of `--rules`. It outlasts a restart of an application, or of a switch.
pub(crate) const DEFAULT_RESET_AFTER: Duration = Duration::from_secs(30);

/// The flags of `tcpcheck watch` that affect checks and weights.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Options {
    /// The number of consecutive passes that bring a server back up.
    pub rise: u32,
    /// Flap damping for servers that fail repeatedly.
    pub hold_down: Option<HoldDown>,
    /// The maximum percentage of the interval by which an attempt starts early.
    pub jitter_percent: u8,
    /// The time over which a recovered server's weight ramps up.
    pub slow_start: Option<Duration>,
    /// The maximum percentage of a virtual server's real servers that may be removed.
    pub brake_percent: Option<u8>,
    /// True if the last server of a service stays in the table when it fails.
    pub keeps_last_server: bool,
    /// Whether failed servers that respond get clients while none is steady.
    pub fail_open: FailOpen,
    /// True if a failed server gets weight 0 instead of leaving the table.
    pub quiescent: bool,
    /// How long a failed server stays in the table with weight 0.
    pub reset_after: PerService<Duration>,
    /// True if the admin has not given the general value of `reset_after`.
    pub has_default_reset: bool,
    /// How long an attempt may wait before its server gets no new clients.
    pub suspect_after: PerService<Duration>,
    /// True if there is a running table that ipvsctl and ipvsadm can edit.
    pub is_editable: bool,
    /// True if passed attempts close their connections with RST.
    pub reset: bool,
    /// Which address of a real server is checked.
    pub via: Via,
    /// True if a `--via vip` probe that works for no server of a service is ignored.
    pub may_ignore_probes: bool,
    /// With `--rules`: the timing of the checks that no option names.
    pub timings: Option<Timings>,
    /// The addresses of this host. Where one is a real server, `--via vip` also accepts the servers' own addresses.
    pub own_addresses: BTreeSet<IpAddr>,
    /// The name under which the daemon runs.
    pub compatibility: Compatibility,
}

/// What the options do with a failed server of one virtual server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FailurePolicy {
    pub quiescent: bool,
    /// How long the server stays in the table with weight 0.
    pub reset_after: Option<Duration>,
    /// True if the admin has not chosen that time.
    pub is_default: bool,
}

impl FailurePolicy {
    /// Returns true if the server gets weight 0, for a time or for its whole outage.
    pub(crate) fn quiesces(self) -> bool {
        self.quiescent || self.sticky_clients() == StickyClients::Move
    }

    /// Returns why the server has no weight, if its sticky clients would do this.
    pub(crate) fn cause(self, clients: StickyClients) -> Cause {
        let clients = clients.min(self.sticky_clients());
        if self.is_default { Cause::DefaultFailure(clients) } else { Cause::Failure(clients) }
    }

    /// Returns what the server's sticky clients do while it has weight 0.
    pub(crate) fn sticky_clients(self) -> StickyClients {
        if self.reset_after.is_some_and(|time| !time.is_zero()) {
            StickyClients::Move
        } else {
            StickyClients::Stay
        }
    }
}

impl Options {
    /// Returns the policy of the virtual server with these services. No service stands for those without settings of their own.
    pub(crate) fn failure_policy(&self, keys: &[ServiceKey]) -> FailurePolicy {
        let is_default = self.has_default_reset && self.reset_after.own(keys).is_none();
        FailurePolicy { quiescent: self.quiescent, reset_after: self.reset_after.get(keys), is_default }
    }

    /// Returns true if a failed server of any service gets weight 0.
    pub(crate) fn quiesces(&self) -> bool {
        self.failure_policy(&[]).quiesces()
            || self.reset_after.by_service.values().any(|time| !time.is_zero())
    }

    /// Returns true with `--reset-after`, which then has a value for every service.
    pub(crate) fn resets_connections(&self) -> bool {
        self.reset_after.general.is_some()
    }

    /// Returns the options that decide health and weights, each as one word in a fixed spelling.
    ///
    /// Directors of different releases compare the words, so a new option must add none while it has its default.
    pub(crate) fn compared(&self) -> Vec<String> {
        let Self {
            rise,
            hold_down,
            slow_start,
            brake_percent,
            fail_open,
            quiescent,
            ref reset_after,
            ref suspect_after,
            via: _,
            timings: _,
            jitter_percent: _,
            keeps_last_server: _,
            is_editable: _,
            has_default_reset: _,
            reset: _,
            may_ignore_probes: _,
            own_addresses: _,
            compatibility: _,
        } = *self;
        let mut words = vec![format!("--rise={rise}")];
        if let Some(HoldDown { base, max }) = hold_down {
            words.extend([duration_option("--hold-down", base), duration_option("--hold-down-max", max)]);
        }
        words.extend(slow_start.map(|time| duration_option("--slow-start", time)));
        words.extend(brake_percent.map(|percent| format!("--brake={percent}")));
        words.extend((fail_open == FailOpen::On).then(|| "--fail-open".to_owned()));
        words.extend(quiescent.then(|| "--quiescent".to_owned()));
        words.extend(reset_after.compared("--reset-after", seconds));
        words.extend(suspect_after.compared("--suspect-after", seconds));
        words
    }
}

/// Formats an option whose value is a time as one word, such as `--slow-start=0.5s`.
fn duration_option(name: &str, time: Duration) -> String {
    format!("{name}={}", seconds(&time))
}

/// Formats a time in the spelling that directors compare, such as `0.5s`.
pub(super) fn seconds(time: &Duration) -> String {
    format!("{}s", time.as_secs_f64())
}

/// Which address of a real server is checked.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, serde::Serialize, serde::Deserialize,
)]
pub(crate) enum Via {
    /// The real server's own address; does not detect a missing VIP
    #[default]
    Rip,
    /// The VIP, through the real server's MAC address (TCP_CHECK with DR)
    Vip,
    /// The default with `--rules`: both addresses, but the VIP counts only where it is known to respond to this host.
    #[value(skip)]
    Auto,
}

/// The state of `--fail-open`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailOpen {
    /// The other options exclude it.
    Unavailable,
    /// The monitor only tracks which servers qualify, so that a reload can turn it on during a peak.
    Off,
    On,
}

/// How the connection of a passed attempt is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Close {
    /// Close normally; the socket stays in TIME_WAIT on this host for a minute
    Fin,
    /// Reset the connection; many servers log this
    Rst,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            rise: 1,
            hold_down: None,
            jitter_percent: 5,
            slow_start: None,
            brake_percent: None,
            keeps_last_server: false,
            fail_open: FailOpen::Unavailable,
            quiescent: false,
            reset_after: PerService::default(),
            suspect_after: PerService::default(),
            is_editable: false,
            has_default_reset: false,
            reset: false,
            via: Via::Rip,
            may_ignore_probes: false,
            timings: None,
            own_addresses: BTreeSet::new(),
            compatibility: Compatibility::default(),
        }
    }
}
