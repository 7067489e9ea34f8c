//! The output of `-h` and `--version`.

use lvs_core::ipvs::scheduler;

use crate::ipvsadm::program_name::ProgramName;
use crate::output::help_line;

const DESCRIPTION_COLUMN: usize = 28;

/// ipvsadm's version line, which scripts parse.
const IPVSADM: &str = "ipvsadm v1.31 2019/12/24 (compiled with popt and IPVS v1.2.1)\n";

/// Appends the version line.
pub(crate) fn version(out: &mut String, program: ProgramName) {
    match program {
        ProgramName::Ipvsctl => out.push_str(concat!("ipvsctl ", env!("CARGO_PKG_VERSION"), "\n")),
        _ => out.push_str(IPVSADM),
    }
}

/// Appends the help. It starts with the version when invoked as ipvsadm, and with the subcommands otherwise.
pub(crate) fn help(out: &mut String, program: ProgramName, subcommand_help: fn() -> String) {
    if program.emulates_ipvsadm() {
        out.push_str(IPVSADM);
    }
    if program == ProgramName::Ipvsctl {
        out.push_str(&subcommand_help());
    }
    for line in TEXT.replace("SCHEDULERS", &schedulers().join(" ")).lines() {
        out.push_str(&help_line(line, DESCRIPTION_COLUMN));
    }
}

fn schedulers() -> Vec<String> {
    let mark = |name| if name == scheduler::DEFAULT { " (default)" } else { "" };
    scheduler::ALL.iter().map(|s| format!("{}{}", s.name, mark(s.name))).collect()
}

const TEXT: &str = "\
The first option selects the command. See ipvsctl(8) for details.

Services (SERVICE: -t|-u|--sctp-service ADDRESS:PORT, or -f MARK [-6])
  -A  --add-service SERVICE [-s SCHEDULER] [-p [SECONDS]] [-M MASK]
        [--pe ENGINE] [-b FLAGS] [-o]
  -E  --edit-service SERVICE, options as for -A
  -D  --delete-service SERVICE
  -C  --clear               delete every service
  -Z  --zero [SERVICE]      set counters to zero

Real servers (SERVER: ADDRESS[:PORT])
  -a  --add-server SERVICE -r SERVER [-g|-i|-m] [-w WEIGHT] [-x UPPER]
        [-y LOWER] [--tun-type ipip|gue|gre] [--tun-port PORT]
        [--tun-nocsum|--tun-csum|--tun-remcsum]
  -e  --edit-server SERVICE -r SERVER, options as for -a
  -d  --delete-server SERVICE -r SERVER

The whole table
  -L -l  --list [SERVICE] [-n] [-X] [--nosort]
           [--stats|--rate|--thresholds|--persistent-conn|--tun-info]
         --list -c [--persistent-conn] | --timeout | --daemon
  -S  --save [-n]           print the table as rule lines for -R
  -R  --restore             execute rule lines from standard input

Timeouts and connection synchronisation
  --set TCP TCPFIN UDP      set timeouts in seconds; 0 leaves one unchanged
  --start-daemon master|backup [--syncid N] [--mcast-interface IF]
        [--mcast-group ADDRESS] [--mcast-port PORT] [--mcast-ttl N]
        [--sync-maxlen BYTES]
  --stop-daemon master|backup [--syncid N]

Options
  -t  --tcp-service    -u  --udp-service    -f  --fwmark-service
  -r  --real-server
  -s  --scheduler           SCHEDULERS
  -p  --persistent          keep a client on one server for SECONDS (default 360)
  -M  --netmask             group clients for persistence: 255.255.255.0, or a prefix length for IPv6
  -b  --sched-flags         sh-fallback sh-port mh-fallback mh-port flag-1 flag-2 flag-3, with commas
  -o  --ops                 schedule each packet separately (UDP)
  -g  --gatewaying          direct routing (default)
  -i  --ipip                tunnel
  -m  --masquerading        NAT
  -w  --weight              share of new connections (default 1; 0: none)
  -x  --u-threshold         stop new connections above this count
  -y  --l-threshold         resume new connections below this count
  -n  --numeric             do not resolve names
  -c  --connection          list connections
  -X  --exact               print numbers in full
      --nosort              in the kernel's order; --sort does nothing
  -6  --ipv6                the mark applies to IPv6 packets; must follow -f
  -h  --help    -v  --version
";

#[cfg(test)]
mod tests {
    use lvs_core::rule::{OptionInfo, options};

    use super::*;

    #[test]
    fn help_lists_every_option() {
        let words: Vec<&str> = TEXT.split(|c: char| c.is_whitespace() || "[]|(),;".contains(c)).collect();
        let names = |o: &OptionInfo| {
            o.short.chars().map(|c| format!("-{c}")).chain([format!("--{}", o.long)]).collect::<Vec<_>>()
        };
        let missing: Vec<String> =
            options().iter().flat_map(names).filter(|n| !words.contains(&n.as_str())).collect();
        assert_eq!(missing, Vec::<String>::new());
    }
}
