//! The faults. Each ends by itself, well within the default time of `--reset-after`.

use std::time::Duration;

use lab::{SECONDS, pause};

use crate::network::{MASTER, Network, SERVERS, Service};
use crate::site::Site;

/// How long after the start of its fault the master loses power. Both directors have then seen the server fail.
const POWER_LOSS_DELAY: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The application of one server closes its connections and ports, and starts again.
    ApplicationRestarts(Network),
    /// One server's health page has the status 503, while its clients are served.
    OnePageFails,
    AllPagesFail,
    ServerIsCutOff,
    DirectorIsCutOff,
    /// A script clears the table, and adds the same rules again.
    TableIsRebuilt,
    /// A script deletes one server, and adds it again.
    ServerIsAddedAgain,
    /// Like `OnePageFails`, but the backup takes over before the page recovers.
    PageFailsAndMasterLosesPower,
}

impl Fault {
    pub(crate) const ALL: [Self; 10] = [
        Self::ApplicationRestarts(Network::Direct),
        Self::ApplicationRestarts(Network::Ipv6),
        Self::ApplicationRestarts(Network::Nat),
        Self::OnePageFails,
        Self::AllPagesFail,
        Self::ServerIsCutOff,
        Self::DirectorIsCutOff,
        Self::TableIsRebuilt,
        Self::ServerIsAddedAgain,
        Self::PageFailsAndMasterLosesPower,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::ApplicationRestarts(Network::Direct) => "an application restarts",
            Self::ApplicationRestarts(Network::Ipv6) => "the same over IPv6",
            Self::ApplicationRestarts(Network::Nat) => "the same through NAT",
            Self::OnePageFails => "one health page fails",
            Self::AllPagesFail => "all health pages fail",
            Self::ServerIsCutOff => "one server is cut off",
            Self::DirectorIsCutOff => "the director is cut off",
            Self::TableIsRebuilt => "the table is rebuilt",
            Self::ServerIsAddedAgain => "a server is added again",
            Self::PageFailsAndMasterLosesPower => "a page and the master fail",
        }
    }

    pub(crate) fn network(self) -> Network {
        match self {
            Self::ApplicationRestarts(network) => network,
            _ => Network::Direct,
        }
    }

    /// The other faults have a single director, so that no failover hides what it does.
    pub(crate) fn needs_backup(self) -> bool {
        self == Self::PageFailsAndMasterLosesPower
    }

    /// Returns true if the open connections must send nothing until the fault has ended.
    ///
    /// While the table has no service, the director's own TCP resets each connection that sends a packet, whichever
    /// software runs. The number of those connections would depend on timing.
    pub(crate) fn needs_silent_connections(self) -> bool {
        self == Self::TableIsRebuilt
    }

    pub(crate) fn duration(self) -> Duration {
        match self {
            Self::ApplicationRestarts(_) | Self::OnePageFails | Self::AllPagesFail => 5 * SECONDS,
            Self::ServerIsCutOff | Self::DirectorIsCutOff | Self::PageFailsAndMasterLosesPower => {
                15 * SECONDS
            }
            Self::TableIsRebuilt | Self::ServerIsAddedAgain => SECONDS / 5,
        }
    }

    /// Plays the fault from its start to its end.
    pub(crate) fn play(self, site: &mut Site) {
        let (network, duration) = (self.network(), self.duration());
        match self {
            Self::ApplicationRestarts(_) => site.servers[0].restart_application(duration),
            Self::OnePageFails => {
                site.servers[0].set_page_healthy(false);
                pause(duration);
                site.servers[0].set_page_healthy(true);
            }
            Self::AllPagesFail => {
                site.set_all_pages_healthy(false);
                pause(duration);
                site.set_all_pages_healthy(true);
            }
            Self::ServerIsCutOff => site.cut_off(SERVERS[0], duration),
            Self::DirectorIsCutOff => site.cut_off(MASTER, duration),
            Self::TableIsRebuilt => {
                site.edit_table(&["-C".to_owned()]);
                pause(duration);
                site.edit_table(&network.rules());
            }
            Self::ServerIsAddedAgain => {
                site.edit_table(&Service::ALL.map(|service| network.delete_rule(service, SERVERS[0])));
                pause(duration);
                site.edit_table(&Service::ALL.map(|service| network.add_rule(service, SERVERS[0])));
            }
            Self::PageFailsAndMasterLosesPower => {
                site.servers[0].set_page_healthy(false);
                pause(POWER_LOSS_DELAY);
                site.master.host.power_off();
                pause(duration - POWER_LOSS_DELAY);
                site.servers[0].set_page_healthy(true);
            }
        }
    }
}
