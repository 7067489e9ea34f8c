//! The checks that a server has with `--rules` although no option names them. No I/O.
//!
//! A healthy server may fail each of them, because of a firewall. The daemon therefore decides when a failure counts.

use std::time::Duration;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::conf::model::{Check, CheckKind, RealServer, VirtualServer};
use lvs_core::ipvs::table::{Forward, Protocol, ServiceKey, Tunnel};
use lvs_core::sys::socket::tcp::Dial;

use super::options::{Options, Via};
use super::timing::Timing;
use crate::checks::{Task, VipCheck};

/// The implicit checks of the servers of one service.
pub(super) struct ImplicitChecks<'a> {
    options: &'a Options,
    key: ServiceKey,
    pub timing: Timing,
    /// True if this host is one of the real servers. Any of the others may then be a director too.
    includes_this_host: bool,
}

impl<'a> ImplicitChecks<'a> {
    /// Returns `None` without `--rules`.
    pub(super) fn of(service: &VirtualServer, keys: &[ServiceKey], options: &'a Options) -> Option<Self> {
        let is_own = |server: &RealServer| options.own_addresses.contains(&server.endpoint.addr);
        Some(Self {
            options,
            key: *keys.first()?,
            timing: options.timings.as_ref()?.of(service, keys),
            includes_this_host: service.real_servers.iter().any(is_own),
        })
    }

    /// Returns the checks of a server, each with its interval.
    pub(super) fn for_server(&self, server: &RealServer) -> impl Iterator<Item = (Task, Duration)> {
        let probe =
            self.probe(server).map(|probe| (Task::Vip(Box::new(probe)), self.timing.probe_interval(server)));
        let host = server.checks.iter().all(misses_dead_host).then(|| {
            let dial = Dial::to(Endpoint { port: 0, ..*server.endpoint });
            (Task::Host(dial), self.timing.quiet_interval)
        });
        probe.into_iter().chain(host)
    }

    /// Returns the probe of the VIP, unless `--via vip` has made one from the server's TCP check.
    fn probe(&self, server: &RealServer) -> Option<VipCheck> {
        let ServiceKey::Addr { protocol, vip } = self.key else { return None };
        let is_tunneled = match (*server.forward, self.options.via) {
            (Forward::Route, Via::Auto) => false,
            (Forward::Tunnel(Tunnel::Ipip), Via::Auto | Via::Vip) if !self.includes_this_host => true,
            _ => return None,
        };

        let own = *server.endpoint;
        let connects = |check: &Check| {
            matches!(check.kind, CheckKind::Tcp | CheckKind::Http(_) | CheckKind::Ssl(_))
                && *check.probe.connect_to == own
        };
        // Another director answers only on its own address, where the application need not listen.
        let is_port_certain = protocol == Protocol::Tcp && !self.includes_this_host;
        let has_tcp_port = vip.port != 0 && (is_port_certain || server.checks.iter().any(connects));
        let is_remote = !own.addr.is_loopback() && !self.options.own_addresses.contains(&own.addr);
        (has_tcp_port && is_remote && Family::of(vip.addr) == Family::of(own.addr)).then(|| VipCheck {
            vip,
            dial: Dial::to(own),
            may_be_director: self.includes_this_host,
            is_tunneled,
            needs_proof: !self.includes_this_host,
        })
    }
}

/// Returns true for a check that passes without a reply.
fn misses_dead_host(check: &Check) -> bool {
    matches!(&check.kind, CheckKind::Udp(udp) if udp.reply.is_none())
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use lvs_core::rule::NoNames;
    use lvs_core::table_file::TableFile;

    use super::*;
    use crate::config::build_checks::configured_checks;
    use crate::config::check_options::CheckOptions;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        checks: CheckOptions,
    }

    /// Describes the checks of rules in which V is the VIP and R is the server, with their intervals and timeouts.
    fn checks(rules: &str, options: &str) -> String {
        let expand = |text: &str| text.replace('V', "10.0.0.9").replace('R', "10.0.0.1").replace(';', "\n");
        let given = Line::parse_from(format!("watch {}", expand(options)).split_whitespace()).checks;
        let mut parsed = TableFile::parse("rules", &expand(rules), &NoNames).into_config("rules");
        given.apply(&mut parsed).unwrap();
        let options = Options {
            via: given.via.unwrap_or(Via::Auto),
            may_ignore_probes: true,
            timings: Some(given.timings()),
            ..Options::default()
        };

        let mut lines = Vec::new();
        for check in configured_checks(&parsed.config, &options) {
            let (task, schedule) = (check.key.task, check.key.schedule);
            lines.push(format!("{task} {:?}/{:?}", schedule.interval, schedule.timeout));
        }
        lines.join("; ").replace("10.0.0.9", "V").replace("10.0.0.1", "R")
    }

    #[test]
    fn only_http_checks_and_their_probes_run_every_second() {
        let web = "-A -t V:80;-a -t V:80 -r R -g";
        for (options, expected) in [
            ("", "connect to R:80 6s/3s; ask for V:80 on R 6s/3s"),
            ("--via rip", "connect to R:80 6s/3s"),
            ("--via vip", "ask for V:80 on R 6s/3s; connect to R:80 6s/3s"),
            ("--interval 2s", "connect to R:80 2s/3s; ask for V:80 on R 2s/3s"),
            ("--check http://V/", "fetch / from R:80 1s/3s; ask for V:80 on R 1s/3s"),
            ("--check V:80=http://:9200/", "fetch / from R:9200 1s/3s; ask for V:80 on R 6s/3s"),
        ] {
            assert_eq!(checks(web, options), expected, "{options}");
        }
    }

    #[test]
    fn persistence_has_a_longer_timeout_unless_one_is_given() {
        let sticky = "-A -t V:80 -p;-a -t V:80 -r R -g";
        assert_eq!(checks(sticky, ""), "connect to R:80 6s/5s; ask for V:80 on R 6s/5s");
        assert_eq!(checks(sticky, "--timeout 3s --via rip"), "connect to R:80 6s/3s");
    }

    #[test]
    fn tunnels_are_probed_and_nat_is_not() {
        let expected = "connect to R:80 6s/3s; ask for V:80 on R 6s/3s";
        assert_eq!(checks("-A -t V:80;-a -t V:80 -r R -i", ""), expected);
        assert_eq!(checks("-A -t V:80;-a -t V:80 -r R -i", "--via vip"), expected);
        assert_eq!(checks("-A -t V:80;-a -t V:80 -r R -m", ""), "connect to R:80 6s/3s");
    }

    #[test]
    fn host_is_checked_where_nothing_else_would_notice_its_loss() {
        let (host, udp) = ("look for the host R 6s/3s", "-A -u V:514;-a -u V:514 -r R -g");
        assert_eq!(checks(udp, ""), host);
        assert_eq!(checks("-A -f 1;-a -f 1 -r R -g", ""), host);
        assert_eq!(checks(udp, "--check udp://V:514"), format!("send a datagram to R:514 6s/3s; {host}"));
        assert_eq!(checks(udp, "--check ping://V"), "ping R 6s/3s");
    }

    #[test]
    fn name_server_follows_its_tcp_check() {
        let both =
            |port| format!("-A -t V:{port};-a -t V:{port} -r R -m;-A -u V:{port};-a -u V:{port} -r R -m");
        assert_eq!(checks(&both(53), ""), "connect to R:53 6s/3s");
        assert_eq!(checks(&both(88), ""), "connect to R:88 6s/3s; look for the host R 6s/3s");
    }
}
