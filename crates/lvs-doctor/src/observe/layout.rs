//! Recognizes the ways of running the daemons that lvs-apply does not handle.

use lvs_protocol::options_file::{value_in, vrrpd_socket_name};

use super::programs;

/// Which daemons this host runs, and where they listen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Layout {
    /// Each daemon runs at most once, with the expected control socket.
    #[default]
    Standard,
    /// keepalived runs with `--vrrp` or `--check`.
    HalfOfKeepalived,
    /// A daemon runs several times, or has a control socket that only its command line names.
    Custom,
}

pub(crate) fn read() -> Layout {
    for (name, expected) in [("vrrpd", vrrpd_socket_name()), ("tcpcheck", "tcpcheck".to_owned())] {
        match &programs::daemons(name)[..] {
            [] => {}
            [(_, args)] if value_in(args, "--socket").is_none_or(|socket| socket == expected) => {}
            _ => return Layout::Custom,
        }
    }
    for process in programs::processes().iter().filter(|process| process.name == "keepalived") {
        if programs::arguments(process.pid).iter().any(|word| selects_half(word)) {
            return Layout::HalfOfKeepalived;
        }
    }
    Layout::Standard
}

/// Returns true for `--vrrp` and `--check`, and for a group of short options with `-P` or `-C`.
fn selects_half(word: &str) -> bool {
    match word.strip_prefix('-') {
        Some("-vrrp" | "-check") => true,
        Some(letters) => {
            letters.chars().take_while(char::is_ascii_alphabetic).any(|c| matches!(c, 'P' | 'C'))
        }
        None => false,
    }
}
