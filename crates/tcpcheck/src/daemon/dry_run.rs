//! `tcpcheck watch --explain`: a dry run that describes the checks and prints the rules that would be applied.

use std::io::{self, Write};

use lvs_core::conf::Config;
use lvs_core::ipvs::plan::{Scope, diff};
use lvs_core::ipvs::table::Table;
use lvs_core::time::Time;

use crate::config::build_checks::{ServerId, servers};
use crate::config::options::Options;
use crate::config::service_names::name;
use crate::monitor::{Monitor, SavedState};

/// Prints the schedule of every check, and the rules that startup would apply to the existing table `found`.
pub(crate) fn print(
    config: Config,
    options: Options,
    saved_state: SavedState,
    found: &Table,
    mut out: impl Write,
) -> io::Result<()> {
    print_flags(&options, &mut out)?;
    let (mut monitor, _) = Monitor::start(config, options, saved_state, found, 0, Time::ZERO);
    for (id, vs, server) in servers(monitor.config()) {
        if id.rs == 0 {
            writeln!(out, "# {}: quorum {}, hysteresis {}", name(vs), *vs.quorum, *vs.hysteresis)?;
        }
        checks(&monitor, id, &format!("#   {}", *server.endpoint), &mut out)?;
    }
    // The quorum decides whether the real servers or the sorry server are in the table; `settle` computes it.
    let gone = monitor.settle().map(|(_, gone)| gone).unwrap_or_default();
    for op in diff(found, &monitor.table(), &Scope::Services(gone)) {
        writeln!(out, "{op}")?;
    }
    Ok(())
}

/// Prints the effects of `--hold-down`, `--slow-start` and `--brake`.
fn print_flags(options: &Options, out: &mut impl Write) -> io::Result<()> {
    if let Some(hold) = options.hold_down {
        let (base, most) = (hold.base, hold.max);
        writeln!(out, "# hold-down: {base:?} after the second outage, doubling each time, at most {most:?}")?;
    }
    if let Some(whole) = options.slow_start {
        writeln!(out, "# slow start: a server that comes back has its full weight after {whole:?}")?;
    }
    if let Some(percent) = options.brake_percent {
        writeln!(out, "# brake: at most {percent} % of the real servers of a virtual server are taken out")?;
    }
    Ok(())
}

fn checks(monitor: &Monitor, id: ServerId, server: &str, out: &mut impl Write) -> io::Result<()> {
    let mut any = false;
    for check in monitor.checks_of(id) {
        any = true;
        write!(out, "{server}: {} {}", check.key.task, check.key.schedule)?;
        match check.servers.len() {
            1 => writeln!(out)?,
            n => writeln!(out, " (one check for {n} services)")?,
        }
    }
    if any { Ok(()) } else { writeln!(out, "{server}: no check, always in the table") }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use lvs_core::addr::Family;
    use lvs_core::conf::{Env, NoFiles, parse};

    use lvs_core::ipvs::table::{Service, ServiceEntry, ServiceKey};

    use super::*;
    use crate::checks::hold_down::HoldDown;
    use crate::drain::drain_list::DrainList;

    #[test]
    fn prints_startup_rules() {
        let text = "virtual_server 10.0.0.100 80 {\nprotocol TCP\nlb_kind DR\nsorry_server 10.0.0.9 80\n\
                    real_server 10.0.0.1 80 {\ninhibit_on_failure\nTCP_CHECK {\n}\n}\n\
                    real_server 10.0.0.2 80 {\nTCP_CHECK {\n}\n}\n}\n";
        let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        let mut out = Vec::new();
        print(config, Options::default(), SavedState::default(), &Table::default(), &mut out).unwrap();
        let output = String::from_utf8(out).unwrap();
        let rules: Vec<_> = output.lines().filter(|l| l.starts_with("-a")).collect();
        assert_eq!(
            rules,
            ["1", "2"].map(|n| format!("-a -t 10.0.0.100:80 -r 10.0.0.{n}:80 -g -w 1")),
            "{output}"
        );
    }

    #[test]
    fn saved_drains_and_removed_services_are_applied() {
        let text =
            "virtual_server 10.0.0.100 80 {\nprotocol TCP\nlb_kind DR\nreal_server 10.0.0.1 80 {\n}\n}\n";
        let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        let left = ServiceKey::tcp(std::net::Ipv4Addr::new(10, 0, 0, 100), 81);
        let foreign = ServiceKey::tcp(std::net::Ipv4Addr::new(10, 0, 0, 200), 80);
        let entry = || ServiceEntry::new(Service::new("rr", Family::Inet));
        let found = Table { services: [left, foreign].map(|key| (key, entry())).into() };
        let drains = DrainList::parse("10.0.0.1\n").0;
        let mut out = Vec::new();
        print(
            config,
            Options::default(),
            SavedState { owned: [left].into(), drains, ..SavedState::default() },
            &found,
            &mut out,
        )
        .unwrap();
        let output = String::from_utf8(out).unwrap();
        let rules: Vec<_> = output.lines().filter(|l| l.starts_with(['-'])).skip(1).collect();
        assert_eq!(rules, ["-a -t 10.0.0.100:80 -r 10.0.0.1:80 -g -w 0", "-D -t 10.0.0.100:81"], "{output}");
    }

    #[test]
    fn describes_flags() {
        let text =
            "virtual_server 10.0.0.100 80 {\nprotocol TCP\nreal_server 10.0.0.1 80 {\nTCP_CHECK {\n}\n}\n}\n";
        let output = |options| {
            let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
            let mut out = Vec::new();
            print(config, options, SavedState::default(), &Table::default(), &mut out).unwrap();
            String::from_utf8(out).unwrap()
        };
        let plain = output(Options::default());
        assert!(!["hold", "slow", "brake"].iter().any(|word| plain.contains(word)), "{plain}");
        let seconds = Duration::from_secs;
        let all = output(Options {
            hold_down: Some(HoldDown { base: seconds(6), max: seconds(60) }),
            slow_start: Some(seconds(30)),
            brake_percent: Some(50),
            ..Options::default()
        });
        for words in [
            "# hold-down: 6s after the second outage, doubling each time, at most 60s\n",
            "has its full weight after 30s\n",
            "at most 50 % of",
            "held down for 6s or more from its second outage on\n",
        ] {
            assert!(all.contains(words), "{all}");
        }
    }
}
