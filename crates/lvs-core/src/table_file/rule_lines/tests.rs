//! Tests of files of rule lines.

use super::*;

/// Parses rule lines into a table, or returns the number and error of each invalid line.
fn lines(text: &str) -> Result<Table, Vec<(usize, String)>> {
    let mut wrong = Vec::new();
    let file = table(text, &crate::rule::NoNames, |line, _, found| {
        wrong.extend(found.err().map(|(_, e)| (line, e)));
    });
    if wrong.is_empty() { Ok(file.table) } else { Err(wrong) }
}

#[test]
fn rule_lines_make_a_table() {
    let text =
        "# web\n-A -t 10.0.0.1:80 -s rr\n-a -t 10.0.0.1:80 -r 10.0.0.2 -g -w 3 -x 9\n\nipvsadm -A -f 5\n";
    let table = lines(text).unwrap();
    assert_eq!(table.services.len(), 2);
    let printed: Vec<String> =
        crate::ipvs::plan::diff(&Table::default(), &table, &crate::ipvs::plan::Scope::Everything)
            .iter()
            .map(ToString::to_string)
            .collect();
    assert_eq!(
        printed,
        ["-A -t 10.0.0.1:80 -s rr", "-a -t 10.0.0.1:80 -r 10.0.0.2:80 -g -w 3 -x 9", "-A -f 5 -s wlc"]
    );
}

#[test]
fn all_invalid_lines_are_reported() {
    let text =
        "-A -t 10.0.0.1:80\n-A -t 10.0.0.1:80\n-Ln\n-A -t bad\n--set 1 2 3\n-a -t 10.0.0.9:80 -r 10.0.0.2\n";
    let lines: Vec<usize> = lines(text).unwrap_err().iter().map(|(line, _)| *line).collect();
    assert_eq!(lines, [2, 3, 4, 5, 6]);
}

#[test]
fn conflicting_line_is_explained() {
    let why = |text: &str| lines(text).unwrap_err().remove(0).1;
    assert_eq!(
        why("-a -t 10.0.0.9:80 -r 10.0.0.2\n"),
        "no line before it adds the service -t 10.0.0.9:80 (-A -t 10.0.0.9:80)"
    );
    assert!(why("-A -f 5\n-A -f 5\n").contains("adds the service -f 5 already"));
    assert!(why("-A -f 5\n-d -f 5 -r 10.0.0.2\n").contains("adds the real server 10.0.0.2:0 of -f 5"));
    let twice = "-a -f 5 -r 10.0.0.2\n";
    assert!(why(&format!("-A -f 5\n{twice}{twice}")).contains("real server 10.0.0.2:0 of -f 5 already"));
}

#[test]
fn setting_is_refused_with_the_place_where_it_belongs() {
    let why = |text: &str| lines(text).unwrap_err().remove(0).1;
    let timeouts = why("ipvsadm --set 7200 0 0\n");
    assert!(timeouts.contains("'ipvsctl --set 7200 0 0' at every boot") && timeouts.contains("lvs_timeouts"));
    assert!(why("--start-daemon master\n").contains("lvs_sync_daemon"));
}
