//! Decides which sync records correct the entries that the kernel has listed. It does no I/O.

use std::collections::BTreeSet;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::connection::{Connection, parse};

use super::ledger::Ledger;
use crate::peers::kernel::listing::split_origin;
use crate::peers::kernel::record::Record;
use crate::peers::sync_message::tcp_state;

/// The records that correct one batch of the kernel's table.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Corrections {
    /// The records to send now, in this order. They detach connections, and then let the stale templates expire.
    pub(super) immediate: Vec<Record>,
    /// The master's templates, to be sent once the stale ones have expired.
    pub(super) replacements: Vec<Record>,
}

/// Notes the listed templates of `services` in the ledger, and returns the corrections for the stale ones.
/// `lines` are from /proc/net/ip_vs_conn_sync.
pub(super) fn corrections(
    ledger: &mut Ledger,
    services: &BTreeSet<Endpoint>,
    lines: &[String],
) -> Corrections {
    let (mut immediate, mut replacements) = (Vec::new(), Vec::new());
    for line in lines {
        let (line, is_local) = split_origin(line);
        let Some(entry) = parse(&line) else { continue };
        if entry.protocol != "TCP" || !services.contains(&entry.virtual_service) {
            continue;
        }

        if entry.client.port == 0 {
            replacements.extend(ledger.on_listed(&entry));
        } else if is_local && ledger.contradiction(&entry).is_some() {
            immediate.extend(detach(&entry).into_iter().flatten());
        }
    }

    immediate.extend(replacements.iter().map(|record| record.with_timeout(1)));
    Corrections { immediate, replacements }
}

/// Returns the replacements with the master's latest templates, because a client may have moved again meanwhile.
pub(super) fn updated(ledger: &Ledger, mut replacements: Vec<Record>) -> Vec<Record> {
    for record in &mut replacements {
        if let Some(latest) = ledger.latest(record.client.addr, record.vip) {
            *record = latest;
        }
    }
    replacements
}

/// Returns the records that replace a connection with a copy that no template controls.
///
/// The kernel replaces an entry if an active record has another server port. Direct routing ignores that port,
/// so the connection works at every step.
fn detach(connection: &Connection<'_>) -> Option<[Record; 3]> {
    let Connection { client, virtual_service, server, state, expires, .. } = *connection;
    // The kernel reads 0 as its default timeout.
    let timeout = u32::try_from(expires.max(1)).ok()?;
    let copy =
        |server, state| Some(Record::routed_tcp(client, virtual_service, server, tcp_state(state)?, timeout));
    let other_port = Endpoint { port: server.port ^ 1, ..server };
    Some([copy(other_port, "ESTABLISHED")?, copy(server, "ESTABLISHED")?, copy(server, state)?])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The template of the client 192.0.2.1 for the service 10.0.0.100:80, with the server 10.0.0.1:80.
    const TEMPLATE: &str = "TCP C0000201 0000 0A000064 0050 0A000001 0050 ASSURED SYNC 500";
    /// A connection from port 4000 of that client to that server, which this host has scheduled.
    const CONNECTION: &str = "TCP C0000201 0FA0 0A000064 0050 0A000001 0050 FIN_WAIT LOCAL 90";

    fn vip() -> Endpoint {
        Endpoint::new([10, 0, 0, 100], 80)
    }

    /// Returns the master's template, which names the server 10.0.0.`last`.
    fn template(last: u8) -> Record {
        let (client, server) = (Endpoint::new([192, 0, 2, 1], 0), Endpoint::new([10, 0, 0, last], 80));
        Record::routed_tcp(client, vip(), server, 1, 600)
    }

    fn copy(server_port: u16, state: &str, timeout: u32) -> Record {
        let (client, server) =
            (Endpoint::new([192, 0, 2, 1], 4000), Endpoint::new([10, 0, 0, 1], server_port));
        Record::routed_tcp(client, vip(), server, tcp_state(state).unwrap(), timeout)
    }

    fn ledger_with(last: u8) -> Ledger {
        let mut ledger = Ledger::default();
        ledger.on_record(template(last), true);
        ledger
    }

    fn correct(mut ledger: Ledger, lines: &[&str]) -> Corrections {
        let lines = Vec::from_iter(lines.iter().map(ToString::to_string));
        corrections(&mut ledger, &[vip()].into(), &lines)
    }

    #[test]
    fn stale_template_expires_and_is_replaced_with_the_full_timeout() {
        let found = correct(ledger_with(2), &["Pro FromIP FPrt ToIP", TEMPLATE]);

        assert_eq!(found.immediate, [template(2).with_timeout(1)]);
        assert_eq!(found.replacements, [template(2)]);
    }

    #[test]
    fn entries_stay_unless_the_master_names_another_server() {
        for ledger in [ledger_with(1), Ledger::default()] {
            assert_eq!(correct(ledger, &[TEMPLATE, CONNECTION]), Corrections::default());
        }
    }

    #[test]
    fn local_connection_is_detached_before_its_template_expires() {
        let found = correct(ledger_with(2), &[TEMPLATE, CONNECTION]);

        let expected = [
            copy(81, "ESTABLISHED", 90),
            copy(80, "ESTABLISHED", 90),
            copy(80, "FIN_WAIT", 90),
            template(2).with_timeout(1),
        ];
        assert_eq!(found.immediate, expected);
    }

    #[test]
    fn received_connection_is_not_detached() {
        let received = CONNECTION.replace("LOCAL", "SYNC");

        assert_eq!(correct(ledger_with(2), &[&received]), Corrections::default());
    }

    #[test]
    fn expiring_connection_does_not_get_the_default_timeout() {
        let found = correct(ledger_with(2), &[&CONNECTION.replace(" 90", " 0")]);

        assert_eq!(Vec::from_iter(found.immediate.iter().map(|record| record.timeout)), [1; 3]);
    }

    #[test]
    fn other_protocols_and_services_are_not_corrected() {
        assert_eq!(correct(ledger_with(2), &[&TEMPLATE.replace("TCP", "UDP")]), Corrections::default());

        let other_service = [Endpoint { port: 443, ..vip() }].into();
        let found = corrections(&mut ledger_with(2), &other_service, &[TEMPLATE.to_owned()]);
        assert_eq!(found, Corrections::default());
    }

    #[test]
    fn replacement_follows_a_second_move_and_survives_a_forgotten_ledger() {
        assert_eq!(updated(&ledger_with(3), vec![template(2)]), [template(3)]);
        assert_eq!(updated(&Ledger::default(), vec![template(2)]), [template(2)]);
    }
}
