//! Compares the observed cells with the expected table, whose header describes its format.

use crate::cell::Cell;

pub(crate) const FILE: &str = "crates/lab/tests/setups/expected.txt";

fn rows<'a>(table: &'a str, setup: &str) -> Vec<&'a str> {
    let heading = format!("[{setup}]");
    let lines = table.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let after_heading = lines.skip_while(|line| !line.starts_with(&heading)).skip(1);
    after_heading.take_while(|line| !line.starts_with('[')).collect()
}

/// Returns a message for each row that differs, and for each broken rule.
pub(crate) fn compare(table: &str, setup: &str, cells: &[Cell]) -> Vec<String> {
    let mut rows = rows(table, setup);
    let mut problems = Vec::new();
    for cell in cells {
        let event = cell.event.name();
        let row = match rows.iter().position(|row| row.starts_with(event)) {
            Some(index) => rows.remove(index),
            None => "no row",
        };
        if !row.split_whitespace().eq(cell.to_string().split_whitespace()) {
            problems.push(format!("expected: {row}\nobserved: {cell}"));
        }
        if let Some(rule) = cell.broken_rule() {
            problems.push(format!("{event}: {rule}"));
        }
    }
    problems.extend(rows.iter().map(|row| format!("not played: {row}")));
    problems
}

mod tests {
    use super::*;
    use crate::cell::section;
    use crate::clients::Sample;
    use crate::event::Event;

    fn cell(event: Event, has_failures: bool, doctor: [i32; 2]) -> Cell {
        Cell {
            event,
            clients: Sample { has_failures, ..Sample::default() },
            vip_path: vec!["a", "b"],
            status: [Some(0); 2],
            doctor: doctor.map(Some),
            is_doctor_blocked: false,
            remarks: Vec::new(),
        }
    }

    #[test]
    fn changed_new_and_unplayed_rows_are_all_reported() {
        let old = [cell(Event::ServerCrashes, false, [1, 1]), cell(Event::ServerReboots, false, [0, 0])];
        let new = [cell(Event::ServerCrashes, false, [1, 0]), cell(Event::None, false, [0, 0])];
        let table = section("old", &old) + &section("new", &new);
        assert!(compare(&table, "old", &old).is_empty());
        assert_eq!(compare(&table, "old", &new).len(), 3);
    }

    #[test]
    fn a_broken_rule_fails_even_if_the_table_expects_it() {
        for (cells, breaks_rule) in [
            ([cell(Event::None, false, [1, 0])], true),
            ([cell(Event::ServerCrashes, true, [2, 1])], true),
            ([cell(Event::ServerCrashes, true, [1, 2])], false),
        ] {
            let table = section("site", &cells);
            assert_eq!(compare(&table, "site", &cells).is_empty(), !breaks_rule);
        }
    }
}
