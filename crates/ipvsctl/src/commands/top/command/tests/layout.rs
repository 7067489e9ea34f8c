//! Tests of the columns.

use super::*;

#[test]
fn once_output_has_fixed_columns() {
    let text = once(&cluster(0, 0), Sort::Name, false, None);
    let lines: Vec<_> = text.lines().collect();
    assert_eq!(lines[0], "Service / real server        Weight Active Inact  Pers Conn/s Pkt/s  In/s Out/s");
    assert_eq!(lines[1], "TCP  192.168.15.111:443           2      5     1     0      0     0     0     0");
    assert_eq!(lines[2], "  -> 192.168.15.109:443           2      5     1     0      0     0     0     0");
    assert!(lines.iter().all(|l| l.len() == 79 && !l.contains('\x1b')));
}

#[test]
fn removed_servers_are_shown_as_down() {
    let mut now = cluster(0, 0);
    let before = once(&now, Sort::Name, false, None);
    // Server .109 is still in the table, so only .108 gets a new row.
    let down = [108, 109].map(|last| server(last, 0, Stats::default()).endpoint);
    now.down.insert(now.entries[0].service.key, down.into());
    let text = once(&now, Sort::Name, false, None);
    let mut lines: Vec<_> = text.lines().collect();
    assert_eq!(
        lines.remove(2),
        "  -> 192.168.15.108:443        DOWN      0     0     0      0     0     0     0"
    );
    assert_eq!(lines, before.lines().collect::<Vec<_>>());
    assert!(!once(&now, Sort::Name, true, None).contains("DOWN"));
    let all = rows(None, &now, Sort::Name, false);
    assert!(
        Frame::fitting(&all, 32).line(&all[1]).ends_with("DOWN"),
        "the marker survives a narrow terminal"
    );
}

#[test]
fn numbers_fit_their_columns() {
    let shown = [0, 99_999, 100_000, 999_499, 1_200_000, 340_000_000_000, u64::MAX].map(columns::count);
    assert_eq!(shown, ["0", "99999", "100K", "999K", "1.2M", "340G", "lots"]);
    assert_eq!([0.0, 0.25, 9.96, 1234.4].map(columns::rate), ["0", "0.2", "10", "1234"]);
}

#[test]
fn a_narrow_terminal_has_fewer_columns_and_whole_names() {
    let all = rows(None, &cluster(0, 0), Sort::Name, false);
    let title = |width| Frame::fitting(&all, width).title();
    assert_eq!(title(79), "Service / real server     Weight Active Inact  Pers Conn/s Pkt/s In B/s Out B/s");
    assert_eq!(title(60), "Service / real server     Weight Active Inact Conn/s In B/s");
    for width in 30..90 {
        let frame = Frame::fitting(&all, width);
        for row in &all {
            let line = frame.line(row);
            assert!(line.contains(&row.name) && line.len() <= width, "{width}: {line}");
        }
        assert!(frame.title().contains("Active"), "{width}");
    }
}
