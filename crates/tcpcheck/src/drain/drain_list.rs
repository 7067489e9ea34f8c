//! The list of drained servers. Its text format has one `ADDRESS[:PORT] [now]` per line.

mod names;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use lvs_core::addr::Endpoint;
use lvs_core::conf::Config;
use lvs_core::conf::model::VirtualServer;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::sys::resolver::Hosts;
use lvs_protocol::shared_drains::{DrainEntry, DrainState};
use lvs_protocol::tcpcheck::{DrainMode, Drained, InvalidServer};

use super::evacuation::{is_mark, must_leave};
use crate::config::build_checks::servers;

pub(crate) const MAX_FILE_BYTES: usize = 4 << 20;
/// The maximum number of invalid lines, and of lines that match no server, reported for one drain file.
pub(crate) const MAX_REPORTED_LINES: usize = 100;

/// All drained servers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DrainList {
    modes: BTreeMap<Drained, DrainMode>,
    /// The entries that `tcpcheck roll` has added, and that no other drain has overlapped since.
    of_rolls: BTreeSet<Drained>,
    /// The drained servers whose evacuation has finished. They stay evacuated until their drain ends.
    evacuated: BTreeSet<Drained>,
    /// The drained servers that an evacuation has removed from their firewall marks, to move UDP flows.
    out_of_marks: BTreeSet<Drained>,
    /// With shared drains: those of the two sets above that the other directors get as plain drains.
    unshared: BTreeSet<Drained>,
    /// With shared drains: when a command last set the state of a server, even of a resumed one.
    stamps: BTreeMap<Drained, u64>,
    /// The addresses that the host names of the rules had when the list last [followed them](Self::follow_names).
    hosts: Arc<Hosts>,
}

impl DrainList {
    /// Parses a drain list, in which `#` starts a comment. Also returns the first invalid lines with their numbers.
    pub fn parse(text: &str) -> (Self, Vec<(usize, InvalidServer)>) {
        let (mut all, mut invalid) = (BTreeMap::new(), Vec::new());
        for (number, line) in (1..).zip(text.lines()) {
            let line = line.split('#').next().unwrap_or("").trim();
            let now = line.strip_suffix("now").filter(|rest| rest.ends_with(char::is_whitespace));
            let mode = if now.is_some() { DrainMode::Now } else { DrainMode::Graceful };
            match now.unwrap_or(line).trim().parse() {
                _ if line.is_empty() => {}
                Ok(one) => drop(all.insert(one, mode)),
                Err(why) if invalid.len() < MAX_REPORTED_LINES => invalid.push((number, why)),
                Err(_) => {}
            }
        }
        (Self { modes: all, ..Self::default() }, invalid)
    }

    /// Returns the entries that match no real server of a configuration.
    pub fn unknown<'a>(&'a self, config: &'a Config) -> impl Iterator<Item = Drained> + 'a {
        let known = selections(config);
        self.entries().filter(move |one| !known.contains(one))
    }

    /// Returns the entries that another director should have too. It omits those that have no effect on a configuration's
    /// servers, and with `is_rolling` those of rolls.
    #[must_use]
    pub fn compared(&self, config: &Config, is_rolling: bool) -> Self {
        let mut compared = Self::default();
        if self.modes.is_empty() {
            return compared;
        }
        for (_, _, server) in servers(config) {
            let mut mode_so_far = None;
            for entry in [Drained::Host(server.endpoint.addr), Drained::Server(*server.endpoint)] {
                let Some(&mode) = self.modes.get(&entry) else { continue };
                if Some(mode) > mode_so_far && !(is_rolling && self.of_rolls.contains(&entry)) {
                    compared.modes.insert(entry, mode);
                    mode_so_far = Some(mode);
                }
            }
        }
        compared
    }

    /// Iterates over the drained servers and hosts.
    pub fn entries(&self) -> impl Iterator<Item = Drained> {
        self.modes.keys().copied()
    }

    /// Returns the drain mode of a real server, if it or its whole host is drained.
    pub fn mode(&self, endpoint: Endpoint) -> Option<DrainMode> {
        let entries = [Drained::Server(endpoint), Drained::Host(endpoint.addr)];
        entries.iter().filter_map(|one| self.modes.get(one)).max().copied()
    }

    /// Returns the drain mode of a real server in one virtual server, whose IPVS services are `keys`.
    pub fn mode_in(&self, vs: &VirtualServer, keys: &[ServiceKey], endpoint: Endpoint) -> Option<DrainMode> {
        let mode = self.mode(endpoint)?;
        let has_left = self.is_evacuated(endpoint)
            && keys.iter().any(|key| must_leave(key, &vs.scheduler, vs.persistence.is_some()));
        let has_left_mark =
            self.out_of_marks.iter().any(|one| one.selects(endpoint)) && keys.iter().any(is_mark);
        Some(if has_left || has_left_mark { DrainMode::Now } else { mode })
    }

    /// Returns true if the evacuation of a real server has finished.
    pub fn is_evacuated(&self, endpoint: Endpoint) -> bool {
        selects(&self.evacuated, endpoint)
    }

    /// Returns true if a roll has drained a real server, which may still have requests to finish.
    pub fn is_rolled(&self, endpoint: Endpoint) -> bool {
        selects(&self.of_rolls, endpoint) && !self.is_evacuated(endpoint)
    }

    /// Returns true if a real server is drained.
    pub fn contains(&self, endpoint: Endpoint) -> bool {
        self.mode(endpoint).is_some()
    }

    /// Returns true if a resumed server remains drained because its whole host is.
    pub fn still_drains(&self, one: Drained) -> bool {
        matches!(one, Drained::Server(server) if self.contains(server))
    }

    /// Returns true if all of the selected real servers are drained.
    pub fn covers(&self, one: Drained) -> bool {
        self.modes.contains_key(&one) || self.still_drains(one)
    }

    /// Returns a copy with this entry added. The entry replaces those that it covers.
    #[must_use]
    pub fn with(&self, one: Drained, mode: DrainMode) -> Self {
        let mut all = Self {
            evacuated: self.evacuated.clone(),
            out_of_marks: self.out_of_marks.clone(),
            unshared: self.unshared.clone(),
            ..self.without(one)
        };
        all.insert(one, mode);
        all
    }

    /// Drains a server without returning any of its ports to the table.
    pub fn begin_evacuation(&mut self, one: Drained) {
        self.insert(one, self.modes.get(&one).copied().unwrap_or(DrainMode::Graceful));
    }

    /// Marks a server as evacuated. Returns false, and changes nothing, if it is not drained.
    pub fn finish_evacuation(&mut self, one: Drained) -> bool {
        let is_drained = self.covers(one);
        if is_drained {
            self.evacuated.insert(one);
            self.unshared.remove(&one);
        }
        is_drained
    }

    /// Returns the evacuated servers. The text format does not mark them, so earlier releases can read it.
    pub fn evacuated(&self) -> &BTreeSet<Drained> {
        &self.evacuated
    }

    /// Removes a server from its firewall marks. Returns false, and changes nothing, if it is not drained.
    pub fn leave_marks(&mut self, one: Drained) -> bool {
        let is_drained = self.covers(one);
        if is_drained {
            self.out_of_marks.insert(one);
        }
        is_drained
    }

    /// Returns the servers that have [left their marks](Self::leave_marks).
    pub fn out_of_marks(&self) -> &BTreeSet<Drained> {
        &self.out_of_marks
    }

    /// Takes over the evacuations of `old` whose servers this list drains too.
    #[must_use]
    pub fn with_evacuations_of(mut self, old: &Self) -> Self {
        for one in &old.evacuated {
            self.finish_evacuation(*one);
        }
        for one in &old.out_of_marks {
            self.leave_marks(*one);
        }
        self.unshared = &old.unshared & &(&self.evacuated | &self.out_of_marks);
        self
    }

    /// Returns the entries that belong to a running or failed roll. The text format does not mark them.
    pub fn of_rolls(&self) -> &BTreeSet<Drained> {
        &self.of_rolls
    }

    /// Adds an entry that belongs to a roll.
    pub fn add_for_roll(&mut self, one: Drained) {
        self.modes.insert(one, DrainMode::Graceful);
        self.of_rolls.insert(one);
    }

    /// Adds the entries of rolls from the list that a drain file replaces, because their servers may be partly updated.
    #[must_use]
    pub fn with_rolls_of(self, old: &Self) -> Self {
        let mut of_rolls = Self::default();
        for one in &old.of_rolls {
            of_rolls.add_for_roll(*one);
        }
        self.with_all_of(&of_rolls)
    }

    /// Adds all entries of `old` that this list does not have itself.
    #[must_use]
    pub fn with_all_of(self, old: &Self) -> Self {
        let mut all = old.clone();
        for (one, mode) in self.modes {
            all.insert(one, mode);
        }
        all
    }

    fn insert(&mut self, one: Drained, mode: DrainMode) {
        self.modes.insert(one, mode);
        self.of_rolls.retain(|rolled| match (one, *rolled) {
            (other, Drained::Server(server)) | (Drained::Server(server), other) => !other.selects(server),
            _ => one != *rolled,
        });
    }

    /// Returns a copy without this entry. Removing a host also removes the entries for its ports.
    #[must_use]
    pub fn without(&self, one: Drained) -> Self {
        let covered = |d: &Drained| match (one, d) {
            (Drained::Host(host), Drained::Server(server)) => server.addr == host,
            _ => *d == one,
        };
        let mut rest = self.clone();
        rest.modes.retain(|d, _| !covered(d));
        rest.of_rolls.retain(|d| !covered(d));
        rest.evacuated.retain(|d| !covered(d));
        rest.out_of_marks.retain(|d| !covered(d));
        rest.unshared.retain(|d| !covered(d));
        rest
    }
}

/// The list as the directors share it: one entry for each server or host that a command has named or changed.
impl DrainList {
    /// Returns the entry of exactly this server or host.
    pub(crate) fn shared_entry(&self, server: Drained) -> Option<DrainEntry> {
        let is_shared = !self.unshared.contains(&server);
        let state = DrainState {
            mode: self.modes.get(&server).copied(),
            is_evacuated: is_shared && self.evacuated.contains(&server),
            has_left_marks: is_shared && self.out_of_marks.contains(&server),
            is_rolled: self.of_rolls.contains(&server),
        };
        let stamp = self.stamps.get(&server).copied();

        (stamp.is_some() || state != DrainState::default()).then(|| DrainEntry {
            server,
            stamp: stamp.unwrap_or(0),
            state,
        })
    }

    /// Returns all entries, ordered by their servers.
    pub(crate) fn shared_entries(&self) -> Vec<DrainEntry> {
        let mut servers: BTreeSet<_> = self.stamps.keys().chain(self.modes.keys()).collect();
        servers.extend(self.evacuated.iter().chain(&self.out_of_marks));
        servers.into_iter().filter_map(|server| self.shared_entry(*server)).collect()
    }

    /// Replaces one entry. Unlike a command, this leaves the entries that overlap it alone.
    pub(crate) fn set_shared_entry(&mut self, DrainEntry { server, stamp, state }: DrainEntry) {
        self.stamps.insert(server, stamp);
        match state.mode {
            Some(mode) => self.modes.insert(server, mode),
            None => self.modes.remove(&server),
        };

        set_membership(&mut self.of_rolls, server, state.is_rolled);

        // This director's own evacuation lasts as long as the drain, unless a shared one replaces it.
        if state.is_evacuated || !self.unshared.contains(&server) {
            self.unshared.remove(&server);
            set_membership(&mut self.evacuated, server, state.is_evacuated);
            set_membership(&mut self.out_of_marks, server, state.has_left_marks);
        }
    }

    /// Takes one of the last steps of an evacuation without changing the server's entry. Returns the step's result.
    pub(crate) fn without_sharing(&mut self, one: Drained, step: fn(&mut Self, Drained) -> bool) -> bool {
        if self.shared_entry(one).is_some_and(|entry| entry.state.is_evacuated) {
            return true;
        }

        let is_drained = step(self, one);
        set_membership(&mut self.unshared, one, is_drained);
        is_drained
    }

    /// Returns the servers whose evacuation is [not shared](Self::without_sharing).
    pub(crate) fn unshared(&self) -> &BTreeSet<Drained> {
        &self.unshared
    }

    /// Ends the evacuations of the ports that only the drain of their host has kept out, if that has ended.
    pub(crate) fn drop_ended_evacuations(&mut self) {
        let mut ended = &self.evacuated | &self.out_of_marks;
        ended.retain(|server| !self.covers(*server));
        self.evacuated.retain(|server| !ended.contains(server));
        self.out_of_marks.retain(|server| !ended.contains(server));
        self.unshared.retain(|server| !ended.contains(server));
    }

    /// Returns the stamps, which the text format omits.
    pub(crate) fn stamps(&self) -> &BTreeMap<Drained, u64> {
        &self.stamps
    }

    pub(crate) fn stamps_mut(&mut self) -> &mut BTreeMap<Drained, u64> {
        &mut self.stamps
    }
}

/// Returns every server and host by which a command can select real servers of `config`.
pub(crate) fn selections(config: &Config) -> BTreeSet<Drained> {
    servers(config)
        .flat_map(|(_, _, s)| [Drained::Server(*s.endpoint), Drained::Host(s.endpoint.addr)])
        .collect()
}

fn set_membership(set: &mut BTreeSet<Drained>, server: Drained, is_member: bool) {
    if is_member {
        set.insert(server);
    } else {
        set.remove(&server);
    }
}

/// Returns true if one of the entries selects a real server.
pub(crate) fn selects(entries: &BTreeSet<Drained>, endpoint: Endpoint) -> bool {
    entries.contains(&Drained::Server(endpoint)) || entries.contains(&Drained::Host(endpoint.addr))
}

/// Formats the list with one entry per line.
impl fmt::Display for DrainList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.modes.iter().try_for_each(|(server, mode)| match mode {
            DrainMode::Graceful => writeln!(f, "{server}"),
            DrainMode::Now => writeln!(f, "{server} now"),
        })
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::rule::NoNames;
    use lvs_core::table_file::TableFile;

    use super::*;

    #[test]
    fn parses_servers_hosts_and_comments() {
        let (list, invalid) =
            DrainList::parse("10.0.0.1:80 # disk\n\n# all of it\n10.0.0.2\n[2001:db8::1]:443\n");
        assert_eq!(invalid, []);
        let covered = |text: &str| list.contains(text.parse().unwrap());
        assert!(covered("10.0.0.1:80") && covered("10.0.0.2:1") && covered("[2001:db8::1]:443"));
        assert!(!covered("10.0.0.1:81") && !covered("10.0.0.3:80"));
        assert_eq!(DrainList::parse(&list.to_string()).0, list);
    }

    #[test]
    fn parses_now_suffix() {
        let (list, invalid) = DrainList::parse("10.0.0.1:80 now\n10.0.0.2\n10.0.0.2:80\tnow # disk\n");
        assert_eq!(invalid, []);
        let mode = |list: &DrainList, text: &str| list.mode(text.parse().unwrap());
        assert_eq!(mode(&list, "10.0.0.1:80"), Some(DrainMode::Now));
        assert_eq!(mode(&list, "10.0.0.2:80"), Some(DrainMode::Now));
        assert_eq!(mode(&list, "10.0.0.2:81"), Some(DrainMode::Graceful));
        assert_eq!(DrainList::parse(&list.to_string()).0, list);
        // The latest command wins.
        let graceful = list.with("10.0.0.2".parse().unwrap(), DrainMode::Graceful);
        assert_eq!(mode(&graceful, "10.0.0.2:80"), Some(DrainMode::Graceful));
        assert_eq!(DrainList::parse("now\n10.0.0.1:80now\n").1.len(), 2);
    }

    #[test]
    fn ipv6_host_may_have_brackets() {
        let host = "fd00::102".parse::<Drained>();
        assert_eq!("[fd00::102]".parse::<Drained>(), host);
        assert_eq!(host.unwrap().to_string(), "fd00::102");
        for invalid in ["[10.0.0.1]", "[fd00::102", "fd00::102]", "[]"] {
            assert!(invalid.parse::<Drained>().is_err(), "{invalid}");
        }
    }

    #[test]
    fn invalid_lines_are_reported_and_skipped() {
        let (list, invalid) = DrainList::parse("10.0.0.1:80\nweb1\n\n10.0.0.2 10.0.0.3\n10.0.0.4\n");
        assert_eq!(list.to_string(), "10.0.0.4\n10.0.0.1:80\n");
        assert_eq!(invalid.iter().map(|(line, _)| *line).collect::<Vec<_>>(), [2, 4]);
        assert!(invalid[0].1.to_string().contains("'web1'"), "{invalid:?}");
    }

    #[test]
    fn finds_entries_without_a_server() {
        let text = "virtual_server 10.0.0.100 80 {\nreal_server 10.0.0.1 80 {\n}\n}\n";
        let (config, _) = lvs_core::conf::parse(
            "f",
            text.as_bytes(),
            &mut lvs_core::conf::NoFiles,
            &lvs_core::conf::Env::default(),
        );
        let (list, _) = DrainList::parse("10.0.0.1\n10.0.0.1:80\n10.0.0.1:81\n10.0.0.2\n");
        let unknown: Vec<_> = list.unknown(&config).map(|d| d.to_string()).collect();
        assert_eq!(unknown, ["10.0.0.2", "10.0.0.1:81"]);
    }

    #[test]
    fn compared_drains_omit_those_without_effect_and_those_of_a_running_roll() {
        let servers = (1..=3).map(|last| format!("-a -t 10.0.0.9:80 -r 10.0.0.{last}\n"));
        let rules = format!("-A -t 10.0.0.9:80\n{}", servers.collect::<String>());
        let config = TableFile::parse("rules", &rules, &NoNames).into_config("rules").config;
        let mut list = DrainList::parse("10.0.0.1\n10.0.0.1:80\n10.0.0.2\n10.0.0.2:80 now\n10.0.0.4\n").0;
        list.add_for_roll("10.0.0.3:80".parse().unwrap());
        let lasting = "10.0.0.1\n10.0.0.2\n10.0.0.2:80 now\n";
        assert_eq!(list.compared(&config, true).to_string(), lasting);
        assert_eq!(list.compared(&config, false).to_string(), format!("{lasting}10.0.0.3:80\n"));
    }

    #[test]
    fn evacuation_lasts_as_long_as_the_drain() {
        let host = "10.0.0.1".parse().unwrap();
        let mut list = DrainList::parse("10.0.0.1:80 now\n").0;
        assert!(!list.finish_evacuation(host));
        list.begin_evacuation(host);
        assert!(list.finish_evacuation(host));
        assert_eq!(list.to_string(), "10.0.0.1\n10.0.0.1:80 now\n");

        let reloaded = |file| DrainList::parse(file).0.with_evacuations_of(&list);
        assert_eq!(list.with(host, DrainMode::Graceful).evacuated(), &[host].into());
        assert_eq!(reloaded("10.0.0.1").evacuated(), &[host].into());
        assert_eq!(reloaded(""), DrainList::default());
        assert_eq!(list.without(host), DrainList::default());
    }

    #[test]
    fn resuming_a_host_resumes_its_ports() {
        let list = DrainList::parse("10.0.0.1:80\n10.0.0.1\n10.0.0.2:80\n").0;
        assert_eq!(list.without("10.0.0.1".parse().unwrap()).to_string(), "10.0.0.2:80\n");
        assert_eq!(list.without("10.0.0.2:80".parse().unwrap()).to_string(), "10.0.0.1\n10.0.0.1:80\n");
    }
}
