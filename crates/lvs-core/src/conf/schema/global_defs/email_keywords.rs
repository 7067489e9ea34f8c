//! The email alert keywords of `global_defs`.

use crate::conf::model::Global;
use crate::conf::schema::field_binding::Value::*;
use crate::conf::schema::field_binding::{NONZERO_DURATION, Row, field};
use crate::conf::schema::{Block, CHECK, DAEMONS, VRRP};

#[rustfmt::skip]
pub(super) const MAIL: &[Row<Global>] = &[
    Row::used(DAEMONS, "notification_email", Custom(""), "recipients of email alerts; default: none").with(&RECIPIENTS),
    Row::used(DAEMONS, "notification_email_from", Custom("ADDRESS"), "sender of email alerts; default: root at this host"),
    Row::used(DAEMONS, "smtp_server", Custom("HOST [PORT]"), "SMTP server for email alerts, on port 25 by default; without one no email is sent"),
    Row::used(DAEMONS, "smtp_connect_timeout", Seconds(field!(mail.timeout), NONZERO_DURATION), "timeout for responses of the SMTP server; default 30"),
    Row::used(DAEMONS, "smtp_helo_name", Text(field!(mail.helo), "NAME"), "name to send in HELO; default: the host name"),
    Row::used(DAEMONS, "smtp_alert", Choice(field!(mail.any)), "default for every smtp_alert"),
    Row::used(VRRP, "smtp_alert_vrrp", Choice(field!(mail.vrrp)), "default smtp_alert of instances and sync groups; default: smtp_alert, else off"),
    Row::used(CHECK, "smtp_alert_checker", Choice(field!(mail.checker)), "default smtp_alert of virtual and real servers; default: smtp_alert, else on for real servers only"),
    Row::used(VRRP, "no_email_faults", Flag(field!(mail.no_faults)), "send no email for the FAULT state; default off"),
    Row::ignored("no_checker_emails", Discarded(""), "one email per real server instead of one per health check, which is always the case"),
    Row::ignored("alert_email", Discarded("..."), "old mail setting"),
];

static RECIPIENTS: Block = Block::list("notification_email");
