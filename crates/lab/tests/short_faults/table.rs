//! Formats the rows, and compares them with those of keepalived. The header of `peers.txt` describes the format.

use std::fmt;
use std::time::Duration;

use crate::fault::Fault;
use crate::network::Service;

/// The recorded rows of keepalived.
pub(crate) const PEERS: &str = include_str!("peers.txt");
const PEER: &str = "keepalived";

/// What one fault has done to the clients of one service.
pub(crate) struct Row {
    pub(crate) fault: Fault,
    pub(crate) service: Service,
    pub(crate) broken: usize,
    pub(crate) idle_moved: usize,
    pub(crate) busy_moved: usize,
    pub(crate) last_new_failure: Option<Duration>,
    pub(crate) last_proxy_failure: Option<Duration>,
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds =
            |time: Option<Duration>| time.map_or("-".to_owned(), |time| format!("{:.1}", time.as_secs_f64()));
        f.write_str(&line([
            self.fault.name(),
            self.service.name(),
            &self.broken.to_string(),
            &self.idle_moved.to_string(),
            &self.busy_moved.to_string(),
            &seconds(self.last_new_failure),
            &seconds(self.last_proxy_failure),
        ]))
    }
}

/// A row in which the recommended options may be worse than keepalived, and the reason.
pub(crate) type Exception = (Fault, Service, &'static str);

/// Formats a column as it appears in `peers.txt`.
pub(crate) fn section(column: &str, rows: &[Row]) -> String {
    let mut lines = vec![line([&format!("[{column}]"), "service", "broken", "idle", "busy", "new", "proxy"])];
    lines.extend(rows.iter().map(Row::to_string));
    lines.join("\n") + "\n"
}

fn line([fault, service, broken, idle, busy, new, proxy]: [&str; 7]) -> String {
    format!("{fault:26} | {service:7} | {broken:>6} | {idle:>4} | {busy:>4} | {new:>4} | {proxy:>5}")
}

/// Returns a message for each row in which keepalived has broken fewer connections or moved fewer idle clients.
pub(crate) fn worse_than_peer(rows: &[Row], record: &str, exceptions: &[Exception]) -> Vec<String> {
    let mut problems = Vec::new();
    for row in rows {
        if exceptions.iter().any(|&(fault, service, _)| (fault, service) == (row.fault, row.service)) {
            continue;
        }

        match recorded_counts(record, PEER, row) {
            Some((broken, idle_moved)) if row.broken <= broken && row.idle_moved <= idle_moved => {}
            counts => problems.push(describe(row, PEER, counts)),
        }
    }
    problems
}

/// Returns a message for each row of a peer whose two counts differ from its record.
pub(crate) fn differences_from_record(rows: &[Row], record: &str, peer: &str) -> Vec<String> {
    let mut problems = Vec::new();
    for row in rows {
        let counts = recorded_counts(record, peer, row);
        if counts != Some((row.broken, row.idle_moved)) {
            problems.push(describe(row, peer, counts));
        }
    }
    problems
}

/// Returns the broken connections and the moved idle clients that a peer has for the fault and service of `row`.
fn recorded_counts(record: &str, peer: &str, row: &Row) -> Option<(usize, usize)> {
    let (_, section) = record.split_once(&format!("[{peer}]"))?;
    for line in section.lines().take_while(|line| !line.starts_with('[')) {
        let cells: Vec<_> = line.split('|').map(str::trim).collect();
        if cells.starts_with(&[row.fault.name(), row.service.name()]) {
            return Some((cells.get(2)?.parse().ok()?, cells.get(3)?.parse().ok()?));
        }
    }
    None
}

fn describe(row: &Row, peer: &str, recorded: Option<(usize, usize)>) -> String {
    let recorded = match recorded {
        Some((broken, idle_moved)) => format!("{broken} and {idle_moved}"),
        None => "no such row".to_owned(),
    };
    format!(
        "{}, {}: {} connections broke and {} idle clients moved, but peers.txt has {recorded} for {peer}",
        row.fault.name(),
        row.service.name(),
        row.broken,
        row.idle_moved
    )
}

mod tests {
    use super::*;

    fn row(broken: usize, idle_moved: usize) -> Row {
        Row {
            fault: Fault::OnePageFails,
            service: Service::Sticky,
            broken,
            idle_moved,
            busy_moved: 0,
            last_new_failure: None,
            last_proxy_failure: None,
        }
    }

    fn record() -> String {
        section(PEER, &[row(1, 5)])
    }

    #[test]
    fn each_count_is_compared_with_the_peer() {
        for (row, problems) in [(row(0, 0), 0), (row(1, 5), 0), (row(2, 5), 1), (row(1, 6), 1)] {
            assert_eq!(worse_than_peer(&[row], &record(), &[]).len(), problems);
        }
    }

    #[test]
    fn times_and_busy_clients_are_not_compared() {
        let time = Some(Duration::from_secs(9));
        let rows = [Row { busy_moved: 9, last_new_failure: time, last_proxy_failure: time, ..row(1, 1) }];
        assert!(worse_than_peer(&rows, &record(), &[]).is_empty());
    }

    #[test]
    fn an_exception_covers_only_its_row() {
        for (service, problems) in [(Service::Sticky, 0), (Service::Plain, 1)] {
            let exceptions = [(Fault::OnePageFails, service, "a reason")];
            assert_eq!(worse_than_peer(&[row(9, 9)], &record(), &exceptions).len(), problems);
        }
    }

    #[test]
    fn a_row_without_a_record_fails() {
        let rows = [Row { service: Service::Plain, ..row(0, 0) }];
        assert_eq!(worse_than_peer(&rows, &record(), &[]).len(), 1);
    }

    #[test]
    fn a_peer_must_repeat_its_record() {
        for (row, problems) in [(row(1, 5), 0), (row(0, 5), 1), (row(1, 6), 1)] {
            assert_eq!(differences_from_record(&[row], &record(), "keepalived").len(), problems);
        }
    }
}
