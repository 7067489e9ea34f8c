//! Shell completion for ipvsadm-style options.

use lvs_core::ipvs::scheduler;
use lvs_core::ipvs::table::{ENGINES, SCHEDULERS};
use lvs_core::rule::{CommandKind, Opt, OptionInfo, Takes, options};
use lvs_core::runtime::cli::{Candidate, interfaces};
use lvs_core::text::pluralize;

use crate::snapshot::Entry;

/// Returns the completions for the last of `words`. Calls `table` only to complete a service or server.
pub(crate) fn complete(words: &[&str], table: impl FnOnce() -> Vec<Entry>) -> Vec<Candidate> {
    let Some((last, before)) = words.split_last() else { return Vec::new() };
    let mut found = match before.last().and_then(|word| waits_for_value(word)) {
        Some(option) => values(option, before, table),
        None => names(before.first().and_then(|word| command(word))),
    };
    found.retain(|(value, _)| value.starts_with(last));
    found
}

/// Returns the option in `word` if it takes the next argument as its value, as `-t`, `-at` and `--tcp-service` do.
fn waits_for_value(word: &str) -> Option<&'static OptionInfo> {
    let takes = |o: &&OptionInfo| o.takes == Takes::Value;
    if let Some(long) = word.strip_prefix("--") {
        return options().iter().find(|o| o.long == long).filter(takes);
    }
    let letters = word.strip_prefix('-')?;
    // In a bundle, everything after an option that takes a value is that value.
    let first = letters.char_indices().find_map(|(at, c)| Some((at, by_letter(c).filter(takes)?)));
    first.filter(|(at, _)| at + 1 == letters.len()).map(|(_, option)| option)
}

fn by_letter(letter: char) -> Option<&'static OptionInfo> {
    options().iter().find(|o| o.short.contains(letter))
}

/// Returns the command that the first argument selects.
fn command(word: &str) -> Option<CommandKind> {
    let option = match word.strip_prefix("--") {
        Some(long) => options().iter().find(|o| o.long == long),
        None => word.chars().nth(1).and_then(by_letter),
    };
    match option?.opt {
        Opt::Command(kind) => Some(kind),
        _ => None,
    }
}

/// Returns the options that `command` accepts, or the command options (such as `-A`) if `command` is `None`.
fn names(command: Option<CommandKind>) -> Vec<Candidate> {
    let fits = |o: &&OptionInfo| match command {
        Some(command) => o.is_valid_with(command),
        None => matches!(o.opt, Opt::Command(_)),
    };
    let spellings = |o: &OptionInfo| {
        let short = o.short.chars().map(|c| format!("-{c}"));
        let help = o.long.replace('-', " ");
        short.chain([format!("--{}", o.long)]).map(|name| (name, help.clone())).collect::<Vec<_>>()
    };
    options().iter().filter(fits).flat_map(spellings).collect()
}

fn values(option: &OptionInfo, before: &[&str], table: impl FnOnce() -> Vec<Entry>) -> Vec<Candidate> {
    let words = |list: &[&str]| list.iter().map(|word| ((*word).to_owned(), String::new())).collect();
    match option.opt {
        Opt::Scheduler => words(&SCHEDULERS),
        Opt::Engine => words(&ENGINES),
        Opt::TunType => words(&["ipip", "gue", "gre"]),
        Opt::SchedFlags => {
            let own = scheduler::ALL
                .iter()
                .flat_map(|s| &s.flags[..2])
                .filter(|name| !scheduler::GENERAL.contains(name));
            words(&own.copied().chain(scheduler::GENERAL).collect::<Vec<_>>())
        }
        Opt::Command(CommandKind::Start | CommandKind::Stop) => words(&["master", "backup"]),
        Opt::Interface => interfaces(),
        Opt::Tcp | Opt::Udp | Opt::Sctp | Opt::Mark => services(&table(), &option.name()),
        Opt::RealServer => servers(&table(), before),
        _ => Vec::new(),
    }
}

/// Returns the services that are valid values for an option such as `-t`.
pub(crate) fn services(table: &[Entry], option: &str) -> Vec<Candidate> {
    let named = |entry: &Entry| {
        let key = entry.service.key.to_string();
        let mut words = key.split(' ');
        let about =
            format!("{}, {}", entry.service.service.scheduler, pluralize(entry.servers.len(), "real server"));
        (words.next() == Some(option)).then(|| (words.next().unwrap_or_default().to_owned(), about))
    };
    table.iter().filter_map(named).collect()
}

/// Returns the distinct real servers of the services named on the line, or of all services if it names none.
pub(crate) fn servers(table: &[Entry], line: &[&str]) -> Vec<Candidate> {
    let named = |entry: &&Entry| {
        entry.service.key.to_string().split(' ').nth(1).is_some_and(|service| line.contains(&service))
    };
    let mut entries: Vec<&Entry> = table.iter().filter(named).collect();
    if entries.is_empty() {
        entries = table.iter().collect();
    }
    let servers = entries.into_iter().flat_map(|e| &e.servers);
    let mut found: Vec<Candidate> = servers
        .map(|s| (s.endpoint.to_string(), format!("weight {}, {} active", s.server.weight, s.active)))
        .collect();
    found.sort();
    found.dedup_by(|one, other| one.0 == other.0);
    found
}

#[cfg(test)]
mod tests {
    use lvs_core::ipvs::plan::Op;
    use lvs_core::ipvs::{ServerState, ServiceState, Stats};
    use lvs_core::rule::{Command, NoNames, parse};

    use super::*;

    /// Builds a table with one TCP and one UDP service.
    fn table() -> Vec<Entry> {
        let mut table: Vec<Entry> = Vec::new();
        for line in [
            "-A -t 10.0.0.1:80 -s sh",
            "-a -t 10.0.0.1:80 -r 10.0.0.2:80 -g -w 3",
            "-A -u 10.0.0.1:53 -s wlc",
            "-a -u 10.0.0.1:53 -r 10.0.0.3:53 -g",
        ] {
            match parse(line.split(' '), &NoNames) {
                Ok(Command::Op(Op::AddService(key, service))) => {
                    let service = ServiceState { key, service, stats: Stats::default() };
                    table.push(Entry { service, servers: Vec::new() });
                }
                Ok(Command::Op(Op::AddServer(_, endpoint, server))) => {
                    let (active, inactive, persistent) = (2, 0, 0);
                    let stats = Stats::default();
                    let server = ServerState { endpoint, server, active, inactive, persistent, stats };
                    table.last_mut().unwrap().servers.push(server);
                }
                other => panic!("{other:?}"),
            }
        }
        table
    }

    fn offered(line: &str) -> Vec<String> {
        complete(&line.split(' ').collect::<Vec<_>>(), table).into_iter().map(|(value, _)| value).collect()
    }

    #[test]
    fn completes_services_and_servers() {
        for line in ["-d -t ", "-D --tcp-service ", "-dt "] {
            assert_eq!(offered(line), ["10.0.0.1:80"], "{line}");
        }
        assert_eq!(offered("-e -u "), ["10.0.0.1:53"]);
        assert_eq!(offered("-d -t 10.0.0.1:80 -r "), ["10.0.0.2:80"]);
        assert_eq!(offered("-d -r 10.0.0.3"), ["10.0.0.3:53"]);
        assert_eq!(complete(&["-D", "-t", ""], table)[0].1, "sh, 1 real server");
    }

    #[test]
    fn completes_command_then_its_options() {
        let first = offered("-");
        assert!(first.contains(&"-A".to_owned()) && !first.contains(&"-t".to_owned()), "{first:?}");
        let of_listing = offered("-Ln --");
        assert!(of_listing.contains(&"--stats".to_owned()), "{of_listing:?}");
        for other in ["--weight", "--list", "--add-service"] {
            assert!(!of_listing.contains(&other.to_owned()), "{of_listing:?}");
        }
        assert_eq!(offered("-A -t 10.0.0.1:80 -s w"), ["wrr", "wlc"]);
        assert_eq!(offered("--start-daemon m"), ["master"]);
        assert_eq!(offered("-a -t 10.0.0.9:80 -w "), Vec::<String>::new());
    }
}
