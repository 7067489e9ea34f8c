//! The email alert settings of `global_defs`.

use std::time::Duration;

use crate::conf::At;

/// The recipients, SMTP server and defaults for email alerts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mail {
    /// `notification_email`: the recipients. If empty, no email is sent.
    pub to: Vec<At<String>>,
    /// `notification_email_from`: the sender. `None` means root at this host.
    pub from: Option<At<String>>,
    /// `smtp_server`: a host name or address. If `None`, no email is sent.
    pub server: Option<At<String>>,
    /// The SMTP server's port (default 25).
    pub port: At<u16>,
    /// `smtp_connect_timeout` (default 30 s).
    pub timeout: At<Duration>,
    /// `smtp_helo_name`: the name to send in HELO. `None` means the host name.
    pub helo: Option<At<String>>,
    /// `smtp_alert`: the default for `vrrp` and `checker`.
    pub any: Option<At<bool>>,
    /// `smtp_alert_vrrp`: the default `smtp_alert` of instances and sync groups.
    pub vrrp: Option<At<bool>>,
    /// `smtp_alert_checker`: the default `smtp_alert` of virtual and real servers.
    pub checker: Option<At<bool>>,
    /// `no_email_faults`: send no email for the FAULT state.
    pub no_faults: At<bool>,
}

impl Mail {
    /// Returns true if an instance or sync group whose `smtp_alert` is `own` triggers email alerts.
    pub fn alerts_on_vrrp(&self, own: Option<At<bool>>) -> bool {
        own.or(self.vrrp).or(self.any).is_some_and(|on| *on)
    }

    /// Returns true if quorum changes of a virtual server whose `smtp_alert` is `own` trigger email alerts.
    pub fn alerts_on_quorum(&self, own: Option<At<bool>>) -> bool {
        own.or(self.checker).or(self.any).is_some_and(|on| *on)
    }

    /// Returns true if a real server whose `smtp_alert` is `own` triggers email alerts. The default is true.
    pub fn alerts_on_server(&self, own: Option<At<bool>>) -> bool {
        own.or(self.checker).or(self.any).is_none_or(|on| *on)
    }
}
