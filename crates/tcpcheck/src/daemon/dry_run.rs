//! `tcpcheck watch --explain`: a dry run that describes the checks and prints the rules that would be applied.

use std::io::{self, Write};

use lvs_core::conf::Config;
use lvs_core::ipvs::plan::{Scope, diff};
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::time::Time;

use super::args::WatchArgs;
use super::served_vips_file::vip;
use crate::config::build_checks::{ServerId, servers};
use crate::config::options::{FailurePolicy, Options};
use crate::config::service_names::name;
use crate::config::zero_weight::StickyClients;
use crate::kernel::listings;
use crate::monitor::service::divert_suspects::ignores_client_identity;
use crate::monitor::{Monitor, MonitoredService, SavedState};
use crate::plan::facts::{Control, Host, lists};
use crate::plan::observation::{Observed, Reads};
use crate::plan::table::{Layout, WantedTable};
use crate::plan::{Moves, Planner};
use crate::scale_out::announce_interface::announced_on;
use crate::scale_out::by_vip::LocalVips;

/// Prints the schedule of every check, and the rules that startup would apply to the existing table `found`.
pub(crate) fn print(
    args: &WatchArgs,
    config: Config,
    saved_state: SavedState,
    found: &Table,
    mut out: impl Write,
) -> anyhow::Result<()> {
    let local_vips = args.by_vip.then(LocalVips::read).transpose()?;
    let conclusive = local_vips.as_ref().map(|local_vips| local_vips.conclusive(found));
    let evidence = conclusive.as_ref().unwrap_or(found);
    let (mut monitor, _) = Monitor::start(config, args.options(), saved_state, evidence, 0, Time::ZERO);
    if let Some(interface) = &args.announce {
        let announced = announced_on(interface)?;
        let unused = |key: &ServiceKey| {
            !found.services.contains_key(key) && vip(key).is_some_and(|vip| !announced.contains(&vip))
        };
        monitor.defer_new_mh_services(unused, Time::ZERO);
    }
    let wanted = first_table(&mut monitor, args, found, local_vips.as_ref())?;

    print_flags(&args.options(), &mut out)?;
    print_services(&monitor, &args.options(), &mut out)?;
    for op in diff(found, &wanted.services, &Scope::Services(wanted.gone)) {
        writeln!(out, "{op}")?;
    }
    Ok(())
}

/// Plans as the first cycle of a daemon would, but takes the sysctls for writable and reads no counters.
fn first_table(
    monitor: &mut Monitor,
    args: &WatchArgs,
    found: &Table,
    local_vips: Option<&LocalVips>,
) -> anyhow::Result<WantedTable> {
    let (mut planner, now) = (Planner::default(), Time::ZERO);
    let changes = (monitor.settle().services, monitor.services.take_gone());
    planner.update(monitor, changes, &Moves::default(), |id| lists(found, id), now);
    let host = Host { nodest: Control::Ours, template: Control::Ours, can_flush: true, ..Host::default() };
    planner.decide(monitor, &Reads::default(), &Observed { host, ..Observed::default() }, now);

    let mut layout = Layout { local_vips, is_announcing: args.announce.is_some(), ..Layout::default() };
    for key in planner.ordered_services(monitor).into_iter().filter(|_| args.ipvs) {
        layout.listings.insert(key, listings::read(&mut Client::open()?, &key, None).unwrap_or_default());
    }
    Ok(planner.take_table(monitor, &layout).unwrap_or_default())
}

/// Prints each virtual server with its own `--reset-after` and the checks of its real servers.
fn print_services(monitor: &Monitor, options: &Options, out: &mut impl Write) -> io::Result<()> {
    for (id, vs, server) in servers(monitor.config()) {
        if id.rs == 0 {
            writeln!(out, "# {}: quorum {}, hysteresis {}", name(vs), *vs.quorum, *vs.hysteresis)?;
            let policy = monitor.failure_policy(&monitor.services()[id.vs as usize]);
            if policy != options.failure_policy(&[]) {
                print_failure_policy(policy, "#   ", out)?;
            }
            print_suspect_after(&monitor.services()[id.vs as usize], out)?;
            if monitor.deferred.contains(id.vs) {
                writeln!(out, "#   enters the table once all of its checks have run")?;
            }
        }
        checks(monitor, id, &format!("#   {}", *server.endpoint), out)?;
    }
    Ok(())
}

/// Prints the effects of `--hold-down`, `--slow-start`, `--brake`, `--quiescent` and `--reset-after`.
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
    print_failure_policy(options.failure_policy(&[]), "# ", out)
}

fn print_failure_policy(policy: FailurePolicy, prefix: &str, out: &mut impl Write) -> io::Result<()> {
    if policy.sticky_clients() == StickyClients::Move {
        writeln!(out, "{prefix}quiescent: a failed server of a TCP service gets weight 0")?;
    } else if policy.quiesces() {
        writeln!(
            out,
            "{prefix}quiescent: a failed server of a TCP service without persistence gets weight 0"
        )?;
    }
    if let Some(time) = policy.reset_after {
        let when = if time.is_zero() { "at once".to_owned() } else { format!("after at most {time:?}") };
        writeln!(out, "{prefix}reset: a failed server loses its connections {when}")?;
    }
    Ok(())
}

fn print_suspect_after(service: &MonitoredService, out: &mut impl Write) -> io::Result<()> {
    let Some(time) = service.suspect_after() else { return Ok(()) };
    if ignores_client_identity(service) {
        writeln!(
            out,
            "#   suspect: a server whose check waits for {time:?}, and far longer than usual, gets no new clients"
        )
    } else {
        writeln!(
            out,
            "#   suspect: --suspect-after has no effect with the scheduler {}",
            *service.config().scheduler
        )
    }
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
    use clap::Parser;
    use lvs_core::addr::Family;
    use lvs_core::conf::{Env, NoFiles, parse};
    use lvs_core::ipvs::table::{Service, ServiceEntry};

    use super::*;
    use crate::commands::cli::{Action, Cli};
    use crate::drain::drain_list::DrainList;

    fn args(flags: &str) -> WatchArgs {
        let words = ["tcpcheck", "watch"].into_iter().chain(flags.split_whitespace());
        let Some(Action::Watch(args)) = Cli::parse_from(words).action else { unreachable!() };
        *args
    }

    #[test]
    fn prints_startup_rules() {
        let text = "virtual_server 10.0.0.100 80 {\nprotocol TCP\nlb_kind DR\nsorry_server 10.0.0.9 80\n\
                    real_server 10.0.0.1 80 {\ninhibit_on_failure\nTCP_CHECK {\n}\n}\n\
                    real_server 10.0.0.2 80 {\nTCP_CHECK {\n}\n}\n}\n";
        let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        let mut out = Vec::new();
        print(&args(""), config, SavedState::default(), &Table::default(), &mut out).unwrap();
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
            &args(""),
            config,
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
        let output = |flags| {
            let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
            let mut out = Vec::new();
            print(&args(flags), config, SavedState::default(), &Table::default(), &mut out).unwrap();
            String::from_utf8(out).unwrap()
        };
        assert!(output("--ipvs --suspect-after 500ms").contains("a server whose check waits for 500ms"));
        let plain = output("");
        assert!(!["hold", "slow", "brake", "suspect"].iter().any(|word| plain.contains(word)), "{plain}");
        let all = output("--hold-down 6s --hold-down-max 60s --slow-start 30s --brake 50");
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
