use lvs_core::addr::Family;
use lvs_core::ipvs::table::{Forward, Server, Service, ServiceKey};
use lvs_core::ipvs::{ServerState, ServiceState, Stats};
use proptest::prelude::*;

use super::*;
use crate::commands::top::columns;
use crate::commands::top::rates_and_sorting::{Rates, Row};
use crate::snapshot::Entry;

fn server(last: u8, active: u32, stats: Stats) -> ServerState {
    let endpoint = lvs_core::addr::Endpoint::new([192, 168, 15, last], 443);
    let server = Server::new(Forward::Route, 2);
    ServerState { endpoint, server, active, inactive: 1, persistent: 0, stats }
}

fn entry(last: u8, stats: Stats, servers: Vec<ServerState>) -> Entry {
    let key = ServiceKey::tcp([192, 168, 15, last], 443);
    Entry { service: ServiceState { key, service: Service::new("rr", Family::Inet), stats }, servers }
}

fn traffic(connections: u64, packets: u64, bytes: u64) -> Stats {
    Stats { connections, packets_in: packets, bytes_in: bytes, ..Stats::default() }
}

fn sample(seconds: u64, entries: Vec<Entry>) -> Sample {
    Sample { at: Time::from_nanos(seconds * 1_000_000_000), entries, down: Default::default() }
}

fn cluster(seconds: u64, n: u64) -> Sample {
    let quiet = entry(111, Stats::default(), vec![server(109, 5, Stats::default())]);
    let servers = vec![server(102, 1, traffic(n, n * 2, n * 100)), server(103, 9, traffic(2 * n, 0, 0))];
    sample(seconds, vec![quiet, entry(112, traffic(3 * n, n * 2, n * 100), servers)])
}

fn names(rows: &[Row]) -> Vec<&str> {
    rows.iter().map(|r| r.name.as_str()).collect()
}

#[test]
fn rates_are_counter_differences() {
    let rows = rows(Some(&cluster(10, 100)), &cluster(14, 108), Sort::Name, false);
    let busy = &rows[2];
    assert_eq!(busy.rates, Rates { connections: 6.0, packets: 4.0, bytes_in: 200.0, bytes_out: 0.0 });
    assert_eq!((busy.weight, busy.active, busy.inactive), (4, 10, 2));
}

#[test]
fn first_sample_uses_kernel_rates() {
    let kernel = Stats {
        connections_per_second: 7,
        packets_in_per_second: 3,
        packets_out_per_second: 4,
        ..traffic(1, 1, 1)
    };
    let now = sample(5, vec![entry(111, kernel, Vec::new())]);
    let expected = Rates { connections: 7.0, packets: 7.0, ..Rates::default() };
    assert_eq!(rows(None, &now, Sort::Name, false)[0].rates, expected);
    // Counters decrease if they were zeroed or the service was re-created.
    let before = sample(4, vec![entry(111, traffic(9, 9, 9), Vec::new())]);
    assert_eq!(rows(Some(&before), &now, Sort::Name, false)[0].rates, expected);
}

#[test]
fn differences_need_multiple_of_update_interval() {
    let held = [100, 500, 1000, 2000, 3000, 4000, 5000, 60_000]
        .into_iter()
        .filter(|ms| can_use_differences(Duration::from_millis(*ms)));
    assert_eq!(held.collect::<Vec<_>>(), [2000, 4000, 60_000]);
}

#[test]
fn sorting_keeps_servers_with_their_service() {
    let (before, now) = (cluster(0, 0), cluster(1, 10));
    let sorted = |sort| rows(Some(&before), &now, sort, false);
    let by_address = sorted(Sort::Name);
    assert_eq!(
        names(&by_address),
        [
            "TCP  192.168.15.111:443",
            "192.168.15.109:443",
            "TCP  192.168.15.112:443",
            "192.168.15.102:443",
            "192.168.15.103:443"
        ]
    );
    let by_active = sorted(Sort::Active);
    assert_eq!(
        names(&by_active),
        [
            "TCP  192.168.15.112:443",
            "192.168.15.103:443",
            "192.168.15.102:443",
            "TCP  192.168.15.111:443",
            "192.168.15.109:443"
        ]
    );
    assert_eq!(names(&sorted(Sort::Bytes))[1], "192.168.15.102:443");
    let services = rows(None, &now, Sort::Connections, true);
    assert!(services.iter().all(|r| !r.server) && services.len() == 2);
}

#[test]
fn once_output_has_fixed_columns() {
    let text = once(&cluster(0, 0), Sort::Name, false);
    let lines: Vec<_> = text.lines().collect();
    assert_eq!(lines[0], "Service / real server        Weight Active Inact  Pers Conn/s Pkt/s  In/s Out/s");
    assert_eq!(lines[1], "TCP  192.168.15.111:443           2      5     1     0      0     0     0     0");
    assert_eq!(lines[2], "  -> 192.168.15.109:443           2      5     1     0      0     0     0     0");
    assert!(lines.iter().all(|l| l.len() == 79 && !l.contains('\x1b')));
}

#[test]
fn removed_servers_are_shown_as_down() {
    let mut now = cluster(0, 0);
    let before = once(&now, Sort::Name, false);
    // Server .109 is still in the table, so only .108 gets a new row.
    let down = [108, 109].map(|last| server(last, 0, Stats::default()).endpoint);
    now.down.insert(now.entries[0].service.key, down.into());
    let text = once(&now, Sort::Name, false);
    let mut lines: Vec<_> = text.lines().collect();
    assert_eq!(
        lines.remove(2),
        "  -> 192.168.15.108:443        DOWN      0     0     0      0     0     0     0"
    );
    assert_eq!(lines, before.lines().collect::<Vec<_>>());
    assert!(!once(&now, Sort::Name, true).contains("DOWN"));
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

#[test]
fn interval_has_a_minimum() {
    let parsed = |value: &str| {
        let words = ["ipvsctl", "top", "-i", value].map(std::ffi::OsString::from);
        crate::commands::command().try_get_matches_from(words).map(|_| ()).map_err(|e| e.to_string())
    };
    assert!(parsed("0").unwrap_err().contains("at least 100ms"));
    assert!(parsed("99ms").unwrap_err().contains("at least 100ms"));
    assert_eq!(parsed("100ms"), Ok(()));
}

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
