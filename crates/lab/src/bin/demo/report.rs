//! The final report: a timeline of each service, and the downtime per fault beside its limit and keepalived's result.

use std::process::ExitCode;
use std::time::Duration;

use lab::cluster::Plan;
use lab::cluster::downtime_limits::{Fault, vip_drop_reason};

use crate::connection_survival::Survival;
use crate::console::{Console, Paint, WIDTH};
use crate::faults::Row;
use crate::roll::Roll;
use crate::simulation::Outcome;
use crate::timeline;

/// The indent of the line that explains a downtime limit, below its row in the report.
const REASON_INDENT: &str = "      ";

/// The columns before a timeline, which name the product.
const LABEL_WIDTH: usize = 15;
/// Why persistent clients of the example fail for a shorter time with keepalived.
const RETRY_NOTE: &str = "keepalived ignores the example's nb_get_retry, so it gives up sooner";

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

/// The result of a measurement, from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    Pass,
    /// The limit was exceeded, but stalls of this machine can explain that.
    Busy,
    /// The configuration never recovers from this fault, so there is no limit.
    Unlimited,
    Fail,
}

impl Roll {
    fn verdict(&self) -> Verdict {
        match (self.has_finished, self.lost) {
            (true, 0) => Verdict::Pass,
            (true, _) if self.outage.share() > MAX_STALL_FRACTION => Verdict::Busy,
            _ => Verdict::Fail,
        }
    }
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
            Fault::ProxyFails => "  a proxy that reuses its ports fails for",
            Fault::ServerRemoved => "  server out of service after",
            Fault::ServerReturns => "  server restarted: back in service after",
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
pub(crate) fn print(
    console: &Console,
    plan: &Plan,
    ours: &Outcome,
    peer: Option<&Outcome>,
    is_example: bool,
) -> ExitCode {
    let report = Report { console, plan, ours, peer, is_example };
    console.details(&report.all_measurements());
    console.heading("Report");
    report.timelines().iter().chain(&report.worst_measurements()).for_each(|line| console.line(line));
    conclude(console, plan, ours)
}

struct Report<'a> {
    console: &'a Console,
    plan: &'a Plan,
    ours: &'a Outcome,
    peer: Option<&'a Outcome>,
    is_example: bool,
}

impl Report<'_> {
    fn timelines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (number, service) in self.plan.services.iter().enumerate() {
            lines.extend(self.console.wrapped(
                Paint::Bold,
                "  ",
                &format!("{} ({})", service.name, service.kind),
            ));
            if !self.ours.alive[number] {
                let why = vip_drop_reason(self.plan, service);
                lines.extend(self.console.wrapped(
                    Paint::Bad,
                    "    ",
                    why.as_deref().unwrap_or("the service never responded"),
                ));
                continue;
            }
            let runs = std::iter::once(self.ours).chain(self.peer);
            let runs: Vec<_> =
                runs.map(|run| run.rows.iter().filter(|row| row.service == number).collect()).collect();
            let labels = ["", "    lvs-tools", "    keepalived"].into_iter().take(runs.len() + 1).cycle();
            for (label, line) in labels.zip(timeline::draw(&runs, WIDTH - LABEL_WIDTH)) {
                let failures = |symbol: char| match symbol {
                    '▄' | '█' => self.console.paint(Paint::Bad, symbol),
                    _ => symbol.to_string(),
                };
                lines.push(format!("{label:LABEL_WIDTH$}{}", line.chars().map(failures).collect::<String>()));
            }
        }
        lines.push(self.console.paint(Paint::Dim, format_args!("    {}\n", timeline::LEGEND)));
        lines
    }

    /// Returns one line per fault, for the service that suffered most. Table updates are listed only if they were late.
    fn worst_measurements(&self) -> Vec<String> {
        let mut faults: Vec<Fault> = Vec::new();
        for row in &self.ours.rows {
            let is_table_update = matches!(row.fault, Fault::ServerRemoved | Fault::ServerReturns);
            if !faults.contains(&row.fault) && (!is_table_update || row.verdict() == Verdict::Fail) {
                faults.push(row.fault);
            }
        }
        let mut lines = vec![self.heading()];
        for fault in faults {
            let rows = self.ours.rows.iter().filter(|row| row.fault == fault);
            let Some(worst) = rows.max_by_key(|row| (row.verdict(), row.span.is_none(), row.span)) else {
                continue;
            };
            lines.push(self.measurement(worst));
            if worst.verdict() >= Verdict::Unlimited {
                lines.extend(self.console.wrapped(Paint::Dim, REASON_INDENT, &worst.limit.why));
            }
            if fault == Fault::PersistentClientsFail && self.is_example && self.peer.is_some() {
                lines.extend(self.console.wrapped(Paint::Dim, REASON_INDENT, RETRY_NOTE));
            }
        }
        lines.extend(
            self.ours.survivals.iter().max_by_key(|s| s.lost()).into_iter().flat_map(|s| self.survival(s)),
        );
        lines.extend(self.ours.roll.iter().map(|roll| self.roll(roll)));
        lines
    }

    /// Returns every measurement of every service, each with the reason for its limit.
    fn all_measurements(&self) -> Vec<String> {
        let mut lines = vec!["\nAll measurements".to_owned(), self.heading()];
        for (number, service) in self.plan.services.iter().enumerate() {
            lines.push(self.console.paint(Paint::Bold, format_args!("  {}", service.name)));
            for row in self.ours.rows.iter().filter(|row| row.service == number) {
                let (ok, failed) = row.requests;
                let requests = if failed > 0 {
                    format!("  {failed} of {} requests failed", ok + failed)
                } else {
                    String::new()
                };
                lines.push(self.measurement(row) + &requests);
                lines.extend(self.console.wrapped(Paint::Dim, REASON_INDENT, &row.limit.why));
            }
            lines.extend(
                self.ours.survivals.iter().filter(|s| s.service == number).flat_map(|s| self.survival(s)),
            );
        }
        lines
    }

    fn heading(&self) -> String {
        self.console.paint(Paint::Dim, self.columns("", ["lvs-tools", "keepalived", "limit"], ""))
    }

    fn measurement(&self, row: &Row) -> String {
        let is_same = |theirs: &&Row| (theirs.service, theirs.fault) == (row.service, row.fault);
        let theirs = self.peer.and_then(|peer| peer.rows.iter().find(is_same));
        let limit = row.limit.max_time.map_or_else(|| "-".to_owned(), seconds);
        let verdict = self.paint_verdict(row.verdict());
        self.columns(row.what(), [&format_duration(Some(row)), &format_duration(theirs), &limit], &verdict)
    }

    fn roll(&self, roll: &Roll) -> String {
        let lost = if roll.has_finished {
            format!("{} of {}", roll.lost, roll.requests)
        } else {
            "stopped".to_owned()
        };
        self.columns(
            "every server is restarted: requests lost",
            [&lost, "-", "0"],
            &self.paint_verdict(roll.verdict()),
        )
    }

    fn paint_verdict(&self, verdict: Verdict) -> String {
        match verdict {
            Verdict::Pass => self.console.paint(Paint::Good, "PASS"),
            Verdict::Busy => self.console.paint(Paint::Tool, "busy"),
            Verdict::Fail => self.console.paint(Paint::Bad, "FAIL"),
            Verdict::Unlimited => String::new(),
        }
    }

    fn survival(&self, ours: &Survival) -> Vec<String> {
        let theirs = self.peer.and_then(|peer| peer.survivals.iter().find(|s| s.service == ours.service));
        let counts = [&ours.count(), &theirs.map_or_else(|| "-".to_owned(), Survival::count), "-"];
        let verdict =
            if ours.has_failed(self.plan) { self.console.paint(Paint::Bad, "FAIL") } else { String::new() };
        let mut lines = vec![self.columns("master fails: open connections that survive", counts, &verdict)];
        lines.extend(
            ours.explanation(self.plan)
                .iter()
                .flat_map(|why| self.console.wrapped(Paint::Dim, REASON_INDENT, why)),
        );
        lines
    }

    fn columns(&self, what: &str, [ours, theirs, limit]: [&str; 3], verdict: &str) -> String {
        let theirs = if self.peer.is_some() { format!(" {theirs:>10}") } else { String::new() };
        format!("  {what:<43}{ours:>10}{theirs}{limit:>9} {verdict}").trim_end().to_owned()
    }
}

/// Prints the overall verdict.
fn conclude(console: &Console, plan: &Plan, ours: &Outcome) -> ExitCode {
    console.line("");
    let with_verdict = |verdict| ours.rows.iter().filter(move |row| row.verdict() == verdict);
    let busy_roll = ours.roll.iter().filter(|roll| roll.verdict() == Verdict::Busy).map(|roll| roll.outage);
    let late =
        with_verdict(Verdict::Busy).filter_map(|row| row.span).chain(busy_roll).map(|span| span.late).max();
    if let Some(late) = late {
        let late = seconds(late);
        console
            .line(format_args!("  busy: this machine stalled for up to {late}, so the row is inconclusive"));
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
        && ours.roll.as_ref().is_none_or(|roll| roll.verdict() != Verdict::Fail)
        && !ours.survivals.iter().any(|survival| survival.has_failed(plan));
    console.line(if good {
        console.paint(
            Paint::Good,
            "  PASS: the cluster recovered within the limits that its configuration implies.",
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
