//! Parses keepalived's command line.

use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::path::{self, Path, PathBuf};

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, Command, CommandFactory, FromArgMatches, Parser};
use lvs_core::conf::model::Global;
use lvs_core::runtime::config::DEFAULT_PATH;
use lvs_protocol::vrrpd::control_protocol;
use nix::unistd::geteuid;

use super::extra_options::Extra;

/// The program name that selects keepalived's command line.
pub(super) const NAME: &str = "keepalived";
/// The default for `--pid`.
const PID_FILE: &str = "/run/keepalived.pid";
/// The default for `--vrrp_pid`.
const VRRP_PID_FILE: &str = "/run/vrrp.pid";
/// The directory of the default pid files with `instance` or `use_pid_dir`. Each network namespace has a subdirectory.
const PID_DIRECTORY: &str = "/run/keepalived";
/// The longest name of a control socket, in characters.
const MAX_SOCKET_NAME: usize = 40;

/// VRRP failover and health checks with the command line of keepalived
///
/// Starts vrrpd if the configuration has a vrrp_instance or static addresses, routes or rules, and tcpcheck if it has a virtual_server. The environment
/// variables VRRPD_OPTIONS and TCPCHECK_OPTIONS hold further options for them.
#[derive(Debug, Parser)]
#[command(
    name = "keepalived",
    disable_version_flag = true,
    args_override_self = true,
    infer_long_args = true
)]
#[command(
    after_help = "With -T or --genhash as the first option, print the digest of a page: keepalived --genhash --help"
)]
pub struct Options {
    /// Configuration file
    #[arg(
        short = 'f',
        long = "use-file",
        value_name = "FILE",
        default_value = DEFAULT_PATH
    )]
    pub file: PathBuf,
    /// Run only VRRP
    #[arg(short = 'P', long)]
    pub vrrp: bool,
    /// Run only health checks
    #[arg(short = 'C', long)]
    pub check: bool,
    /// Stay in the foreground
    #[arg(short = 'n', long)]
    pub dont_fork: bool,
    /// With --dont-fork, log to standard error instead of syslog
    #[arg(short = 'l', long)]
    pub log_console: bool,
    /// Log more detail
    #[arg(short = 'D', long)]
    pub log_detail: bool,
    /// Syslog facility: 0 to 7, local0 to local7, user or daemon
    #[arg(short = 'S', long, value_name = "FACILITY", default_value = "daemon", value_parser = facility)]
    pub log_facility: u8,
    /// Pid file of the parent process
    #[arg(short = 'p', long = "pid", value_name = "FILE", default_value = PID_FILE)]
    pub pid_file: PathBuf,
    /// Pid file of vrrpd
    #[arg(short = 'r', long = "vrrp_pid", value_name = "FILE", default_value = VRRP_PID_FILE)]
    pub vrrp_pid_file: PathBuf,
    /// Pid file of tcpcheck
    #[arg(short = 'c', long = "checkers_pid", value_name = "FILE", default_value = "/run/checkers.pid")]
    pub checkers_pid_file: PathBuf,
    /// Apply the @ID lines of the configuration [default: the host name up to its first dot]
    #[arg(short = 'i', long, value_name = "ID")]
    pub config_id: Option<String>,
    /// Keep the IPVS table on exit
    #[arg(short = 'I', long)]
    pub dont_release_ipvs: bool,
    /// File creation mask of scripts and dumps, such as 022 [default: the configuration's umask, else 0177]
    #[arg(short = 'u', long, value_name = "MASK", value_parser = lvs_core::conf::parse_umask)]
    pub umask: Option<u32>,
    /// Run in this network namespace
    #[arg(short = 's', long, value_name = "NAME")]
    pub namespace: Option<String>,
    /// Validate the configuration and exit; print problems to standard error or LOG_FILE
    #[arg(short = 't', long, value_name = "LOG_FILE", num_args = 0..=1, require_equals = true)]
    pub config_test: Option<Option<PathBuf>>,
    /// Print the number of a signal: STOP, RELOAD, DATA, STATS, STATS_CLEAR or JSON
    #[arg(long, value_name = "SIGFUNC")]
    pub signum: Option<String>,
    /// Remove the VIPs, routes and VMACs that a killed daemon with these options has left, and exit
    #[arg(long)]
    pub cleanup: bool,
    /// Print the version
    #[arg(short = 'v', long)]
    pub version: bool,
    /// Log nothing to syslog
    #[arg(short = 'G', long)]
    pub no_syslog: bool,
    /// A warning for each option that was given but has no effect
    #[arg(skip)]
    pub without_effect: Vec<String>,
    /// The name of vrrpd's control socket
    #[arg(skip)]
    pub socket: String,
    /// `VRRPD_OPTIONS`
    #[arg(skip)]
    pub(crate) vrrpd: Extra,
    /// `TCPCHECK_OPTIONS`
    #[arg(skip)]
    pub(crate) tcpcheck: Extra,
    /// Which of the three pid files have their default path
    #[arg(skip)]
    default_pid_files: [bool; 3],
}

/// Whether an option takes a value.
#[derive(Clone, Copy)]
enum Takes {
    Nothing,
    Value,
    /// `--option[=VALUE]`
    Optional,
}
use Takes::{Nothing, Optional, Value};

/// Options that are accepted for compatibility and ignored, each with the reason.
const WITHOUT_EFFECT: &[(Option<char>, &str, Takes, &str)] = &[
    (Some('X'), "release-vips", Nothing, "VIPs are always released"),
    (
        Some('V'),
        "dont-release-vrrp",
        Nothing,
        "vrrpd always releases its VIPs on exit, or two hosts would hold them",
    ),
    (Some('R'), "dont-respawn", Nothing, "a child process that exits is always restarted"),
    (Some('d'), "dump-conf", Nothing, "use 'vrrpd status' and 'tcpcheck status' instead"),
    (Some('a'), "address-monitoring", Nothing, "vrrpd always logs changes to its VIPs"),
    (Some('B'), "no_bfd", Nothing, "BFD is a part of vrrpd"),
    (Some('b'), "bfd_pid", Value, "BFD is a part of vrrpd"),
    (None, "all", Nothing, "only the daemons that the configuration needs are started"),
    (Some('e'), "all-config", Nothing, "missing files are always reported"),
    (Some('x'), "snmp", Nothing, "snmpd queries 'vrrpd snmp': see vrrpd(8)"),
    (Some('A'), "snmp-agent-socket", Value, "snmpd queries 'vrrpd snmp': see vrrpd(8)"),
    (Some('g'), "log-file", Value, "the log goes to syslog, or with -l to standard error"),
    (None, "flush-log-file", Nothing, "the log goes to syslog, or with -l to standard error"),
    (Some('m'), "core-dump", Nothing, "the system's core dump settings apply"),
    (Some('M'), "core-dump-pattern", Optional, "the system's core dump settings apply"),
    (None, "perf", Optional, "it is for keepalived's developers"),
    (None, "debug", Optional, "it is for keepalived's developers"),
    (None, "no-mem-check", Nothing, "it is for keepalived's developers"),
];

impl Options {
    /// Parses a command line, including the program name.
    ///
    /// # Errors
    /// The arguments are invalid or request the help text.
    pub fn read(args: impl IntoIterator<Item = OsString>) -> Result<Self, clap::Error> {
        let mut command = Self::command().next_help_heading("Without effect");
        for (short, long, takes, why) in WITHOUT_EFFECT {
            let arg = Arg::new(*long).long(*long).help(*why);
            let arg = short.iter().fold(arg, |arg, short| arg.short(*short));
            command = command.arg(match takes {
                Nothing => arg.action(ArgAction::SetTrue),
                Value => arg.value_name("WORD"),
                Optional => arg.value_name("WORD").num_args(0..=1).require_equals(true),
            });
        }
        // As for getopt, the word after an option is its value, whatever it begins with.
        let command = command.mut_args(|arg| {
            let needs_value = arg.get_action().takes_values() && !arg.is_require_equals_set();
            arg.allow_hyphen_values(needs_value)
        });
        let args: Vec<OsString> = args.into_iter().map(|word| mark_optional_value(&command, word)).collect();
        let matches = command.try_get_matches_from(args)?;
        let given =
            WITHOUT_EFFECT.iter().filter(|o| matches.value_source(o.1) == Some(ValueSource::CommandLine));
        let without_effect =
            given.map(|(_, long, _, why)| format!("--{long} has no effect: {why}")).collect();
        let default_pid_files = ["pid_file", "vrrp_pid_file", "checkers_pid_file"]
            .map(|id| matches.value_source(id) != Some(ValueSource::CommandLine));
        let options = Self::from_arg_matches(&matches)?;
        Ok(Self { without_effect, default_pid_files, socket: socket(&options.vrrp_pid_file), ..options })
    }

    /// Reads the options for the children. `env` looks up an environment variable.
    pub(super) fn read_environment(
        &mut self,
        env: impl Fn(&'static str) -> Option<OsString>,
    ) -> io::Result<()> {
        for (variable, extra) in
            [("VRRPD_OPTIONS", &mut self.vrrpd), ("TCPCHECK_OPTIONS", &mut self.tcpcheck)]
        {
            *extra = Extra::parse(variable, env(variable))?;
            // All three processes must read the same configuration.
            if let Some(option) =
                ["--config", "-f", "--config-id", "-i"].into_iter().find(|o| extra.get(o).is_some())
            {
                return Err(io::Error::other(format!(
                    "{variable} must not contain {option}: give keepalived -f or -i instead"
                )));
            }
        }
        if let Some(name) = self.vrrpd.get("--socket") {
            name.clone_into(&mut self.socket);
        }
        Ok(())
    }

    /// Returns the socket name that follows from vrrpd's pid file, if `instance` has renamed that file. The first such daemon
    /// in a network namespace keeps the default name, so that it answers `vrrpd status`.
    pub(super) fn spare_socket(&self) -> Option<String> {
        let is_renamed = self.vrrp_pid_file.file_name() != Path::new(VRRP_PID_FILE).file_name();
        (is_renamed && self.socket == control_protocol::NAME).then(|| socket(&self.vrrp_pid_file))
    }

    /// Moves and renames the default pid files for a network namespace, `instance` and `use_pid_dir`. Returns their directory
    /// if any file has moved.
    pub(super) fn place_pid_files(&mut self, namespace: Option<&str>, global: &Global) -> Option<PathBuf> {
        let directory = match namespace {
            Some(name) => Path::new(PID_DIRECTORY).join(Path::new(name).file_name()?),
            None if global.instance.is_some() || *global.use_pid_dir => PID_DIRECTORY.into(),
            None => return None,
        };
        let suffix =
            global.instance.as_ref().map(|name| format!("_{}", name.replace('/', "_"))).unwrap_or_default();
        let files = [&mut self.pid_file, &mut self.vrrp_pid_file, &mut self.checkers_pid_file];
        for (file, _) in files.into_iter().zip(self.default_pid_files).filter(|(_, is_default)| *is_default) {
            *file = directory.join(format!("{}{suffix}.pid", file.file_stem()?.to_string_lossy()));
        }
        self.default_pid_files.contains(&true).then_some(directory)
    }

    /// Returns the directory that replaces /run if that is not writable. It is beside the pid file, and per user.
    pub(super) fn fallback_run_dir(&self) -> io::Result<PathBuf> {
        Ok(path::absolute(&self.pid_file)?.with_file_name(format!("lvs-tools-{}", geteuid())))
    }

    /// Makes all paths independent of the working directory.
    pub(super) fn make_paths_absolute(&mut self) -> io::Result<()> {
        for file in [&mut self.file, &mut self.pid_file, &mut self.vrrp_pid_file, &mut self.checkers_pid_file]
        {
            *file = path::absolute(&*file)?;
        }
        Ok(())
    }
}

/// Returns the name of vrrpd's control socket. Several daemons can run in one network namespace, each with its own pid file; the
/// one with the default file answers `vrrpd status`.
fn socket(pid_file: &Path) -> String {
    if pid_file == Path::new(VRRP_PID_FILE) {
        return control_protocol::NAME.to_owned();
    }
    pid_file.file_name().unwrap_or_default().to_string_lossy().chars().take(MAX_SOCKET_NAME).collect()
}

/// Rewrites `-DtFILE` to `-Dt=FILE`, because clap requires `=` before an optional value.
fn mark_optional_value(command: &Command, word: OsString) -> OsString {
    let find = |letter: u8| command.get_arguments().find(|arg| arg.get_short() == Some(letter.into()));
    let is_flag = |letter: &u8| find(*letter).is_some_and(|arg| !arg.get_action().takes_values());
    let mut word = word.into_vec();
    let at = 1 + word.iter().skip(1).take_while(|letter| is_flag(letter)).count();
    if let (Some(b'-'), Some([letter, value @ ..])) = (word.first(), word.get(at..)) {
        let needs_sign = match value {
            [] | [b'=', ..] => false,
            // `-tf FILE` tests that file. With getopt, it would test the default one and log to a file named `f`.
            [flags @ .., b'f'] => !flags.iter().all(is_flag),
            _ => true,
        };
        if needs_sign && find(*letter).is_some_and(Arg::is_require_equals_set) {
            word.insert(at + 1, b'=');
        }
    }
    OsString::from_vec(word)
}

#[derive(Debug, thiserror::Error)]
#[error("write 0 to 7, local0 to local7, user or daemon")]
struct UnknownFacility;

/// Parses a facility name into its syslog(3) number.
fn facility(word: &str) -> Result<u8, UnknownFacility> {
    let local = word.strip_prefix("local").unwrap_or(word).parse().ok().filter(|n| *n <= 7);
    match word {
        "user" => Ok(1),
        "daemon" => Ok(3),
        _ => local.map(|n: u8| 16 + n).ok_or(UnknownFacility),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Options, clap::Error> {
        Options::read(line.split_whitespace().map(OsString::from))
    }

    /// Each command line is taken from a program that starts keepalived.
    #[test]
    fn parses_the_command_lines_of_known_callers() {
        let kolla = read("keepalived -nld -p /run/keepalived.pid").unwrap();
        assert!(kolla.dont_fork && kolla.log_console && kolla.without_effect.len() == 1);
        let neutron =
            read("keepalived -P -f a/u/keepalived.conf -p a/u.pid.keepalived -r a/u.pid.keepalived-vrrp -D")
                .unwrap();
        assert!(neutron.vrrp && neutron.log_detail && !neutron.dont_fork);
        assert_eq!(neutron.vrrp_pid_file, PathBuf::from("a/u.pid.keepalived-vrrp"));
        let operator =
            "keepalived --log-console --log-detail --dont-fork --config-id=P --use-file=F --pid=/p";
        assert_eq!(read(operator).unwrap().config_id.as_deref(), Some("P"));
        let octavia = read("keepalived --log-facility=1 -f F -p P -r V -c C").unwrap();
        assert_eq!((octavia.log_facility, octavia.checkers_pid_file), (17, "C".into()));
        let puppet = read("keepalived -l -t -f TMP").unwrap();
        assert_eq!(puppet.config_test, Some(None));
        assert_eq!(
            read("keepalived --config-test=/log -f T").unwrap().config_test,
            Some(Some("/log".into()))
        );
        assert_eq!(read("keepalived -t/log -f T").unwrap().config_test, Some(Some("/log".into())));
        assert_eq!(read("keepalived --signum=JSON").unwrap().signum.as_deref(), Some("JSON"));
        assert!(
            read("keepalived -n -n -l -D -P --snmp -X --debug=DvEc --perf").is_ok(),
            "repeated and ignored options are accepted"
        );
        assert!(read("keepalived --no-such").is_err() && read("keepalived word").is_err());
    }

    #[test]
    fn only_an_optional_value_is_split_from_its_option() {
        for (options, log) in
            [("-tf t", None), ("-tlf t", None), ("-t -ft", None), ("-t=a -Mb -f t", Some("a"))]
        {
            let read = read(&format!("keepalived {options}")).unwrap();
            assert_eq!(
                (read.file, read.config_test),
                ("t".into(), Some(log.map(PathBuf::from))),
                "{options}"
            );
        }
    }

    #[test]
    fn facilities_map_to_syslog_numbers() {
        let numbers = ["0", "7", "local2", "user", "daemon"].map(|word| facility(word).unwrap());
        assert_eq!(numbers, [16, 23, 18, 1, 3]);
        assert!(facility("8").is_err() && facility("mail").is_err());
    }
}
