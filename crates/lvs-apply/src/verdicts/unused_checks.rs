//! Refuses a change after which a `--check`, or a setting for one service, would select no service.

use lvs_protocol::tcpcheck::UnusedCheck;

use super::{Code, Verdict};

pub(crate) fn verdict(unused: &UnusedCheck) -> Verdict {
    let help = format!("{}; to remove it with its service, use lvs-apply --edit both", unused.remedy());
    Code::Checks.failed(unused.cause(), help)
}
