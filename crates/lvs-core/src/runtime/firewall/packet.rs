//! The description of an incoming packet that firewall rules are evaluated against.

use std::net::IpAddr;

use crate::addr::Family;

/// The state that connection tracking assigns to a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConnectionState {
    /// The first packet of a connection. Every VRRP advertisement is one, because none is answered.
    New,
    /// A packet that fits no tracked connection.
    Invalid,
}

/// An incoming packet to evaluate against the firewall rules. If a rule tests a property that is left unset, it is
/// unknown whether the rule matches.
#[derive(Clone, Copy, Debug)]
pub struct Inbound<'a> {
    pub(super) interface: Option<&'a str>,
    pub(super) family: Family,
    pub(super) protocol: u8,
    pub(super) destination: Option<IpAddr>,
    pub(super) port: Option<u16>,
    pub(super) state: ConnectionState,
    pub(super) is_forwarded: bool,
}

impl<'a> Inbound<'a> {
    /// Describes the first packet of a connection with this IP protocol number, sent to any local address.
    /// Without an interface it arrives on any interface except `lo`.
    pub fn new(interface: impl Into<Option<&'a str>>, family: Family, protocol: u8) -> Self {
        let interface = interface.into();
        Self {
            interface,
            family,
            protocol,
            destination: None,
            port: None,
            state: ConnectionState::New,
            is_forwarded: false,
        }
    }

    /// Sets the destination: a local address or a multicast group.
    #[must_use]
    pub fn to(self, destination: IpAddr) -> Self {
        Self { destination: Some(destination), ..self }
    }

    /// Sets the destination port.
    #[must_use]
    pub fn port(self, port: u16) -> Self {
        Self { port: Some(port), ..self }
    }

    /// Sets the connection tracking state.
    #[must_use]
    pub fn state(self, state: ConnectionState) -> Self {
        Self { state, ..self }
    }

    /// Describes a packet that this host routes to another one, so that the forward chains apply instead of the input chains.
    #[must_use]
    pub fn forwarded(self) -> Self {
        Self { is_forwarded: true, ..self }
    }

    pub(super) fn is_multicast(&self) -> bool {
        self.destination.is_some_and(|address| address.is_multicast())
    }
}
