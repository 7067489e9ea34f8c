//! Tests with one service, in which server 1 has weight 5 and server 2 has weight 0 in the running table.

use lvs_core::ipvs::table::Forward;
use lvs_protocol::running_table::{closed_by_checks, parse_rules};
use lvs_protocol::tcpcheck::rule_line;

use super::*;

/// Expands `V1` to the service and its server 1, and `V` to the service alone.
fn expand(text: &str) -> String {
    let server =
        |text: String, last: u8| text.replace(&format!("V{last}"), &format!("V -r 10.0.0.{last}:80"));
    (1..=3).fold(text.to_owned(), server).replace('V', "-t 10.0.0.100:80")
}

fn op(line: &str) -> Op {
    rule_line(&expand(line)).expect(line)
}

fn table(first_weight: u32, second_weight: u32) -> Table {
    parse_rules(&expand(&format!("-A V -s sh\n-a V1 -g -w {first_weight}\n-a V2 -g -w {second_weight}")))
}

fn weight(weight: u32) -> Option<Server> {
    Some(Server::new(Forward::Route, weight))
}

/// Returns the change of the running table for an edit of an entry that the daemon has written as `before`.
fn adopted(before: Option<Server>, line: &str, trust: Trust) -> Vec<Op> {
    OutsideEdits { edits: vec![Edit { op: op(line), before }], trust: &|| trust }
        .for_running_table(&table(5, 0))
}

#[test]
fn edit_in_the_kernel_becomes_an_edit_of_the_running_table() {
    let closed = Some(closed_by_checks(Forward::Route));
    for (before, line, expected) in [
        (weight(5), "-e V1 -g -w 7", Some("-e V1 -g -w 7")),
        (weight(0), "-e V2 -g -w 1", Some("-e V2 -g -w 1")),
        (weight(5), "-d V1", Some("-d V1")),
        (None, "-a V3 -g -w 1", Some("-a V3 -g -w 1")),
        (None, "-E V -s rr", Some("-E V -s rr")),
        // The checks have removed or closed the server.
        (None, "-a V1 -g -w 7", Some("-e V1 -g -w 7")),
        (None, "-a V1 -g -w 5", None),
        (closed, "-e V1 -g -w 0", Some("-e V1 -g -w 0")),
        (closed, "-e V1 -g -w 5", None),
        // The weight of a drain or a slow start is not the admin's.
        (weight(0), "-e V1 -g -w 0 -x 100", Some("-e V1 -g -w 5 -x 100")),
        (weight(2), "-e V1 -i -w 2", Some("-e V1 -i -w 5")),
        // Nor is the entry that ipvsctl writes for a failed server.
        (weight(5), "-e V1 -g -w 0 -x 65535 -y 65535", None),
        // The running table lacks this server and this service.
        (weight(1), "-d V3", None),
        (None, "-a -t 10.0.0.200:80 -r 10.0.0.1:80 -g -w 1", None),
    ] {
        assert_eq!(adopted(before, line, Trust::All), Vec::from_iter(expected.map(op)), "{before:?}, {line}");
    }
}

#[test]
fn edits_that_another_daemon_may_have_made_are_not_adopted() {
    for (line, expected) in [
        ("-e V1 -g -w 0", [true, false, false]),
        ("-e V1 -g -w 7", [true, true, false]),
        ("-d V1", [true, true, false]),
    ] {
        let is_adopted = |trust| !adopted(weight(5), line, trust).is_empty();
        assert_eq!([Trust::All, Trust::AllButWeight0, Trust::None].map(is_adopted), expected, "{line}");
    }
}

#[test]
fn processes_are_not_scanned_without_an_edit() {
    let edits = vec![Edit { op: op("-a V1 -g -w 5"), before: None }];
    let outside = OutsideEdits { edits, trust: &|| panic!("the processes are scanned") };
    assert_eq!(outside.for_running_table(&table(5, 0)), []);
}

#[test]
fn ipvsctl_leaves_differences_only_for_withheld_servers() {
    let is_withheld = |_: &ServiceKey, server| server == Endpoint::new([10, 0, 0, 1], 80);
    for (line, expected) in [
        ("-d V1", true),
        ("-e V1 -g -w 0", true),
        ("-a V1 -g -w 0", true),
        ("-E V -s sh -b sh-fallback", true),
        ("-e V1 -g -w 7", false),
        ("-d V2", false),
        ("-a V3 -g -w 0", false),
        ("-E V -s rr", false),
    ] {
        assert_eq!(may_come_from_ipvsctl(&op(line), &table(5, 0), is_withheld), expected, "{line}");
    }
}

#[test]
fn start_adopts_only_a_weight_that_has_replaced_0() {
    for (found, expected) in [
        (table(0, 3), table(5, 3)),
        (table(0, 0), table(5, 0)),
        (table(2, 0), table(5, 0)),
        (Table::default(), table(5, 0)),
    ] {
        let mut running = table(5, 0);
        let has_changed = adopt_restored_weights(&mut running, &found);
        assert_eq!((&running, has_changed), (&expected, expected != table(5, 0)), "{found:?}");
    }
}
