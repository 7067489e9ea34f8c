//! Parses a rule line: reads the options from left to right, validates their combination, and builds the command.

use super::command::{Command, List};
use super::errors::{IgnoredOption, ParseError};
use super::getopt::{OptionReader, SeenOptions};
use super::name_resolver::Names;
use super::options::{CommandKind, Opt, OptionInfo, options};
use super::real_server_options::ServerOptions;
use super::service_options::ServiceOptions;
use super::values::{MAX_TIMEOUT_SECS, kernel_name, number16, number32};
use crate::ipvs::plan::{Daemon, DaemonRole, Op, Timeouts};
use crate::ipvs::table::{Forward, Protocol, Tunnel, TunnelChecksum};

/// Parses one ipvsadm command line without the program name.
///
/// # Errors
/// Returns the error that ipvsadm would detect first, with ipvsadm's exit status.
pub fn parse<'a>(words: impl Iterator<Item = &'a str>, names: &dyn Names) -> Result<Command, ParseError> {
    parse_with_dropped(words, names).map(|(command, _)| command)
}

/// Parses a command line like [`parse()`], and also returns warnings about the parts that have no effect, or
/// an unexpected one.
///
/// # Errors
/// Fails in the same cases as [`parse()`].
pub fn parse_with_dropped<'a>(
    words: impl Iterator<Item = &'a str>,
    names: &dyn Names,
) -> Result<(Command, Vec<IgnoredOption>), ParseError> {
    let mut odd_character = None;
    let words = words.inspect(|word| {
        if odd_character.is_none() {
            odd_character = IgnoredOption::odd_character(word);
        }
    });
    let mut result = parse_words(words, names);
    match (&mut result, odd_character) {
        (_, None) => {}
        (Ok((_, warnings)), Some(warning)) => warnings.push(warning),
        // The original message would reject a word that looks correct.
        (Err(error), Some(cause)) => error.text = cause.to_string(),
    }
    result
}

fn parse_words<'a>(
    words: impl Iterator<Item = &'a str>,
    names: &dyn Names,
) -> Result<(Command, Vec<IgnoredOption>), ParseError> {
    let mut reader = OptionReader::new(words);
    // `ipvsadm -R` stops at a line whose first option is unknown, but continues if a later option is.
    let first = reader.next().map_err(|e| ParseError { ends_restore: true, ..e })?;
    let Some((first, value)) = first else {
        return Err(ParseError::no_command(reader.positional.first().copied()));
    };
    let Opt::Command(command) = first.opt else {
        return Err(ParseError::no_command(Some(&first.name())));
    };
    match command {
        // ipvsadm ignores all arguments after these two.
        CommandKind::Help => return Ok((Command::Help, Vec::new())),
        CommandKind::Version => return Ok((Command::Version, Vec::new())),
        _ => {}
    }
    let mut line = Line::new(command, names);
    if let Some(state) = value {
        line.role = Some(role(state)?);
    }
    while let Some((option, value)) = reader.next()? {
        line.take(option, value)?;
    }
    let command = line.finish(&reader.positional)?;
    Ok((command, line.service.dropped))
}

fn role(state: &str) -> Result<DaemonRole, ParseError> {
    match state {
        "master" => Ok(DaemonRole::Master),
        "backup" => Ok(DaemonRole::Backup),
        other => Err(ParseError::invalid(format!("'{other}' is neither master nor backup"))),
    }
}

/// The parser state for one line.
struct Line<'a> {
    command: CommandKind,
    names: &'a dyn Names,
    seen: SeenOptions,
    service: ServiceOptions<'a>,
    server: ServerOptions,
    role: Option<DaemonRole>,
    daemon: Daemon,
}

impl<'a> Line<'a> {
    fn new(command: CommandKind, names: &'a dyn Names) -> Self {
        Self {
            command,
            names,
            seen: SeenOptions::new(),
            service: ServiceOptions::default(),
            server: ServerOptions::default(),
            role: None,
            daemon: Daemon::default(),
        }
    }

    fn take(&mut self, option: &'static OptionInfo, value: Option<&'a str>) -> Result<(), ParseError> {
        if matches!(option.opt, Opt::Command(_)) {
            let text = format!("{} is a second command; a line may have only one", option.name());
            return Err(ParseError::invalid(text));
        }
        self.seen.add(option)?;
        if value.is_some_and(|v| v.contains('\0')) {
            // The kernel would truncate the string at the NUL and apply a different rule.
            return Err(ParseError::invalid(format!("the value of {} has a NUL byte in it", option.name())));
        }
        if option.opt == Opt::Persistent {
            return self.service.persistent(value);
        }
        let value = value.unwrap_or_default();
        self.assign(option.opt, value);
        self.value(option, value)
    }

    /// Stores the options that need no validation of their own.
    fn assign(&mut self, opt: Opt, value: &'a str) {
        match opt {
            Opt::Scheduler => self.service.scheduler = Some(value),
            Opt::Engine => self.service.engine = Some(value),
            Opt::SchedFlags => self.service.flags = Some(value),
            Opt::Masq => self.server.forward = Forward::Masq,
            Opt::Route => self.server.forward = Forward::Route,
            Opt::Tunnel => self.server.forward = Forward::Tunnel(Tunnel::Ipip),
            Opt::TunCsum => self.server.checksum = TunnelChecksum::Full,
            Opt::TunRemCsum => self.server.checksum = TunnelChecksum::Remote,
            _ => {}
        }
    }

    fn value(&mut self, option: &OptionInfo, value: &'a str) -> Result<(), ParseError> {
        let bad = |what: &str| ParseError::invalid(format!("{} '{value}': {what}", option.name()));
        match option.opt {
            Opt::Tcp => self.service.endpoint(Protocol::Tcp, value, self.names),
            Opt::Udp => self.service.endpoint(Protocol::Udp, value, self.names),
            Opt::Sctp => self.service.endpoint(Protocol::Sctp, value, self.names),
            Opt::Mark => self.service.mark(value),
            Opt::Ipv6 => self.service.ipv6(),
            Opt::Netmask => self.service.netmask(value, self.names),
            Opt::RealServer => self.server.endpoint(&mut self.service, value, self.names),
            Opt::Weight => set(&mut self.server.weight, weight(value), || bad("not 0 to 2147483647")),
            Opt::Upper => set(&mut self.server.upper, weight(value), || bad("not 0 to 2147483647")),
            Opt::Lower => set(&mut self.server.lower, weight(value), || bad("not 0 to 2147483647")),
            Opt::TunType => self.server.set_tunnel_type(value),
            Opt::TunPort => set(&mut self.server.tunnel_port, number16(value, 1, u16::MAX), || {
                bad("not a port (1 to 65535)")
            }),
            _ => self.daemon_value(option, value),
        }
    }

    fn daemon_value(&mut self, option: &OptionInfo, value: &str) -> Result<(), ParseError> {
        let bad = |what: &str| ParseError::invalid(format!("{} '{value}': {what}", option.name()));
        let d = &mut self.daemon;
        match option.opt {
            Opt::Interface => {
                // Interface names have at most 15 bytes. Longer ones are truncated, as in ipvsadm.
                d.interface = kernel_name(value).to_owned();
                Ok(())
            }
            Opt::SyncId => set(&mut d.sync_id, number32(value, 0, 255), || bad("not 0 to 255")),
            Opt::MaxLen => set(&mut d.max_len, number16(value, 1, 65507), || bad("not 1 to 65507")),
            Opt::Group => {
                let group = value.parse().ok().filter(std::net::IpAddr::is_multicast);
                d.group = Some(group.ok_or_else(|| bad("not a multicast address"))?);
                Ok(())
            }
            Opt::Port => set(&mut d.port, number16(value, 1, u16::MAX), || bad("not a port (1 to 65535)")),
            Opt::Ttl => {
                let ttl = number16(value, 1, 255).and_then(|t| u8::try_from(t).ok());
                set(&mut d.ttl, ttl, || bad("not 1 to 255"))
            }
            _ => Ok(()),
        }
    }

    fn finish(&mut self, positional: &[&str]) -> Result<Command, ParseError> {
        if self.command == CommandKind::Set {
            self.check_options_match_command()?;
            return Ok(Command::Op(Op::SetTimeouts(timeouts(positional)?)));
        }
        if let Some(word) = positional.first() {
            return Err(ParseError::invalid(format!("unexpected word '{word}'")));
        }
        self.check_options_match_command()?;
        let numeric = self.seen.has(Opt::Numeric);
        let one_packet = self.seen.has(Opt::Ops);
        Ok(match self.command {
            CommandKind::AddService => {
                let (key, service) = self.service.definition(one_packet)?;
                Command::Op(Op::AddService(key, service))
            }
            CommandKind::EditService => {
                let (key, service) = self.service.definition(one_packet)?;
                Command::Op(Op::EditService(key, service))
            }
            CommandKind::DelService => Command::Op(Op::DelService(self.service.required_key()?)),
            CommandKind::Clear => Command::Op(Op::Flush),
            CommandKind::List => Command::List(self.list()?),
            CommandKind::AddServer | CommandKind::EditServer | CommandKind::DelServer => {
                let key = self.service.required_key()?;
                Command::Op(self.server.op(self.command, key, &self.seen, &mut self.service.dropped)?)
            }
            CommandKind::Zero => Command::Op(Op::Zero(self.service.key())),
            CommandKind::Start | CommandKind::Stop => Command::Op(self.sync_daemon()),
            CommandKind::Restore => Command::Restore,
            CommandKind::Save => Command::Save { numeric },
            CommandKind::Help => Command::Help,
            CommandKind::Version | CommandKind::Set => Command::Version,
        })
    }

    fn check_options_match_command(&self) -> Result<(), ParseError> {
        match self.seen.first_invalid_for(self.command) {
            None => Ok(()),
            Some(o) => {
                let command = options().iter().find(|c| c.opt == Opt::Command(self.command));
                let command = command.map_or_else(String::new, OptionInfo::name);
                Err(ParseError::invalid(format!("option {} does not go with {command}", o.name())))
            }
        }
    }

    fn list(&self) -> Result<List, ParseError> {
        let list = List {
            service: self.service.key(),
            numeric: self.seen.has(Opt::Numeric),
            connections: self.seen.has(Opt::Connection),
            timeouts: self.seen.has(Opt::Timeout),
            daemons: self.seen.has(Opt::Daemon),
            stats: self.seen.has(Opt::Stats),
            rate: self.seen.has(Opt::Rate),
            exact: self.seen.has(Opt::Exact),
            thresholds: self.seen.has(Opt::Thresholds),
            persistent_conn: self.seen.has(Opt::PersistentConn),
            tun_info: self.seen.has(Opt::TunInfo),
            no_sort: self.seen.has(Opt::NoSort),
        };
        let what = [list.service.is_some(), list.connections, list.timeouts, list.daemons];
        if what.iter().filter(|w| **w).count() > 1 {
            return Err(ParseError::invalid("-L takes only one of: a service, -c, --timeout or --daemon"));
        }
        let counters = list.stats || list.rate || list.thresholds;
        let other = list.connections || list.timeouts || list.daemons;
        if other && counters || (list.timeouts || list.daemons) && list.persistent_conn {
            return Err(ParseError::invalid("this listing has no such columns"));
        }
        Ok(list)
    }

    fn sync_daemon(&mut self) -> Op {
        let role = self.role.unwrap_or(DaemonRole::Master);
        if self.command == CommandKind::Stop {
            return Op::StopDaemon(role, self.daemon.sync_id);
        }
        if self.daemon.interface.is_empty() {
            "eth0".clone_into(&mut self.daemon.interface);
        }
        Op::StartDaemon(Daemon { role, ..self.daemon.clone() })
    }
}

/// Parses a weight or threshold: 0 to 2^31-1.
fn weight(text: &str) -> Option<u32> {
    number32(text, 0, i32::MAX.unsigned_abs())
}

fn set<T>(field: &mut T, value: Option<T>, bad: impl FnOnce() -> ParseError) -> Result<(), ParseError> {
    *field = value.ok_or_else(bad)?;
    Ok(())
}

fn timeouts(words: &[&str]) -> Result<Timeouts, ParseError> {
    let [tcp, tcp_fin, udp] = words else {
        return Err(ParseError::invalid(
            "--set takes three numbers: TCP, TCP after FIN, UDP (seconds; 0 keeps one)",
        ));
    };
    let seconds = |text: &str| {
        let bad = || ParseError::invalid(format!("--set '{text}': not 0 to {MAX_TIMEOUT_SECS} seconds"));
        number32(text, 0, MAX_TIMEOUT_SECS).ok_or_else(bad)
    };
    Ok(Timeouts { tcp: seconds(tcp)?, tcp_fin: seconds(tcp_fin)?, udp: seconds(udp)? })
}
