//! Parses the arguments of `lvs_sync_daemon`.

use super::context::Context;
use crate::conf::At;
use crate::conf::model::SyncDaemon;
use crate::conf::syntax::Stmt;

pub(super) fn sync_daemon(cx: &mut Context<'_>, s: Stmt<'_>) -> Option<SyncDaemon> {
    let zero = At::assumed(0);
    let mut daemon = SyncDaemon::new(Context::text(s, 1)?, At::default());
    let mut n = 2;
    while let Some(word) = s.get(n) {
        match word {
            "inst" => daemon.instance = Context::text(s, n + 1).unwrap_or_default(),
            "id" => daemon.id = cx.count(s, n + 1, 0..=255).unwrap_or(zero),
            "maxlen" => daemon.max_len = cx.number(s, n + 1, 1..=65507).map_or(At::assumed(0), narrow),
            "port" => daemon.port = cx.port(s, n + 1).unwrap_or(At::assumed(0)),
            "ttl" => daemon.ttl = cx.number(s, n + 1, 1..=255).map_or(At::assumed(0), narrow),
            "group" => daemon.group = cx.address(s, n + 1),
            _ if n == 2 => {
                daemon.instance = Context::text(s, n).unwrap_or_default();
                n += 1;
                continue;
            }
            _ if n == 3 && cx.count(s, n, 0..=255).is_some() => {
                // The old form: a bare number is the id.
                daemon.id = cx.count(s, n, 0..=255).unwrap_or(zero);
                n += 1;
                continue;
            }
            other => {
                let message = format!("lvs_sync_daemon has no option '{other}'; it is skipped");
                let help = "write id, maxlen, port, ttl or group, each with its value";
                cx.findings.warning("unknown-option", s.place(n), message).help(help);
                n += 1;
                continue;
            }
        }
        n += 2;
    }
    Some(daemon)
}

impl Context<'_> {
    /// Keeps the first of several sync daemons, as keepalived does. The kernel has only one sender and one receiver.
    pub(super) fn set_sync_daemon(
        &mut self,
        daemon: Option<SyncDaemon>,
        s: Stmt<'_>,
        to: &mut Option<SyncDaemon>,
    ) {
        let Some(first) = to else {
            *to = daemon;
            return;
        };
        let message = format!("{} has no effect: a sync daemon is already configured", s.key());
        let finding = self.findings.warning("no-effect", s.place(0), message);
        finding.help("remove one of the lines").related_location("this one is used", first.interface.place);
    }
}

fn narrow<T: TryFrom<i64> + Default>(n: At<i64>) -> At<T> {
    At::new(T::try_from(n.value).unwrap_or_default(), n.place)
}
