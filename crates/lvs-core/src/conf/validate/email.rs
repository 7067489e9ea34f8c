//! Advice about email alerts.

use crate::conf::findings::Findings;
use crate::conf::model::Config;

/// Warns if email alerts are requested but cannot be sent, which keepalived does not report.
pub(super) fn undeliverable_email(config: &Config, findings: &mut Findings) {
    let mail = &config.global.mail;
    let vrrp = config.instances.iter().map(|i| i.notify.mail);
    let groups = config.sync_groups.iter().map(|g| g.notify.mail);
    let own =
        config.virtual_servers.iter().flat_map(|v| v.real_servers.iter().map(|r| r.mail).chain([v.mail]));
    let mut alerts = [mail.any, mail.vrrp, mail.checker].into_iter().chain(vrrp).chain(groups).chain(own);
    let alert = alerts.find_map(|a| a.filter(|on| **on)).map(|on| on.place);
    let recipient = mail.to.first().map(|to| to.place);
    let (Some(place), missing, help) = (match (recipient, &mail.server) {
        (None, _) => (alert, "notification_email", "notification_email { ADDRESS }"),
        (_, None) => (recipient, "smtp_server", "smtp_server 127.0.0.1"),
        _ => return,
    }) else {
        return;
    };
    let message = format!("no email is sent: global_defs has no {missing}");
    findings.warning("no-mail", place, message).help(format!("add {help} to global_defs"));
}
