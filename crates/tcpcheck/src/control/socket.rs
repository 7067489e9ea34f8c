//! Creates the control socket and encodes reload results for its clients.

use std::io::{self, ErrorKind};
use std::path::Path;

use lvs_core::compatibility::Compatibility;
use lvs_core::runtime::daemon::control_socket::LineServer;
use lvs_core::runtime::daemon::events;
use lvs_protocol::tcpcheck::encode_response;

/// Listens at `path`. Any user may query the daemon, but only root and the daemon's user may change its state.
pub(crate) fn listen(path: &Path, compatibility: Compatibility) -> io::Result<Option<LineServer>> {
    events::listen(compatibility, path).map_err(|e| {
        let advice =
            if e.kind() == ErrorKind::AddrInUse { "; stop it, or give another --socket" } else { "" };
        io::Error::new(e.kind(), format!("{}: cannot create the control socket: {e}{advice}", path.display()))
    })
}

/// Encodes the result of a reload as a response: `ok` and a message, or the error.
pub(crate) fn result(result: &Result<String, String>) -> Vec<u8> {
    encode_response(result.as_ref().map(|text| format!("{text}\n"))).into_bytes()
}
