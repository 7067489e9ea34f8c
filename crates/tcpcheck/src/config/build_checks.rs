//! Derives the health checks from a configuration. Real servers with identical checks share one.

use std::cell::LazyCell;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use lvs_core::addr::Endpoint;
use lvs_core::conf::Config;
use lvs_core::conf::model::{Check, CheckKind, RealServer, VirtualServer};
use lvs_core::desired::{self, starts_down};
use lvs_core::sys::socket::tcp::{Dial, Source};
use smallvec::SmallVec;

use crate::checks::datagram::dns::DnsCheck;
use crate::checks::datagram::udp::UdpCheck;
use crate::checks::file::FileCheck;
use crate::checks::http::HttpCheck;
use crate::checks::http::tls::{self, Tls};
use crate::checks::schedule::Schedule;
use crate::checks::smtp::SmtpCheck;
use crate::checks::{MiscCheck, Task};
use crate::config::implicit_checks::ImplicitChecks;
use crate::config::options::Options;
use crate::config::timing::{RETRY_DELAY, Timing};
use crate::config::via_vip::{expand_via_vip, probed_services};

/// Identifies a real server by its indexes in the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ServerId {
    /// The index of the virtual server.
    pub vs: u32,
    /// The index of the real server within the virtual server.
    pub rs: u32,
}

/// The identity of a check. Checks with equal keys run only once.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct CheckKey {
    /// The check type and its parameters.
    pub task: Arc<Task>,
    /// The timing of the check. Most checks of a configuration share one schedule.
    pub schedule: Arc<Schedule>,
    /// True if the server counts as down until the check has passed.
    pub alpha: bool,
    /// True if every failed attempt is logged.
    pub log_all_failures: bool,
}

/// A configured check and the real servers that use it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConfiguredCheck {
    pub key: CheckKey,
    /// Real servers whose state this check decides; never empty.
    pub servers: SmallVec<[ServerId; 1]>,
}

/// Returns the distinct checks of a configuration, in configuration order.
pub(crate) fn configured_checks(config: &Config, options: &Options) -> Vec<ConfiguredCheck> {
    let probed = probed_services(config, options);
    let tls = tls::settings(config);
    let keys = options.timings.as_ref().map(|_| desired::keys(config)).unwrap_or_default();
    let services = config.virtual_servers.iter().zip(&keys);
    let implicit: Vec<_> = services.filter_map(|(vs, keys)| ImplicitChecks::of(vs, keys, options)).collect();
    let mut all = CheckSet::default();

    for (id, vs, server) in servers(config) {
        let implicit = implicit.get(id.vs as usize);
        for (at, check) in server.checks.iter().enumerate() {
            let Ok(mut task) = task(config, check, options, &tls) else { continue };
            if let Task::Misc(misc) = &mut task {
                Arc::make_mut(misc).position = count_runs_of(misc.program(), &server.checks[..at]);
            }
            let log_all_failures = *check.log_all_failures || *config.global.log_all_failures;
            // A BFD_CHECK never passes without BIRD, so it uses `alpha` only if that is explicit, not implied by --announce.
            let is_bfd = matches!(check.kind, CheckKind::Bfd(_));
            let is_written = *check.alpha || *vs.alpha && vs.alpha.is_written();
            let alpha = if is_bfd { is_written } else { starts_down(vs, server) };

            for task in expand_via_vip(task, check, server, probed.get(id.vs as usize), options) {
                let schedule = match (&task, implicit) {
                    (Task::Vip(_), Some(ImplicitChecks { timing, .. })) => {
                        implicit_schedule(*timing, timing.probe_interval(server), options)
                    }
                    _ => schedule(check, options),
                };
                let schedule = all.shared(schedule);
                all.add(CheckKey { task: Arc::new(task), schedule, alpha, log_all_failures }, id);
            }
        }

        let Some(implicit) = implicit else { continue };
        for (task, interval) in implicit.for_server(server) {
            let schedule = all.shared(implicit_schedule(implicit.timing, interval, options));
            all.add(CheckKey { task: Arc::new(task), schedule, alpha: false, log_all_failures: false }, id);
        }
    }
    all.all
}

fn count_runs_of(program: &str, checks: &[Check]) -> usize {
    let runs = |check: &&Check| match &check.kind {
        CheckKind::Misc(misc) => misc.command.argv.first().is_some_and(|first| first == program),
        _ => false,
    };
    checks.iter().filter(runs).count()
}

/// Collects checks and merges duplicates.
#[derive(Default)]
struct CheckSet {
    all: Vec<ConfiguredCheck>,
    /// Indexes into `all` by key hash. A map keyed by `CheckKey` would store every key twice.
    indexes: HashMap<u64, SmallVec<[u32; 1]>>,
    hasher: RandomState,
    /// The distinct schedules, and the two that were used last.
    schedules: HashMap<Schedule, Arc<Schedule>>,
    recent: [Option<Arc<Schedule>>; 2],
}

impl CheckSet {
    /// Returns the one allocation of a schedule.
    fn shared(&mut self, schedule: Schedule) -> Arc<Schedule> {
        // Most checks have a recent schedule, and comparing is faster than hashing.
        if let Some(recent) = self.recent.iter().flatten().find(|recent| ***recent == schedule) {
            return Arc::clone(recent);
        }
        let shared = Arc::clone(self.schedules.entry(schedule).or_insert_with(|| Arc::new(schedule)));
        self.recent = [Some(Arc::clone(&shared)), self.recent[0].take()];
        shared
    }

    fn add(&mut self, key: CheckKey, id: ServerId) {
        // Equal schedules share one allocation, so the pointer identifies them.
        let hash = self.hasher.hash_one((&key.task, Arc::as_ptr(&key.schedule)));
        let same_hash = self.indexes.entry(hash).or_default();
        let position = same_hash.iter().copied().find(|p| self.all[*p as usize].key == key);
        let position = position.unwrap_or_else(|| {
            same_hash.push(self.all.len() as u32);
            self.all.push(ConfiguredCheck { key, servers: SmallVec::new() });
            self.all.len() as u32 - 1
        });
        self.all[position as usize].servers.push(id);
    }
}

/// Iterates over all real servers, each with its ID and virtual server.
pub(crate) fn servers(config: &Config) -> impl Iterator<Item = (ServerId, &VirtualServer, &RealServer)> {
    config.virtual_servers.iter().enumerate().flat_map(|(v, vs)| {
        let each = vs.real_servers.iter().enumerate();
        each.map(move |(r, server)| (ServerId { vs: v as u32, rs: r as u32 }, vs, server))
    })
}

/// Returns a warning for each configured check that cannot be run.
pub(crate) fn unsupported(config: &Config) -> Vec<String> {
    let (options, tls) = (Options::default(), LazyCell::new(Tls::anonymous));
    let checks = servers(config).flat_map(|(_, _, server)| &server.checks);
    let missing = checks.filter_map(|c| task(config, c, &options, &tls).err().map(|why| (c, why)));
    missing
        .map(|(c, why)| {
            let place = config.files.show(c.place.place);
            format!("{place}: {why}: this check is skipped, so its server counts as alive")
        })
        .collect()
}

/// Returns a warning if the configuration has an SSL_GET but TLS is unavailable.
pub(crate) fn tls_warning(config: &Config) -> Option<String> {
    let mut checks = servers(config).flat_map(|(_, _, server)| &server.checks);
    let settings =
        checks.any(|check| matches!(check.kind, CheckKind::Ssl(_))).then(|| tls::settings(config))?;
    settings
        .error()
        .map(|why| format!("SSL_GET: {why}: these checks cannot run, so their servers keep their state"))
}

/// Converts a check block to a task, or fails if the check cannot be run.
fn task<T: Deref<Target = Tls>>(
    config: &Config,
    check: &Check,
    options: &Options,
    tls: &T,
) -> anyhow::Result<Task> {
    match &check.kind {
        CheckKind::Tcp => Ok(Task::Tcp(dial(check, options))),
        CheckKind::Http(http) => Ok(Task::Http(Arc::new(HttpCheck::new(dial(check, options), http, None)))),
        CheckKind::Ssl(http) => {
            let https = HttpCheck::new(dial(check, options), http, Some(Tls::clone(tls)));
            Ok(Task::Http(Arc::new(if options.timings.is_some() {
                https.rejecting_expired()
            } else {
                https
            })))
        }
        CheckKind::Udp(udp) => Ok(Task::Udp(Arc::new(UdpCheck::new(dial(check, options), udp)))),
        CheckKind::Smtp(helo) => {
            let helo = helo.as_ref().or(config.global.mail.helo.as_ref()).map(|name| name.value.clone());
            let has_timeout_per_reply = options.timings.is_none();
            Ok(Task::Smtp(Arc::new(SmtpCheck { dial: dial(check, options), helo, has_timeout_per_reply })))
        }
        CheckKind::Dns(dns) => Ok(Task::Dns(Arc::new(DnsCheck::new(dial(check, options), dns)?))),
        CheckKind::File(check) => {
            let file = config.track_files.iter().find(|f| *f.name == *check.file);
            let file = file.ok_or_else(|| anyhow!("there is no track_file {}", *check.file))?.clone();
            let weight = *check.weight.unwrap_or(file.weight);
            Ok(Task::File(Arc::new(FileCheck { file, weight })))
        }
        CheckKind::Bfd(name) => {
            let session = config.bfd_sessions.iter().find(|b| b.name.value == name.value);
            let session = session.ok_or_else(|| anyhow!("there is no bfd_instance {}", name.value))?;
            Ok(Task::Bfd(Arc::new(session.clone())))
        }
        CheckKind::Ping => Ok(Task::Ping(ping(dial(check, options)))),
        CheckKind::Misc(misc) => Ok(Task::Misc(Arc::new(MiscCheck {
            command: misc.command.clone(),
            dynamic: *misc.dynamic,
            position: 0,
        }))),
    }
}

fn dial(check: &Check, options: &Options) -> Dial {
    let probe = &check.probe;
    let source = Source {
        addr: probe.bind_addr.map(|a| *a),
        port: probe.bind_port.map_or(0, |p| *p),
        device: probe.bind_if.as_ref().map(|d| d.value.clone()),
        mark: *probe.mark,
    };
    Dial { reset: options.reset, ..Dial::to(*probe.connect_to).from(source) }
}

/// Clears the port of a PING_CHECK's destination, so that all services of a host share one check.
fn ping(dial: Dial) -> Dial {
    Dial { to: Endpoint { port: 0, ..dial.to }, reset: false, ..dial }
}

fn implicit_schedule(timing: Timing, interval: Duration, options: &Options) -> Schedule {
    Schedule {
        interval,
        timeout: timing.timeout,
        retries: timing.retries,
        retry_delay: RETRY_DELAY,
        warmup: interval,
        rise: options.rise,
        hold_down: options.hold_down,
        jitter_percent: options.jitter_percent,
    }
}

fn schedule(check: &Check, options: &Options) -> Schedule {
    Schedule {
        interval: *check.interval,
        timeout: match &check.kind {
            CheckKind::Misc(misc) => *misc.timeout,
            _ => *check.probe.timeout,
        },
        retries: *check.retry,
        retry_delay: *check.retry_delay,
        // These checks send no traffic, so they need no warmup.
        warmup: if matches!(check.kind, CheckKind::File(_) | CheckKind::Bfd(_)) {
            Duration::ZERO
        } else {
            *check.warmup
        },
        rise: options.rise,
        hold_down: options.hold_down,
        jitter_percent: options.jitter_percent,
    }
}
