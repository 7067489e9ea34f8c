//! The output of `tcpcheck status` on a terminal: a colored table of at most 80 columns with health and connections.

use lvs_core::text::{plain, wrap};
use lvs_protocol::safeguards;
use lvs_protocol::tcpcheck::{Server, Service, Status};

use crate::commands::status::plain::{remarks, seconds_in_state, span, state};

const MAX_COLUMNS: usize = 80;
const ADDRESS_HEADING: &str = "REAL SERVER";
const HEADINGS: [&str; 6] = ["STATE", "FOR", "WEIGHT", "ACTIVE", "INACTIVE", "LATENCY"];
const GAP: &str = "  ";
const DETAIL_INDENT: usize = 6;

// ANSI SGR parameters.
const BOLD: &str = "1";
const DIM: &str = "2";
const RED: &str = "1;31";
const GREEN: &str = "32";
const YELLOW: &str = "33";

/// Formats the status for a terminal. Control characters in names and error messages are escaped.
pub(in crate::commands) fn render(status: &Status, color: bool) -> String {
    let mut table = Table::new(status, color);
    let heading = table.row(ADDRESS_HEADING, &HEADINGS.map(str::to_owned), None);
    table.out = table.paint(&heading, Some(DIM)) + "\n";
    status.services.iter().for_each(|service| table.add_service(service));
    for failure in remarks(status).lines() {
        table.add_wrapped(0, failure, Some(RED));
    }
    for line in safeguards::describe(&status.safeguards).lines() {
        table.add_wrapped(0, line, Some(DIM));
    }
    table.out
}

struct Table {
    out: String,
    color: bool,
    address_width: usize,
    widths: [usize; HEADINGS.len()],
}

impl Table {
    /// Sizes the columns to fit their contents. The address column gets at most the space that remains.
    fn new(status: &Status, color: bool) -> Self {
        let (mut address_width, mut widths) = (ADDRESS_HEADING.len(), HEADINGS.map(str::len));
        for server in status.services.iter().flat_map(|service| &service.servers) {
            address_width = address_width.max(server.address.len());
            widths.iter_mut().zip(cells(server)).for_each(|(width, cell)| *width = cell.len().max(*width));
        }
        let used = GAP.len() + widths.iter().map(|width| GAP.len() + width).sum::<usize>();
        Self {
            out: String::new(),
            color,
            address_width: address_width.min(MAX_COLUMNS.saturating_sub(used)),
            widths,
        }
    }

    fn add_service(&mut self, service: &Service) {
        let quorum = if service.quorum { "" } else { "  QUORUM LOST" };
        let sorry = if service.sorry { ", sorry server active" } else { "" };
        let style = if service.quorum { BOLD } else { RED };
        self.add_wrapped(0, &format!("{}{quorum}{sorry}", service.name), Some(style));
        service.servers.iter().for_each(|server| self.add_server(server));
        for rule in &service.by_hand {
            self.add_wrapped(GAP.len(), &format!("manual edit: {rule}"), Some(YELLOW));
        }
    }

    fn add_server(&mut self, server: &Server) {
        let style = match (server.up, server.drained || server.suspected.is_some()) {
            (false, _) => RED,
            (true, true) => YELLOW,
            (true, false) => GREEN,
        };
        // A long IPv6 address gets a line of its own.
        let fits = server.address.len() <= self.address_width;
        if !fits {
            self.add_wrapped(GAP.len(), &server.address, None);
        }
        let row = self.row(if fits { &server.address } else { "" }, &cells(server), Some(style));
        self.out.extend([row.as_str(), "\n"]);
        details(server).iter().for_each(|detail| self.add_wrapped(DETAIL_INDENT, detail, None));
    }

    fn row(&self, address: &str, cells: &[String; HEADINGS.len()], state_style: Option<&str>) -> String {
        let state = self.paint(&format!("{:<1$}", cells[0], self.widths[0]), state_style);
        let numbers = cells.iter().zip(self.widths).skip(1).map(|(cell, width)| format!("{cell:>width$}"));
        let address = format!("{GAP}{:<1$}", plain(address.to_owned()), self.address_width);
        [address, state].into_iter().chain(numbers).collect::<Vec<_>>().join(GAP)
    }

    /// Appends text, breaking lines at spaces where possible.
    fn add_wrapped(&mut self, indent: usize, text: &str, style: Option<&str>) {
        let text = plain(text.replace(['\n', '\t'], " "));
        for row in wrap(&text, MAX_COLUMNS - indent, 0) {
            let line = self.paint(&row, style);
            self.out.extend([" ".repeat(indent).as_str(), &line, "\n"]);
        }
    }

    fn paint(&self, text: &str, style: Option<&str>) -> String {
        style
            .filter(|_| self.color)
            .map_or_else(|| text.to_owned(), |style| format!("\x1b[{style}m{text}\x1b[0m"))
    }
}

/// Returns the values for [`HEADINGS`]. The latency is that of the server's slowest check.
fn cells(server: &Server) -> [String; HEADINGS.len()] {
    let or_dash = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
    let latency = server.checks.iter().filter_map(|check| check.latency_ms).reduce(f64::max);
    [
        state(server).to_owned(),
        span(seconds_in_state(server)),
        server.weight.to_string(),
        or_dash(server.connections.map(|counts| counts.active.to_string())),
        or_dash(server.connections.map(|counts| counts.inactive.to_string())),
        or_dash(latency.map(|ms| if ms < 100.0 { format!("{ms:.1} ms") } else { format!("{ms:.0} ms") })),
    ]
}

/// Returns the notes that are printed below a server's row.
fn details(server: &Server) -> Vec<String> {
    let mut lines = Vec::new();
    lines.extend(server.checks.is_empty().then(|| "unchecked".to_owned()));
    for check in &server.checks {
        lines.extend(check.reason.iter().map(|reason| format!("{}: {reason}", check.what)));
        lines.extend(check.held_down.map(|seconds| format!("held down for {seconds} s more")));
    }
    lines.extend(server.suspected.iter().map(|reason| format!("suspected: {reason}")));
    let last_outage = server.died.as_ref().filter(|_| server.up);
    lines
        .extend(last_outage.map(|outage| format!("went down {} ago: {}", span(outage.since), outage.reason)));
    lines
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use lvs_core::ipvs::table::Table;
    use lvs_core::time::Time;

    use super::*;
    use crate::checks::outcome::{Outcome, Reason};
    use crate::config::options::Options;
    use crate::drain::drain_list::DrainList;
    use crate::monitor::tests::config;
    use crate::monitor::{Monitor, SavedState};
    use lvs_protocol::tcpcheck::Connections;

    const SAMPLE: &str = "  REAL SERVER         STATE    FOR  WEIGHT  ACTIVE  INACTIVE  LATENCY
192.168.15.111:443
  192.168.15.108:443  up        3h      10     412      1280   0.3 ms
  192.168.15.109:443  drained   4m       0      17         3   0.4 ms
  192.168.15.110:443  DOWN     12s      10       0         0        -
      connect to 192.168.15.110:443: connection refused
";

    /// Returns the status of a service with one healthy, one drained and one failed server.
    fn sample() -> Status {
        let server = |n| format!("real_server 192.168.15.{n} 443 {{\nweight 10\nTCP_CHECK {{\n}}\n}}\n");
        let servers = [108, 109, 110].map(server).concat();
        let config =
            config(&format!("virtual_server 192.168.15.111 443 {{\nlb_kind DR\nprotocol TCP\n{servers}}}\n"));
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        let (mut monitor, _) =
            Monitor::start(config, Options::default(), SavedState::default(), &Table::default(), 1, at(0));
        monitor.observe(0, Outcome::pass(Duration::from_micros(310)), at(1));
        monitor.observe(1, Outcome::pass(Duration::from_micros(420)), at(1));
        monitor.set_drains(DrainList::parse("192.168.15.109").0, at(10_750));
        monitor.observe(2, Outcome::Fail(Reason::Refused), at(10_988));
        monitor.settle();
        let mut status = crate::control::status_json::snapshot(&monitor, 0, 0, true, at(11_000));
        let counts =
            [(412, 1280), (17, 3), (0, 0)].map(|(active, inactive)| Connections { active, inactive });
        status.set_connections(&[counts.to_vec()]);
        status
    }

    #[test]
    fn shows_connections_beside_health_as_in_the_man_page() {
        assert_eq!(render(&sample(), false), SAMPLE);
        assert!(include_str!("../../../../../man/tcpcheck.8").contains(SAMPLE));
    }

    #[test]
    fn color_does_not_change_the_layout() {
        let colored = render(&sample(), true);
        assert!(colored.contains("\x1b[1;31mDOWN"), "{colored:?}");
        let strip = |text: String, style| text.replace(&format!("\x1b[{style}m"), "");
        assert_eq!([BOLD, DIM, RED, GREEN, YELLOW, "0"].into_iter().fold(colored, strip), SAMPLE);
    }

    #[test]
    fn long_values_fit_80_columns_and_control_characters_are_escaped() {
        let mut status = sample();
        status.services[0].name = "g".repeat(200);
        let address = "[2001:db8:1111:2222:3333:4444:5555:6666]:65535";
        let server = &mut status.services[0].servers[2];
        (server.address, server.drained) = (address.to_owned(), true);
        server.connections = Some(Connections { active: u32::MAX, inactive: u32::MAX });
        server.checks[0].reason = Some("bad \x1b[2J response ".repeat(20));
        let text = render(&status, false);
        assert!(text.lines().all(|line| line.len() <= MAX_COLUMNS), "{text}");
        assert!(text.contains(address), "{text}");
        assert!(!text.contains('\x1b'), "{text:?}");
    }

    #[test]
    fn piped_output_keeps_its_columns() {
        let line =
            "  192.168.15.108:443       up       weight 10    for 3h        1 of 1 passed, last: 0.310 ms";
        assert_eq!(crate::commands::status::plain::render(&sample()).lines().nth(1), Some(line));
    }
}
