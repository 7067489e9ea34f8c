//! The states, inputs and actions of the VRRP state machine.
//!
//! These types are serialized into `--record` files, so their serialized names must never change.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use lvs_protocol::vrrpd;
use serde::{Deserialize, Serialize};

use crate::protocol::params::Params;
use crate::protocol::transition_reason::{Cause, Note};
use crate::protocol::validate::Advert;

/// The state of a VRRP router: the three states of RFC 9568 6.4 and four of vrrpd's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// The router has not started (Initialize in the RFC).
    Init,
    /// The router monitors the master's advertisements and takes over if they stop.
    Backup,
    /// The router holds the VIPs and sends advertisements (Active in RFC 9568).
    Master,
    /// A tracked object has failed, so the router takes no part in elections.
    Fault,
    /// The router has sent priority 0 and keeps the VIPs until a successor advertises.
    Leaving,
    /// The router is in maintenance mode (`vrrpd release`) and takes no part in elections.
    Released,
    /// The router has shut down.
    Stopped,
}

/// An input of the state machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Input {
    /// Starts the router (the Startup event of the RFC).
    Start,
    /// A valid advertisement was received.
    Advert(Advert),
    /// Runs the expired timers. It has no effect before the router's deadline.
    Tick,
    /// The effective priority or the set of faults has changed.
    Track(Tracked),
    /// Sets the router's primary IP address, which breaks ties between equal priorities.
    Source(Option<IpAddr>),
    /// Replaces the parameters. A master stays master.
    Reload(Box<Params>),
    /// Hands the VIPs over and enters maintenance mode until [`Input::Resume`].
    Release,
    /// Ends maintenance mode.
    Resume,
    /// Hands the VIPs over and shuts down.
    Stop,
    /// Shuts down without waiting for a successor (the Shutdown event of the RFC).
    StopNow,
    /// Sends priority 0 once, so that even a `nopreempt` backup takes over. The router stays master if none does.
    /// With [`Ability::NoServer`], it first waits for the other directors' health checks.
    GiveWay,
    /// VIPs that were removed externally have been restored and need gratuitous ARP.
    Restored,
    /// Requests a burst of gratuitous ARP.
    Garp,
    /// A second master can now receive this router's advertisements. A master responds with an immediate advertisement,
    /// and with gratuitous ARP shortly after.
    Reached,
    /// Every member of the sync group has won its election, so the router becomes master.
    GroupMaster,
    /// Another member of the sync group lost its election, so the router becomes backup.
    GroupBackup,
    /// Restarts the master down timer of a backup that is about to preempt, because the master needs more time.
    DeferPreemption,
    /// Ends a deferred preemption: the master down timer expires within this time.
    PreemptWithin(Duration),
    /// The router receives on another socket now, and may have missed advertisements during the change.
    SocketReplaced,
}

/// The combined result of an instance's tracked interfaces, scripts, files and other objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tracked {
    /// The effective priority.
    pub priority: u8,
    /// A bit mask with one bit per kind of fault; 0 means healthy.
    pub faults: u32,
    /// The highest priority that a peer can have as the last choice, which `nopreempt` and `preempt_delay` do not protect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_choice_limit: Option<u8>,
    /// True if this router is the last choice. It then sends each periodic advertisement twice.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_last_choice: bool,
    /// What `--follow-checks` knows about this director. `None` without that option, and for a floating address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ability: Option<Ability>,
    /// True if [`Ability::NoServer`] is only assumed, because the health checks first run when the VIPs arrive.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unchecked: bool,
    /// True if this master has taken over only because it is cut off from the network.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_cut_off: bool,
}

/// Whether a director could serve the clients of an instance's VIPs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ability {
    /// It has services, and the health checks do not say that they are down.
    CanServe,
    /// It has no IPVS service, and would refuse every client.
    NoService,
    /// It has services, but the health checks find no usable real server.
    NoServer,
}

impl Tracked {
    /// Returns the result for an instance without provisional trackers.
    pub fn new(priority: u8, faults: u32) -> Self {
        Self {
            priority,
            faults,
            last_choice_limit: None,
            is_last_choice: false,
            ability: None,
            is_unchecked: false,
            is_cut_off: false,
        }
    }
}

/// An action that the state machine requests from the daemon. Actions must be executed in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Send an advertisement of this priority.
    Advertise(u8),
    /// Add the VIPs and virtual routes.
    TakeVips,
    /// Wait until the VIPs are usable. The previous master serves them in the meantime.
    AwaitVips,
    /// Remove the VIPs and virtual routes.
    DropVips,
    /// Send this many gratuitous ARP packets for each address.
    Garp(u32),
    /// Send one gratuitous ARP on each interface that carries no advertisements (`garp_extra_if`).
    ExtraGarp,
    /// Send ARP requests or neighbor solicitations for the unicast peers, so that they learn this host's MAC address.
    SeekPeers,
    /// Report a state transition.
    Enter {
        /// The previous state.
        from: State,
        /// The new state.
        to: State,
        /// The reason for the transition.
        cause: Cause,
    },
    /// Log an event that does not change the state.
    Note(Note),
}

impl State {
    /// Every state of a router.
    pub const ALL: [Self; 7] =
        [Self::Init, Self::Backup, Self::Master, Self::Fault, Self::Leaving, Self::Released, Self::Stopped];

    /// Returns the upper-case name that status output, logs and notify scripts use for this state.
    pub fn name(self) -> &'static str {
        vrrpd::State::from(self).name()
    }

    /// Returns true if a router holds the VIPs in this state.
    pub fn holds_vips(self) -> bool {
        matches!(self, Self::Master | Self::Leaving)
    }
}

impl From<State> for vrrpd::State {
    fn from(state: State) -> Self {
        match state {
            State::Init => Self::Init,
            State::Backup => Self::Backup,
            State::Master => Self::Master,
            State::Fault => Self::Fault,
            State::Leaving => Self::Leaving,
            State::Released => Self::Released,
            State::Stopped => Self::Stopped,
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
