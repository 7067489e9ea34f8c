//! Reads and replaces single lines of a [`rule_text`](super::rule_text), without parsing the others.
//!
//! The lines are sorted by service and then by real server, so a binary search finds each of them.

use std::cmp::Ordering;
use std::ops::Range;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Server, ServiceKey, Table};
use lvs_core::rule::{self, Command, NoNames};

use super::parse_rules;

/// Returns a table with only this service and this server, as far as `text` has them.
pub(super) fn excerpt(text: &str, service: ServiceKey, server: Endpoint) -> Table {
    let lines = [find(text, service, None), find(text, service, Some(server))];
    parse_rules(&lines.map(|line| &text[line]).concat())
}

/// Adds, replaces or deletes the line of a server.
pub(super) fn set_server(text: &mut String, service: ServiceKey, server: Endpoint, settings: Option<Server>) {
    let line = settings.map(|settings| format!("{}\n", Op::AddServer(service, server, settings)));
    text.replace_range(find(text, service, Some(server)), &line.unwrap_or_default());
}

/// Iterates over the servers of a service, and parses only as many as the caller takes.
pub(super) fn servers(text: &str, service: ServiceKey) -> impl Iterator<Item = (Endpoint, Server)> {
    let lines = text[find(text, service, None).end..].lines();
    lines.map_while(move |line| match parse_line(line)? {
        Op::AddServer(own, server, settings) if own == service => Some((server, settings)),
        _ => None,
    })
}

/// Returns the line of a server, or without one of the service. If it is missing, the range is empty and at its position.
fn find(text: &str, service: ServiceKey, server: Option<Endpoint>) -> Range<usize> {
    let bytes = text.as_bytes();
    let (mut low, mut high) = (0, text.len());
    while low < high {
        let middle = low + (high - low) / 2;
        let start = bytes[low..middle].iter().rposition(|byte| *byte == b'\n').map_or(low, |at| low + at + 1);
        let end =
            bytes[middle..high].iter().position(|byte| *byte == b'\n').map_or(high, |at| middle + at + 1);

        match subject(&text[start..end]).cmp(&Some((service, server))) {
            Ordering::Less => low = end,
            Ordering::Equal => return start..end,
            Ordering::Greater => high = start,
        }
    }
    low..low
}

fn subject(line: &str) -> Option<(ServiceKey, Option<Endpoint>)> {
    match parse_line(line)? {
        Op::AddService(service, _) => Some((service, None)),
        Op::AddServer(service, server, _) => Some((service, Some(server))),
        _ => None,
    }
}

fn parse_line(line: &str) -> Option<Op> {
    match rule::parse(line.split_whitespace(), &NoNames) {
        Ok(Command::Op(op)) => Some(op),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::running_table::rule_text;

    /// Returns a table with each kind of service. Their servers sort differently as text and as addresses.
    fn mixed_table() -> Table {
        let mut rules = String::new();
        for service in
            ["-t 10.0.0.9:80", "-t 10.0.0.10:80", "-t 10.0.0.10:443", "-u 10.0.0.9:53", "-f 2", "-f 10"]
        {
            rules += &format!("-A {service} -s rr -p 60\n");
            for server in ["10.1.0.9 -g", "10.1.0.10:81 -m -x 9", "10.1.0.10:1081 -m", "10.1.0.100 -i -w 0"] {
                rules += &format!("-a {service} -r {server}\n");
            }
        }
        rules += "-A -t [fd00::1]:80 -s sh\n-a -t [fd00::1]:80 -r [fd00::2]:80 -g\n-A -f 2 -6 -s rr\n";
        parse_rules(&rules)
    }

    #[test]
    fn each_line_is_found_deleted_and_restored_as_in_the_parsed_table() {
        let table = mixed_table();
        let whole = rule_text(&table);
        assert_eq!(whole.lines().count(), 33);

        for (key, entry) in &table.services {
            assert!(servers(&whole, *key).eq(entry.servers.clone()));
            for (endpoint, settings) in &entry.servers {
                let found = &excerpt(&whole, *key, *endpoint).services[key];
                assert_eq!(
                    (&found.service, &found.servers),
                    (&entry.service, &[(*endpoint, *settings)].into())
                );

                let (mut text, mut without) = (whole.clone(), table.clone());
                without.services.get_mut(key).unwrap().servers.remove(endpoint);
                set_server(&mut text, *key, *endpoint, None);
                assert_eq!(text, rule_text(&without));
                assert!(excerpt(&text, *key, *endpoint).services[key].servers.is_empty());

                set_server(&mut text, *key, *endpoint, Some(Server { weight: 7, ..*settings }));
                set_server(&mut text, *key, *endpoint, Some(*settings));
                assert_eq!(text, whole);
            }
        }
    }

    #[test]
    fn missing_service_has_no_lines() {
        let (service, server) = (ServiceKey::tcp([10, 0, 0, 9], 81), Endpoint::new([10, 1, 0, 9], 81));
        for text in [String::new(), rule_text(&mixed_table())] {
            assert_eq!(excerpt(&text, service, server), Table::default());
            assert_eq!(servers(&text, service).count(), 0);
        }
    }
}
