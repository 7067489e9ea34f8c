//! The table of ipvsadm options: short and long names, values, and the commands that accept each.

/// The command of a rule line, selected by its first option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum CommandKind {
    /// `-A`
    AddService,
    /// `-E`
    EditService,
    /// `-D`
    DelService,
    /// `-C`
    Clear,
    /// `-L`
    List,
    /// `-a`
    AddServer,
    /// `-e`
    EditServer,
    /// `-d`
    DelServer,
    /// `--set`
    Set,
    /// `--start-daemon`
    Start,
    /// `--stop-daemon`
    Stop,
    /// `-R`
    Restore,
    /// `-S`
    Save,
    /// `-Z`
    Zero,
    /// `-h`
    Help,
    /// `--version`
    Version,
}

/// Whether an option takes a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Takes {
    /// The option takes no value.
    Nothing,
    /// The value is required: attached, after `=`, or the next argument even if it begins with `-`.
    Value,
    /// The value is optional: attached, after `=`, or the next argument unless it begins with `-`.
    Perhaps,
}

/// An ipvsadm option. Every line begins with an [`Opt::Command`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
#[allow(missing_docs, reason = "each is named as its long option")]
pub enum Opt {
    Command(CommandKind),
    Tcp,
    Udp,
    Sctp,
    Mark,
    Ipv6,
    Scheduler,
    Persistent,
    Netmask,
    Engine,
    Ops,
    SchedFlags,
    RealServer,
    Masq,
    Route,
    Tunnel,
    Weight,
    Upper,
    Lower,
    TunType,
    TunPort,
    TunNoCsum,
    TunCsum,
    TunRemCsum,
    Interface,
    SyncId,
    MaxLen,
    Group,
    Port,
    Ttl,
    Numeric,
    Connection,
    Timeout,
    Daemon,
    Stats,
    Rate,
    Exact,
    Thresholds,
    PersistentConn,
    TunInfo,
    NoSort,
    Sort,
}

/// The definition of one ipvsadm option.
#[derive(Clone, Copy, Debug)]
pub struct OptionInfo {
    /// The option that is defined.
    pub opt: Opt,
    /// The short option letters, which are synonyms. Empty if there is no short form.
    pub short: &'static str,
    /// The long name, without `--`.
    pub long: &'static str,
    /// Whether the option takes a value.
    pub takes: Takes,
    /// A bit mask of the commands that accept the option.
    valid_commands: u16,
    /// The mutual exclusion group: a line may have one option of each group. Options in group 0 may be repeated.
    pub group: u8,
}

impl OptionInfo {
    /// Returns true if `command` accepts this option.
    pub fn is_valid_with(&self, command: CommandKind) -> bool {
        self.valid_commands & bit(command) != 0
    }

    /// Returns the bit of the option's exclusion group, or 0 if it has none.
    pub(super) fn group_bit(&self) -> u64 {
        if self.group == 0 { 0 } else { 1 << self.group }
    }

    /// Returns the option as it is typed, preferring the short form: `-t` or `--sctp-service`.
    pub fn name(&self) -> String {
        match self.short.chars().next() {
            Some(c) => format!("-{c}"),
            None => format!("--{}", self.long),
        }
    }
}

const fn bit(command: CommandKind) -> u16 {
    1 << command as u8
}

const EVERY: u16 = u16::MAX;
const SERVICE: u16 = bit(CommandKind::AddService) | bit(CommandKind::EditService);
const SERVER: u16 = bit(CommandKind::AddServer) | bit(CommandKind::EditServer);
const DEL_SERVER: u16 = SERVER | bit(CommandKind::DelServer);
const LIST: u16 = bit(CommandKind::List);
const TARGET: u16 = SERVICE | bit(CommandKind::DelService) | DEL_SERVER | LIST | bit(CommandKind::Zero);
const START: u16 = bit(CommandKind::Start);
/// The commands that accept `--syncid`. ipvsadm accepts it with `-L` and ignores it there.
const SYNC_ID: u16 = START | bit(CommandKind::Stop) | LIST;
const NUMERIC: u16 = LIST | bit(CommandKind::Save);

const fn row(
    opt: Opt,
    short: &'static str,
    long: &'static str,
    takes: Takes,
    valid_commands: u16,
    group: u8,
) -> OptionInfo {
    OptionInfo { opt, short, long, takes, valid_commands, group }
}

const fn command(kind: CommandKind, short: &'static str, long: &'static str) -> OptionInfo {
    let takes = match kind {
        CommandKind::Start | CommandKind::Stop => Value,
        _ => Nothing,
    };
    row(Opt::Command(kind), short, long, takes, 0, 0)
}

use Takes::{Nothing, Perhaps, Value};

const OPTIONS: [OptionInfo; 57] = [
    command(CommandKind::AddService, "A", "add-service"),
    command(CommandKind::EditService, "E", "edit-service"),
    command(CommandKind::DelService, "D", "delete-service"),
    command(CommandKind::Clear, "C", "clear"),
    command(CommandKind::List, "Ll", "list"),
    command(CommandKind::AddServer, "a", "add-server"),
    command(CommandKind::EditServer, "e", "edit-server"),
    command(CommandKind::DelServer, "d", "delete-server"),
    command(CommandKind::Set, "", "set"),
    command(CommandKind::Start, "", "start-daemon"),
    command(CommandKind::Stop, "", "stop-daemon"),
    command(CommandKind::Restore, "R", "restore"),
    command(CommandKind::Save, "S", "save"),
    command(CommandKind::Zero, "Z", "zero"),
    command(CommandKind::Help, "h", "help"),
    command(CommandKind::Version, "v", "version"),
    row(Opt::Tcp, "t", "tcp-service", Value, TARGET, 1),
    row(Opt::Udp, "u", "udp-service", Value, TARGET, 1),
    row(Opt::Sctp, "", "sctp-service", Value, TARGET, 1),
    row(Opt::Mark, "f", "fwmark-service", Value, TARGET, 1),
    row(Opt::Ipv6, "6", "ipv6", Nothing, EVERY, 0),
    row(Opt::Scheduler, "s", "scheduler", Value, SERVICE, 2),
    row(Opt::Persistent, "p", "persistent", Perhaps, SERVICE, 3),
    row(Opt::Netmask, "M", "netmask", Value, SERVICE, 4),
    row(Opt::Engine, "", "pe", Value, SERVICE, 5),
    row(Opt::Ops, "o", "ops", Nothing, SERVICE, 6),
    row(Opt::SchedFlags, "b", "sched-flags", Value, SERVICE, 7),
    row(Opt::RealServer, "r", "real-server", Value, DEL_SERVER, 8),
    row(Opt::Masq, "m", "masquerading", Nothing, SERVER, 9),
    row(Opt::Route, "g", "gatewaying", Nothing, SERVER, 9),
    row(Opt::Tunnel, "i", "ipip", Nothing, SERVER, 9),
    row(Opt::Weight, "w", "weight", Value, SERVER, 10),
    row(Opt::Upper, "x", "u-threshold", Value, SERVER, 11),
    row(Opt::Lower, "y", "l-threshold", Value, SERVER, 12),
    row(Opt::TunType, "", "tun-type", Value, SERVER, 13),
    row(Opt::TunPort, "", "tun-port", Value, SERVER, 14),
    row(Opt::TunNoCsum, "", "tun-nocsum", Nothing, SERVER, 15),
    row(Opt::TunCsum, "", "tun-csum", Nothing, SERVER, 16),
    row(Opt::TunRemCsum, "", "tun-remcsum", Nothing, SERVER, 17),
    row(Opt::Interface, "", "mcast-interface", Value, START, 18),
    row(Opt::SyncId, "", "syncid", Value, SYNC_ID, 19),
    row(Opt::MaxLen, "", "sync-maxlen", Value, START, 20),
    row(Opt::Group, "", "mcast-group", Value, START, 21),
    row(Opt::Port, "", "mcast-port", Value, START, 22),
    row(Opt::Ttl, "", "mcast-ttl", Value, START, 23),
    row(Opt::Numeric, "n", "numeric", Nothing, NUMERIC, 24),
    row(Opt::Connection, "c", "connection", Nothing, LIST, 25),
    row(Opt::Timeout, "", "timeout", Nothing, LIST, 26),
    row(Opt::Daemon, "", "daemon", Nothing, LIST, 27),
    row(Opt::Stats, "", "stats", Nothing, LIST, 28),
    row(Opt::Rate, "", "rate", Nothing, LIST, 29),
    row(Opt::Exact, "X", "exact", Nothing, LIST, 30),
    row(Opt::Thresholds, "", "thresholds", Nothing, LIST, 31),
    row(Opt::PersistentConn, "", "persistent-conn", Nothing, LIST, 32),
    row(Opt::TunInfo, "", "tun-info", Nothing, LIST, 33),
    row(Opt::NoSort, "", "nosort", Nothing, LIST, 34),
    row(Opt::Sort, "", "sort", Nothing, EVERY, 0),
];

/// Returns all options, commands first. Help, completions and the manual are tested against this list.
pub fn options() -> &'static [OptionInfo] {
    static ALL: [OptionInfo; OPTIONS.len()] = OPTIONS;
    &ALL
}

/// Maps each short option letter to its index in [`OPTIONS`] plus one. The table speeds up `-R`, which looks up five
/// options per line.
static LETTERS: [u8; 128] = {
    let mut letters = [0; 128];
    let mut i = 0;
    while i < OPTIONS.len() {
        let short = OPTIONS[i].short.as_bytes();
        let mut j = 0;
        while j < short.len() {
            letters[short[j] as usize] = i as u8 + 1;
            j += 1;
        }
        i += 1;
    }
    letters
};

/// Looks up a short option.
pub(super) fn by_letter(letter: char) -> Option<&'static OptionInfo> {
    let index = LETTERS.get(usize::try_from(u32::from(letter)).ok()?)?;
    options().get(usize::from(*index).checked_sub(1)?)
}

/// Looks up a long option. Abbreviations are not accepted.
pub(super) fn by_name(name: &str) -> Option<&'static OptionInfo> {
    options().iter().find(|o| o.long == name)
}
