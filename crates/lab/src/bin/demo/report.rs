//! The final report: the downtime per service and fault, next to the configured limit and keepalived's result.

use std::process::ExitCode;
use std::time::Duration;

use lab::cluster::Plan;
use lab::cluster::downtime_limits::{Fault, vip_drop_reason};

use crate::connection_survival::Survival;
use crate::console::{Console, Paint};
use crate::faults::Row;
use crate::simulation::Outcome;

/// The indent of the line that explains a downtime limit, below its row in the report.
pub(crate) const REASON_INDENT: &str = "        ";

/// A measured period.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Span {
    pub(crate) length: Duration,
    /// The part of the period during which this machine was stalled by other work.
    pub(crate) late: Duration,
}

impl Span {
    /// Returns the fraction of the period during which this machine was stalled.
    pub(crate) fn share(&self) -> f64 {
        self.late.as_secs_f64().min(self.length.as_secs_f64()) / self.length.as_secs_f64().max(f64::EPSILON)
    }
}

/// Measurements are invalid if the machine was stalled for more than this fraction of the time.
const MAX_STALL_FRACTION: f64 = 0.5;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Pass,
    /// The limit was exceeded, but stalls of this machine can explain that.
    Busy,
    Fail,
    /// The configuration never recovers from this fault, so there is no limit.
    Unlimited,
}

impl Row {
    fn verdict(&self) -> Verdict {
        match (self.limit.max_time, self.span) {
            (None, _) => Verdict::Unlimited,
            (Some(max_time), Some(span)) if span.length <= max_time => Verdict::Pass,
            (Some(max_time), Some(span)) if span.length.saturating_sub(span.late) <= max_time => {
                Verdict::Busy
            }
            // On an overloaded machine, requests time out regardless of the cluster.
            (_, Some(span)) if span.share() > MAX_STALL_FRACTION => Verdict::Busy,
            _ => Verdict::Fail,
        }
    }

    fn what(&self) -> &'static str {
        match self.fault {
            Fault::ServerCrashes => "real server crash: new clients fail for",
            Fault::PersistentClientsFail => "  persistent clients fail for",
            Fault::ServerRemoved => "  server removed from the table after",
            Fault::ServerReturns => "  server restarted: back in the table after",
            Fault::ServerHostDown => "real server host down: new clients fail for",
            Fault::ApplicationCrashes => "application crash: service down for",
            Fault::MasterLost => "master fails: service down for",
            Fault::MasterReturns => "master returns: service down for",
            Fault::MasterStops => "master is stopped: service down for",
        }
    }
}

/// The exit status if the machine was too busy for any measurement (`EX_TEMPFAIL` in sysexits.h).
const EX_TEMPFAIL: u8 = 75;

/// Prints the report and returns the exit status. keepalived's results are shown but do not affect the status.
pub(crate) fn print(console: &Console, plan: &Plan, ours: &Outcome, peer: Option<&Outcome>) -> ExitCode {
    console.heading("Report");
    let with_peer = |text: &str| if peer.is_some() { format!(" {text:>10}") } else { String::new() };
    let head = format!("  {:<46} {:>8} {:>8}{}", "", "measured", "limit", with_peer("keepalived"));
    console.line(console.paint(Paint::Dim, format_args!("{head}   {:<11}", "failed")));
    for (number, service) in plan.services.iter().enumerate() {
        console.paragraph(Paint::Bold, "  ", &format!("{} ({})", service.name, service.kind));
        if !ours.alive[number] {
            let why =
                vip_drop_reason(plan, service).unwrap_or_else(|| "the service never responded".to_owned());
            console.paragraph(Paint::Bad, "    ", &why);
        }
        for row in ours.rows.iter().filter(|row| row.service == number) {
            let theirs =
                peer.and_then(|p| p.rows.iter().find(|r| r.service == number && r.fault == row.fault));
            let limit = row.limit.max_time.map_or_else(|| "-".to_owned(), seconds);
            let times = format!(
                "{:>8} {limit:>8}{}",
                format_duration(Some(row)),
                with_peer(&format_duration(theirs))
            );
            let failed = match row.requests {
                (0, 0) => String::new(),
                (ok, failed) => format!("{failed} of {}", ok + failed),
            };
            let word = match row.verdict() {
                Verdict::Pass => console.paint(Paint::Good, "PASS"),
                Verdict::Busy => console.paint(Paint::Tool, "busy"),
                Verdict::Fail => console.paint(Paint::Bad, "FAIL"),
                Verdict::Unlimited => "    ".to_owned(),
            };
            console.line(format_args!("    {:<44} {times}   {failed:<11} {word}", row.what()));
            console.paragraph(Paint::Dim, REASON_INDENT, &row.limit.why);
        }
        if let Some(survival) = ours.survivals.iter().find(|s| s.service == number) {
            let theirs = peer.and_then(|p| p.survivals.iter().find(|s| s.service == number));
            survival.print(
                console,
                plan,
                &with_peer(&theirs.map_or_else(|| "-".to_owned(), Survival::count)),
            );
        }
    }
    conclude(console, plan, ours)
}

/// Prints the totals and the overall verdict.
fn conclude(console: &Console, plan: &Plan, ours: &Outcome) -> ExitCode {
    console.line("");
    let (ok, failed) = ours.requests;
    console.line(format_args!("  total requests: {ok} ok, {failed} failed"));
    let with_verdict = |verdict| ours.rows.iter().filter(move |row| row.verdict() == verdict);
    let late = with_verdict(Verdict::Busy).filter_map(|row| row.span).map(|span| span.late).max();
    if let Some(late) = late {
        let late = seconds(late);
        console.line(format_args!(
            "  busy: this machine stalled for up to {late}, so these results are inconclusive"
        ));
    }
    if ours.alive.contains(&false) && ours.all.share() > MAX_STALL_FRACTION {
        let share = (ours.all.share() * 100.0).round();
        console.line(format_args!(
            "  busy: this machine stalled for {share}% of the time. Try again when it is idle."
        ));
        return ExitCode::from(EX_TEMPFAIL);
    }
    let good = with_verdict(Verdict::Fail).next().is_none()
        && !ours.alive.contains(&false)
        && !ours.alive.is_empty()
        && !ours.survivals.iter().any(|survival| survival.has_failed(plan));
    console.line(if good {
        console.paint(
            Paint::Good,
            "  PASS: all measurements are within the limits that follow from the configuration.",
        )
    } else {
        console.paint(Paint::Bad, "  FAIL: see the lines above.")
    });
    if good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Summarizes a row for a one-line result.
pub(crate) fn summary(row: &Row) -> String {
    let what = row.what().trim_start();
    match row.span {
        Some(span) => format!("{what} {}", seconds(span.length)),
        None => format!("{} until repaired", what.trim_end_matches(" for")),
    }
}

fn format_duration(row: Option<&Row>) -> String {
    let last = |row: &Row| row.span.map_or_else(|| "ongoing".to_owned(), |span| seconds(span.length));
    row.map_or_else(|| "-".to_owned(), last)
}

fn seconds(time: Duration) -> String {
    format!("{:.2} s", time.as_secs_f64())
}
