//! Tests of the keys and the drawing of the live display.

use proptest::prelude::*;

use super::*;

fn screen() -> Screen {
    Screen {
        size: (80, 6),
        sort: Sort::Name,
        services_only: false,
        scroll: 0,
        interval: Duration::from_secs(2),
        help: false,
    }
}

/// Returns the lines of a frame without escape sequences.
fn plain(frame: &str) -> Vec<String> {
    let mut text = String::new();
    let mut rest = frame;
    while let Some(at) = rest.find('\x1b') {
        text.push_str(&rest[..at]);
        let end = rest[at + 2..].find(|c: char| c.is_ascii_alphabetic()).unwrap();
        // Treat the cursor jump to the last line as a line break.
        text.push_str(
            if rest[at + 2..].contains(';') && &rest[at + 2 + end..=at + 2 + end] == "H" && end > 0 {
                "\n"
            } else {
                ""
            },
        );
        rest = &rest[at + 3 + end..];
    }
    text.push_str(rest);
    text.replace('\r', "").lines().filter(|l| !l.is_empty()).map(str::to_owned).collect()
}

#[test]
fn the_screen_scrolls_and_stops_at_both_ends() {
    let all = rows(None, &cluster(0, 0), Sort::Name, false);
    let mut s = screen();
    let first = plain(&s.draw(&all));
    assert!(first[0].contains("2 services, 15 active connections, every 2 s, rows 1-3 of 5"), "{first:?}");
    assert!(first[2].starts_with("TCP  192.168.15.111:443"), "{first:?}");
    assert_eq!(s.keys(b"j\x1b[B\x1b[B\x1b[B"), KeyAction::Redraw);
    let last = plain(&s.draw(&all));
    assert!(last[0].contains("rows 3-5 of 5"), "{last:?}");
    assert_eq!(s.keys(b"\x1b[5~k"), KeyAction::Redraw);
    assert_eq!(plain(&s.draw(&all))[2], first[2]);
}

#[test]
fn sort_column_is_highlighted() {
    let all = rows(None, &cluster(0, 0), Sort::Name, false);
    let marked = |sort, width| {
        let frame = Frame::fitting(&all, width);
        frame.title()[frame.sorted_by(sort)].to_owned()
    };
    assert_eq!(marked(Sort::Name, 79), "Service / real server");
    assert_eq!(marked(Sort::Inactive, 79), "Inact");
    assert_eq!(marked(Sort::Bytes, 79), "In B/s Out B/s");
    assert_eq!(marked(Sort::Packets, 60), "", "there is no room for that column");
    let mut s = Screen { sort: Sort::Active, ..screen() };
    assert!(s.draw(&all).contains("\x1b[0;1mActive\x1b[0;7m"));
}

#[test]
fn help_is_shown_until_next_key() {
    let all = rows(None, &cluster(0, 0), Sort::Name, false);
    let mut s = Screen { size: (80, 24), ..screen() };
    assert_eq!(s.keys(b"?"), KeyAction::Redraw);
    let help = plain(&s.draw(&all));
    assert!(help.iter().any(|l| l.starts_with("Pers     clients")), "{help:?}");
    assert!(help.iter().any(|l| l.contains("thousands")) && help.len() < 24, "{help:?}");
    assert!(help.iter().any(|l| l.ends_with("sees none")), "no line is cut: {help:?}");
    assert_eq!(s.keys(b"x"), KeyAction::Redraw);
    assert!(plain(&s.draw(&all))[1].starts_with("Service / real server"));
    assert_eq!(s.keys(b"hh"), KeyAction::Redraw);
    assert!(!s.help);
}

#[test]
fn keys_sort_and_quit_and_unknown_ones_do_nothing() {
    let mut s = screen();
    assert_eq!(s.keys(b"b"), KeyAction::Redraw);
    assert_eq!(s.sort, Sort::Bytes);
    assert_eq!(s.keys(b"s"), KeyAction::Redraw);
    assert!(s.services_only);
    // The characters of an unknown sequence, such as F5, are not separate keys.
    assert_eq!(s.keys(b"\x1b[15~"), KeyAction::Ignore);
    assert_eq!(s.keys(b"x"), KeyAction::Ignore);
    assert_eq!(s.keys(b"jq"), KeyAction::Quit);
    assert_eq!(s.keys(b""), KeyAction::Ignore);
}

proptest! {
    #[test]
    fn frame_fits_terminal(
        width in 1usize..200, height in 1usize..60, n in any::<u64>(), scroll in any::<usize>(), keys in any::<Vec<u8>>()
    ) {
        let v6 = ServiceKey::tcp("2001:db8:aaaa:bbbb:cccc:dddd:eeee:ffff".parse::<std::net::IpAddr>().unwrap(), 65535);
        let mut sample = cluster(0, n / 400);
        sample.entries[1].service.key = v6;
        sample.entries[1].service.stats.connections_per_second = n;
        let rows = rows(None, &sample, Sort::Name, false);
        let mut s = Screen { size: (width, height), scroll, ..screen() };
        let lines = plain(&s.draw(&rows));
        prop_assert!(lines.iter().all(|l| l.len() < width.max(2)), "{:?}", lines);
        prop_assert!(lines.len() <= height.max(4), "{:?}", lines);
        s.keys(&keys);
        s.draw(&rows);
    }
}
