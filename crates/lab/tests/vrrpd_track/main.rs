//! Tracking and notifications. Most scenarios run with both keepalived and vrrpd and must give the same result.

mod bfd;
mod files;
mod interfaces;
mod processes;
mod reload;
mod scenario;
mod script_failures;
mod scripts;
mod smtp_alert;
mod status;
mod sync_groups;

const NOTIFY: &str = "notify_master \"/etc/note NAME master\"\n notify_backup \"/etc/note NAME backup\"\n \
                      notify_fault \"/etc/note NAME fault\"\n notify_stop \"/etc/note NAME stop\"\n \
                      notify \"/etc/note NAME any\"";

fn notify(name: &str) -> String {
    NOTIFY.replace("NAME", name)
}
