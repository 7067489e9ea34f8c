//! The configuration of one virtual router, in the form that the state machine uses.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::protocol::packet::Version;

/// The priority of the address owner, which can become master without an election (RFC 9568 5.2.4).
pub const OWNER: u8 = 255;

/// Parameters of one virtual router; a reload replaces them as a whole.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Params {
    /// The VRRP version. It determines the skew time and whether a backup adopts the master's interval.
    pub version: Version,
    /// The configured priority, 1 to 255. Tracking adjusts it to give the effective priority.
    pub priority: u8,
    /// The time between two advertisements of this router (`Advertisement_Interval`).
    #[serde(rename = "interval")]
    pub advert_interval: Duration,
    /// The number of missed advertisements after which the master is considered down; 3 by default.
    #[serde(rename = "down_adverts")]
    pub down_timer_adverts: u32,
    /// True if this router preempts a lower-priority master (`Preempt_Mode`).
    pub preempt: bool,
    /// How long a lower-priority master must have been seen before it is preempted.
    pub preempt_delay: Duration,
    /// The delay of the first election, counted from the router's start (`vrrp_startup_delay`).
    pub startup_delay: Duration,
    /// The delay of the first election, counted from system boot (`vrrp_delay_after_boot`).
    #[serde(default)]
    pub delay_after_boot: Duration,
    /// The schedule for gratuitous ARP and unsolicited neighbor advertisements.
    pub garp: Garp,
    /// If true, a master does not respond to a lower-priority advertisement with an immediate one of its own.
    pub lower_prio_no_advert: bool,
    /// True if the router is in a sync group, and so waits for the other members before it becomes master.
    #[serde(rename = "grouped")]
    pub in_sync_group: bool,
    /// True if advertisements are unicast. The peers must then resolve this host's MAC address before they can send.
    #[serde(default)]
    pub unicast: bool,
    /// True if the VIPs use the virtual router MAC address.
    #[serde(default, rename = "on_vmac")]
    pub use_vmac: bool,
    /// When priority 255 waits for an election like any other.
    #[serde(default)]
    pub owner_election: OwnerElection,
}

/// When the address owner takes part in an election, instead of becoming master at once.
///
/// Most sites use priority 255 for a floating address. Their scripts rely on keepalived's pause between BACKUP and MASTER.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OwnerElection {
    /// When it recovers from a fault.
    #[default]
    AfterFault,
    /// Also when it starts, because of an explicit `state BACKUP`.
    AtStartAndAfterFault,
}

/// The schedule for gratuitous ARP. All counts are packets per VIP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Garp {
    /// The number of packets in each of the two bursts after becoming master.
    #[serde(rename = "repeat")]
    pub master_repeat: u32,
    /// The delay between the two bursts after becoming master. Zero disables the second burst.
    #[serde(rename = "delay")]
    pub master_delay: Duration,
    /// The interval of periodic refreshes while master. Zero disables them.
    pub refresh: Duration,
    /// The number of packets per periodic refresh.
    pub refresh_repeat: u32,
    /// The number of packets that a master sends after receiving a lower-priority advertisement.
    #[serde(rename = "lower_repeat")]
    pub lower_prio_repeat: u32,
    /// The delay until a second burst after a lower-priority advertisement. Zero disables that burst.
    #[serde(rename = "lower_delay")]
    pub lower_prio_delay: Duration,
    /// The interval of gratuitous ARP on interfaces that carry no advertisements, while master. Zero disables it.
    #[serde(default, rename = "extra")]
    pub extra_if: Duration,
}

impl Default for Garp {
    fn default() -> Self {
        let five = Duration::from_secs(5);
        Self {
            master_repeat: 5,
            master_delay: five,
            refresh: Duration::ZERO,
            refresh_repeat: 1,
            lower_prio_repeat: 5,
            lower_prio_delay: five,
            extra_if: Duration::ZERO,
        }
    }
}

impl Default for Params {
    fn default() -> Self {
        Self {
            version: Version::V2,
            priority: 100,
            advert_interval: Duration::from_secs(1),
            down_timer_adverts: 3,
            preempt: true,
            preempt_delay: Duration::ZERO,
            startup_delay: Duration::ZERO,
            delay_after_boot: Duration::ZERO,
            garp: Garp::default(),
            lower_prio_no_advert: false,
            in_sync_group: false,
            unicast: false,
            use_vmac: false,
            owner_election: OwnerElection::AfterFault,
        }
    }
}
