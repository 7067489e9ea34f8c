//! A soak test with three directors and a fault every ten seconds. Each fault must end with one master, on time.
//!
//! `scripts/soak` runs `soak MINUTES` inside the lab's kernel. The first two directors are killed, stopped and
//! restarted. The third runs throughout, so that a memory leak becomes visible. The exit status is 1 if a failover is
//! late or the third director's memory has grown.

use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lab::fixtures::example_cluster::{Director, ExampleCluster, Side, VIP};
use lab::{SECONDS, Signal, pause};
use lvs_core::sys::clock;
use lvs_core::time::Time;

/// The failover timeout: three advertisement intervals, the skew of the lowest priority, and the lab's latency.
const FAILOVER_TIMEOUT: Duration = Duration::from_millis(3_000 + 688 + 600);
/// The timeout for the first director to become master again, including the start of its process.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(2).saturating_add(FAILOVER_TIMEOUT);
/// Time from one fault to the next.
const PERIOD: Duration = Duration::from_secs(10);
/// The time after which the long-running director has seen every fault and its memory should stop growing.
const WARMUP_TIME: Duration = Duration::from_secs(300);
/// The index of the director that is never restarted.
const LONG_RUNNING: usize = 2;

/// A description, the function that causes the fault, the acceptable sets of VIP holders, and the timeout.
type Fault = (&'static str, fn(&[Director]), &'static [&'static [usize]], Duration);

const FAULTS: [Fault; 8] = [
    ("the master is killed", |d| crash(&d[0]), &[&[1]], FAILOVER_TIMEOUT),
    ("the master is unplugged", |d| d[0].host.unplug(), &[&[1]], FAILOVER_TIMEOUT),
    (
        "the master is stopped",
        |d| assert_eq!(d[0].daemon("vrrpd").stop(10 * SECONDS), 0),
        &[&[1]],
        FAILOVER_TIMEOUT,
    ),
    (
        "the master is frozen",
        |d| d[0].daemon("vrrpd").signal(Signal::SIGSTOP),
        &[&[0, 1], &[1]],
        FAILOVER_TIMEOUT,
    ),
    ("the first two are killed", |d| d[..2].iter().for_each(crash), &[&[LONG_RUNNING]], FAILOVER_TIMEOUT),
    ("the third is unplugged", |d| d[LONG_RUNNING].host.unplug(), &[&[0]], FAILOVER_TIMEOUT),
    ("all are reloaded", reload, &[&[0]], Duration::ZERO),
    ("the VIP is deleted", delete_vip, &[&[0]], FAILOVER_TIMEOUT),
];

/// Simulates a machine crash. SIGKILL leaves the VIP configured, so the link is disconnected too.
fn crash(director: &Director) {
    director.host.unplug();
    director.daemon("vrrpd").kill();
}

fn reload(cluster: &[Director]) {
    cluster.iter().for_each(|d| d.daemon("vrrpd").signal(Signal::SIGHUP));
    pause(SECONDS);
}

fn delete_vip(cluster: &[Director]) {
    cluster[0].host.ok(&format!("ip address del {VIP}/32 dev ens192"));
}

fn main() -> Result<ExitCode> {
    let minutes: u64 = std::env::args().nth(1).context("soak MINUTES")?.parse().context("MINUTES")?;
    let (mut missed, mut warm, mut last) = (0u32, None, 0);
    let example = ExampleCluster::new(Side::Ours);
    let mut cluster = [100, 101, 102].map(|n| example.director(n));
    cluster.iter_mut().for_each(|d| d.restart("vrrpd"));
    wait_for_holders(&cluster, &[&[0]], FAILOVER_TIMEOUT).context("the first election")?;
    let start = clock::now();
    let mut count = 0;
    while clock::now() - start < Duration::from_secs(minutes * 60) {
        let (what, inject, holders, within) = FAULTS[count % FAULTS.len()];
        count += 1;
        let started_at = clock::now();
        inject(&cluster);
        let elected = wait_for_holders(&cluster, holders, within);
        for (when, result) in [("after", elected), ("after the repair of", repair(&mut cluster))] {
            if let Err(e) = result {
                missed += 1;
                log(start, &format!("MISSED {when} fault {count}, {what}: {e:#}"))?;
            }
        }
        last = resident(&cluster[LONG_RUNNING])?;
        if clock::now() - start >= WARMUP_TIME {
            warm = warm.or(Some(last));
        }
        if count % 30 == 0 {
            log(
                start,
                &format!("{count} faults, {missed} missed; the long-running director uses {last} KiB"),
            )?;
        }
        pause(PERIOD.saturating_sub(clock::now() - started_at));
    }
    let warm = warm.unwrap_or(last);
    log(
        start,
        &format!(
            "{count} faults, {missed} missed elections; memory of the long-running director: {warm} KiB after five minutes, {last} KiB at the end"
        ),
    )?;
    // Allow 5% for allocator noise.
    let grown = last > warm + warm / 20;
    Ok(if missed == 0 && !grown { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Waits until the set of directors that hold the VIP is one of `good`. Disconnected directors are ignored.
fn wait_for_holders(cluster: &[Director], good: &[&[usize]], within: Duration) -> Result<()> {
    let plugged = |d: &Director| d.host.ok("cat /sys/class/net/ens192/carrier") == "1\n";
    let end = clock::now() + within;
    loop {
        let holds = |n: &usize| cluster[*n].holds_vip() && plugged(&cluster[*n]);
        let now: Vec<_> = (0..cluster.len()).filter(holds).collect();
        if good.contains(&now.as_slice()) {
            return Ok(());
        }
        ensure!(clock::now() < end, "after {within:?} the VIP is held by {now:?}");
        pause(Duration::from_millis(20));
    }
}

/// Repairs all faults and waits until only the first director holds the VIP.
fn repair(cluster: &mut [Director]) -> Result<()> {
    for director in cluster.iter_mut() {
        director.daemon("vrrpd").signal(Signal::SIGCONT);
        if !director.daemon("vrrpd").running() {
            director.restart("vrrpd");
        }
        director.host.plug();
    }
    wait_for_holders(cluster, &[&[0]], REPAIR_TIMEOUT)
}

/// The resident memory of a director's vrrpd in KiB.
fn resident(director: &Director) -> Result<u64> {
    let text = std::fs::read_to_string(format!("/proc/{}/status", director.daemon("vrrpd").pid()))?;
    let line = text.lines().find(|l| l.starts_with("VmRSS:")).context("VmRSS")?;
    line.split_whitespace().nth(1).context("VmRSS")?.parse().context("VmRSS")
}

fn log(start: Time, text: &str) -> Result<()> {
    let mut out = std::io::stdout().lock();
    writeln!(out, "{:7.1} {text}", (clock::now() - start).as_secs_f64())?;
    Ok(out.flush()?)
}
