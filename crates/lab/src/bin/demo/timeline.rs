//! Draws the seconds in which a service's clients failed, one section per injected fault.

use lab::cluster::downtime_limits::Fault;
use lab::tools::traffic::Traffic;

use crate::faults::Row;

/// Explains the characters of a timeline.
pub(crate) const LEGEND: &str = "one column per second:  · no request failed   ▄ some failed   █ most failed";

/// The length of a section in seconds. It lasts until both products have recovered, within these limits.
const MIN_SECTION: usize = 5;
const MAX_SECTION: usize = 30;

/// The faults in the order of the simulation: the heading of each section, and the measurements that it shows.
const SECTIONS: [(&str, &[Fault]); 6] = [
    ("server crash", &[Fault::ServerCrashes, Fault::PersistentClientsFail, Fault::ProxyFails]),
    ("app crash", &[Fault::ApplicationCrashes]),
    ("host down", &[Fault::ServerHostDown]),
    ("master fails", &[Fault::MasterLost]),
    ("returns", &[Fault::MasterReturns]),
    ("stops", &[Fault::MasterStops]),
];

/// The requests that started in one second.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Second {
    total: usize,
    failed: usize,
}

impl Second {
    /// Counts the requests of each second since the first one.
    pub(crate) fn all(traffic: &Traffic) -> Vec<Self> {
        let mut seconds = Vec::new();
        for request in &traffic.0 {
            let index = request.at.since(traffic.0[0].at).as_secs() as usize;
            seconds.resize(seconds.len().max(index + 1), Self::default());
            seconds[index].total += 1;
            seconds[index].failed += usize::from(request.answer.is_err());
        }
        seconds
    }

    fn symbol(self) -> char {
        match self.failed {
            0 => '·',
            failed if 2 * failed > self.total => '█',
            _ => '▄',
        }
    }
}

/// Returns the line of headings, and then one timeline for each of the `runs`. A run is the rows of one service.
/// Sections that do not fit into `columns` continue in another such group of lines.
pub(crate) fn draw(runs: &[Vec<&Row>], columns: usize) -> Vec<String> {
    let mut full_lines = Vec::new();
    let mut lines = vec![String::new(); runs.len() + 1];
    for (heading, faults) in SECTIONS {
        let sections: Vec<_> = runs.iter().map(|rows| section(rows, faults)).collect();
        if sections.iter().all(Option::is_none) {
            continue;
        }
        let last_failure = |section: &Section| section.seconds.iter().rposition(|second| second.failed > 0);
        let recovered = sections.iter().flatten().filter_map(last_failure).max().map_or(0, |last| last + 3);
        let width = recovered.clamp(MIN_SECTION.max(heading.len()), MAX_SECTION);
        if lines[0].len() + width > columns {
            full_lines.extend(lines.iter_mut().map(std::mem::take));
        }
        lines[0] += &format!("{heading:width$} ");
        for (line, section) in lines[1..].iter_mut().zip(sections) {
            line.extend(
                (0..width).map(|second| section.as_ref().map_or(' ', |section| section.symbol(second))),
            );
            line.push(' ');
        }
    }
    full_lines.iter().chain(&lines).map(|line| line.trim_end().to_owned()).collect()
}

/// The requests that followed one fault.
struct Section {
    seconds: Vec<Second>,
    has_recovered: bool,
}

impl Section {
    /// The recording of a fault ends when the clients are served again, or when the simulation gives up.
    fn symbol(&self, second: usize) -> char {
        self.seconds.get(second).map_or(if self.has_recovered { '·' } else { ' ' }, |second| second.symbol())
    }
}

fn section(rows: &[&Row], faults: &[Fault]) -> Option<Section> {
    let rows: Vec<_> = rows.iter().filter(|row| faults.contains(&row.fault)).collect();
    let mut seconds = vec![Second::default(); rows.iter().map(|row| row.seconds.len()).max()?];
    for (index, second) in rows.iter().flat_map(|row| row.seconds.iter().enumerate()) {
        seconds[index].total += second.total;
        seconds[index].failed += second.failed;
    }
    Some(Section { seconds, has_recovered: rows.iter().all(|row| row.span.is_some()) })
}
