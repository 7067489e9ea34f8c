//! What this host's vrrpd knows about the drains of the other directors, by their checksums.

use std::net::IpAddr;

use lvs_protocol::checksums::Part;
use lvs_protocol::options_file::vrrpd_socket_name;
use lvs_protocol::vrrpd::control_protocol::{self, ClientError, Command, Response};
use lvs_protocol::vrrpd::{Agreement, OtherDirector, run_dir};

/// A vrrpd that runs on this host.
#[derive(Default)]
pub(super) struct LocalVrrpd {
    directors: Vec<OtherDirector>,
}

impl LocalVrrpd {
    /// Returns `None` if no vrrpd runs. One that does not respond knows no director.
    pub(super) fn read() -> Option<Self> {
        let socket = run_dir::socket(run_dir::shared(), &vrrpd_socket_name()).ok()?;
        match control_protocol::send(&socket, &Command::Status) {
            Ok(Response::Status(report)) => Some(Self { directors: report.directors.unwrap_or_default() }),
            Err(ClientError::NotRunning(_)) => None,
            _ => Some(Self::default()),
        }
    }

    /// Iterates over the directors whose checksums arrive.
    pub(super) fn compared(&self) -> impl Iterator<Item = &OtherDirector> {
        self.directors.iter().filter(|director| director.state != Agreement::Unknown)
    }

    /// Returns true if a director is known to have the drains of this one.
    pub(super) fn has_same_drains(&self, address: IpAddr) -> bool {
        self.compared().any(|other| other.address == address && !other.differences.contains(&Part::Drains))
    }
}
