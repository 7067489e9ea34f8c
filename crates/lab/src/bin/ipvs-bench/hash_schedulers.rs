//! Measures each way of loading 100,000 real servers with a scheduler that computes a hash table.

use std::fs;
use std::io::{BufRead, BufReader};
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::{Child, ChildStderr, Command, Stdio};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use lab::{SECONDS, pause};
use lvs_core::addr::Family;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{SCHEDULERS, Service, ServiceKey};
use lvs_core::ipvs::{Ipvs, ServiceState};
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::measure::{Run, median};
use crate::namespace::Namespace;
use crate::table_generator::Shape;
use crate::{prebuilt_batches, print_line};

const ROUNDS: usize = 5;
/// The polling interval while a table is being loaded.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const LARGE: Shape = Shape { services: 1000, servers: 100 };

/// The scheduler in ipvsadm and keepalived.conf syntax, with the flag that `--announce` would add anyway.
const IN_RULES: &str = "mh -b mh-fallback";
const IN_CONF: &str = "mh\nmh-fallback";

/// A load method. It runs in a new network namespace and returns the elapsed seconds.
type LoadMethod<'a> = &'a (dyn Fn() -> Result<f64> + Sync);

/// Times each method of loading the large table with `mh`. The prebuilt batches set the scheduler last, as the tools do.
pub(crate) fn load_methods(directory: &Path) -> Result<()> {
    let [rules, batches, conf, watched] =
        ["rules", "ready", "conf", "watched"].map(|name| directory.join(name));
    fs::write(&rules, LARGE.rules(IN_RULES))?;
    let schedulers = Shape { servers: 0, ..LARGE }.rules(IN_RULES).replace("-A", "-E");
    fs::write(&batches, prebuilt_batches::make(&(LARGE.rules("none") + &schedulers))?)?;
    fs::write(&conf, LARGE.conf(IN_CONF))?;
    let reload = || {
        fs::write(&watched, Shape { services: 1, ..LARGE }.conf(IN_CONF))?;
        let (mut watch, _) = Watch::start(&watched, &[], "watching")?;
        fs::copy(&conf, &watched)?;
        watch.reload()
    };
    let start = |flags, done| Watch::start(&conf, flags, done).map(|(_, took)| took);
    let methods: [(&str, LoadMethod<'_>); 7] = [
        ("ready-made batches", &|| prebuilt_batches::sender(&batches)?.time()),
        ("ipvsctl -R", &|| Run::new("ipvsctl", &["-R"]).input(&rules).time()),
        ("ipvsctl apply", &|| Run::new("ipvsctl", &["apply", &rules.to_string_lossy()]).time()),
        ("ipvsctl apply of a keepalived.conf", &|| {
            Run::new("ipvsctl", &["apply", &conf.to_string_lossy()]).time()
        }),
        ("tcpcheck watch, its start", &|| start(&[], "watching")),
        // All services have the same checks, so their VIPs are announced together.
        ("tcpcheck watch --announce, until the VIPs are announced", &|| {
            start(&["--announce", "vip0"], "announced on")
        }),
        ("tcpcheck watch, a reload that adds them", &reload),
    ];
    let mut times = methods.map(|_| [Vec::new(), Vec::new()]);
    let mut first = None;
    for _ in 0..ROUNDS {
        for ((name, method), [total, writes]) in methods.iter().zip(&mut times) {
            let checksum = Namespace::fresh(|| {
                // One listener acts as all real servers. Its backlog has room for one check of each.
                let _servers = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 80))?;
                let observer = thread::spawn(time_without_scheduler);
                total.push(method()?);
                writes.push(observer.join().unwrap_or_else(|e| std::panic::resume_unwind(e))?);
                Run::new("ipvsctl", &["hash-check"]).output()
            })?;
            ensure!(
                *first.get_or_insert_with(|| checksum.clone()) == checksum,
                "{name}: the resulting table differs"
            );
        }
    }
    for ((name, _), times) in methods.iter().zip(times) {
        let [total, writes] = times.map(median);
        print_line(&format!(
            "{LARGE} with mh, {name}: the table is loaded in {writes:.2} s of {total:.2} s (medians of {ROUNDS})"
        ))?;
    }
    Ok(())
}

/// Waits while a table is loaded. Returns the seconds during which any service had no scheduler and so refused clients.
fn time_without_scheduler() -> Result<f64> {
    let mut client = Client::open()?;
    let lacks_scheduler = |state: &ServiceState| state.service.scheduler == "none";
    let (deadline, mut start) = (clock::now() + 300 * SECONDS, None);
    loop {
        let (mut unscheduled, now) = (None, clock::now());
        client
            .services(|state| unscheduled = unscheduled.or(lacks_scheduler(&state).then_some(state.key)))?;
        match (unscheduled, start) {
            // Poll a single service, because listing all of them repeatedly would slow the load down.
            (Some(key), _) => {
                start.get_or_insert(now);
                while client.service(&key)?.as_ref().is_some_and(lacks_scheduler) && clock::now() < deadline {
                    pause(POLL_INTERVAL);
                }
            }
            (None, Some(start)) => return Ok(now.since(start).as_secs_f64()),
            (None, None) => pause(POLL_INTERVAL),
        }
        ensure!(now < deadline, "no load was seen from its beginning to its end");
    }
}

/// Loads a smaller table with each available scheduler, to find any other with a per-server cost.
pub(crate) fn schedulers(directory: &Path) -> Result<()> {
    let (shape, rules) = (Shape { services: 20, servers: 500 }, directory.join("rules"));
    let present = Namespace::fresh(|| {
        let mut client = Client::open()?;
        let key = ServiceKey::Mark { mark: 1, family: Family::Inet };
        let is_present = |name: &&str| {
            client.apply(&[Op::AddService(key, Service::new(name, Family::Inet)), Op::Flush])[0].is_ok()
        };
        Ok(SCHEDULERS.into_iter().filter(is_present).collect::<Vec<_>>())
    })?;
    let mut times = vec![Vec::new(); present.len()];
    for _ in 0..ROUNDS {
        for (scheduler, times) in present.iter().zip(&mut times) {
            fs::write(&rules, shape.rules(scheduler))?;
            times.push(Namespace::fresh(|| Run::new("ipvsctl", &["-R"]).input(&rules).time())?);
        }
    }
    let each = present.iter().zip(times).map(|(s, times)| format!("{s} {:.3}", median(times)));
    print_line(&format!(
        "{shape}, ipvsctl -R (seconds, medians of {ROUNDS}): {}",
        each.collect::<Vec<_>>().join(", ")
    ))
}

/// A running `tcpcheck watch --ipvs`, which is killed when this is dropped.
struct Watch {
    process: Child,
    log: BufReader<ChildStderr>,
}

impl Watch {
    /// Starts tcpcheck and waits for a log line that contains `done`. Also returns the elapsed seconds.
    fn start(conf: &Path, flags: &[&str], done: &str) -> Result<(Self, f64)> {
        let start = clock::now();
        let mut command = Command::new("tcpcheck");
        let mut process = command
            .args(["watch", "--ipvs", "--config"])
            .arg(conf)
            .args(flags)
            .stderr(Stdio::piped())
            .spawn()?;
        let mut watch = Self { log: BufReader::new(process.stderr.take().context("its log")?), process };
        watch.wait_for(done)?;
        Ok((watch, clock::now().since(start).as_secs_f64()))
    }

    /// Reloads the configuration and returns the elapsed seconds.
    fn reload(&mut self) -> Result<f64> {
        let start = clock::now();
        kill(Pid::from_raw(self.process.id().try_into()?), Signal::SIGHUP)?;
        self.wait_for("taken anew")?;
        Ok(clock::now().since(start).as_secs_f64())
    }

    fn wait_for(&mut self, words: &str) -> Result<()> {
        let mut last = String::new();
        for line in (&mut self.log).lines() {
            last = line?;
            if last.contains(words) {
                return Ok(());
            }
        }
        bail!("tcpcheck exited: {last}")
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}
