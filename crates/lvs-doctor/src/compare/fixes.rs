//! The fixes that depend on where the directors keep their configuration.

use lvs_core::shell::word;

use crate::report::{Code, Report};

/// How the administrator changes the configuration of the compared directors.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Editing<'a> {
    /// No director has a rules file.
    KeepalivedConf,
    /// This rules file and the options are edited in place.
    InPlace(&'a str),
    /// `lvs-apply --edit` works on every director.
    Copies,
}

impl<'a> Editing<'a> {
    pub(super) fn of(reports: &'a [Report]) -> Self {
        let directors = || reports.iter().filter_map(|report| report.director.as_ref());
        match directors().find_map(|director| director.rules_file.as_deref()) {
            None => Self::KeepalivedConf,
            Some(_) if directors().all(|director| director.edits_copies) => Self::Copies,
            Some(file) => Self::InPlace(file),
        }
    }

    /// Returns the fix for a difference between the directors that has this code.
    pub(super) fn align(self, code: &Code) -> String {
        match (self, code) {
            (Self::KeepalivedConf, _) => {
                "vi /etc/keepalived/keepalived.conf && lvs-apply  # make the directors agree".to_owned()
            }
            (Self::InPlace(file), Code::ServiceDiffers) => format!(
                "on each director: vi {} && lvs-apply  # make them agree; save any unsaved edits first",
                word(file)
            ),
            (Self::InPlace(_), _) => {
                "give vrrpd the same settings on each director, then run lvs-apply".to_owned()
            }
            (Self::Copies, Code::ServiceDiffers) => {
                "on each director: lvs-apply --edit both  # make them agree".to_owned()
            }
            (Self::Copies, _) => {
                "on each director: lvs-apply --edit options  # give vrrpd the same settings".to_owned()
            }
        }
    }

    /// Returns the fix for a network that drops VRRP multicast.
    pub(super) fn avoid_multicast(self) -> &'static str {
        match self {
            Self::KeepalivedConf => {
                "on each director: vi /etc/keepalived/keepalived.conf && lvs-apply  # list the others in unicast_peer"
            }
            Self::InPlace(_) | Self::Copies => {
                "let the network pass VRRP multicast; unicast needs a keepalived.conf"
            }
        }
    }
}
