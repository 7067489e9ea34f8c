//! `./scripts/demo --many`: three active directors fail and recover while client connections stay open.

use std::time::Duration;

use lab::fixtures::scale_out::{Guide, OPEN_CONNECTIONS, Routing, ScaleOutCluster, VIP};
use lab::tools::failover_clients::ClientImpact;

use crate::console::{Console, Paint, Verbosity};

/// The maximum time from a VIP withdrawal until the router stops using that director.
const MAX_WITHDRAWAL_TIME: Duration = Duration::from_millis(200);

/// An event and its impact on clients.
struct Event {
    what: &'static str,
    impact: ClientImpact,
}

/// Runs the scenario and returns true if it passed.
pub(crate) fn run(mut console: Console) -> bool {
    console.heading("Three directors for one VIP");
    console.paragraph(Paint::Plain, "  ", "A client, a router, the directors d1 to d3 and the real servers s1 to s4, as in doc/scale-out.md. \
         tcpcheck manages the IPVS table and the VIP, BIRD announces the VIP, and the router distributes the flows.");
    let mut cluster =
        ScaleOutCluster::new(&[Routing::Bird; 3], Guide { bfd_interval_ms: 300, has_sync: true });
    console.command(Verbosity::Steps, &cluster.router, &format!("ip route show {VIP}"));
    console.command(Verbosity::Steps, &cluster.directors[0].host, "ipvsctl -Ln");
    for director in &cluster.directors {
        console.command(Verbosity::Steps, &director.host, "ipvsctl hash-check");
    }
    log_daemons(&mut console, &cluster);
    let agree = cluster.hashes_agree();
    let mut took = Duration::MAX;
    let mut during = |what, fault: bool, act: &mut dyn FnMut(&mut ScaleOutCluster)| {
        let event =
            Event { what, impact: cluster.measure_impact(|c| during(&mut console, c, what, fault, act)) };
        console.detail(if event.is_good() { Paint::Good } else { Paint::Bad }, &event.summary());
        event
    };
    let events = [
        during("a director loses power", true, &mut |c| c.power_off(0)),
        during("it boots with an empty table", false, &mut |c| c.boot(0)),
        during("a director loses its real servers", true, &mut |c| took = c.isolate_from_servers(1)),
        during("it reaches them again", false, &mut |c| c.connect(1)),
        during("a director is shut down", true, &mut |c| c.stop(2)),
        during("it is started again", false, &mut |c| c.start(2)),
    ];

    console.heading("Report");
    let mut good = true;
    let mut line = |text: String, passes: bool| {
        let verdict =
            if passes { console.paint(Paint::Good, "PASS") } else { console.paint(Paint::Bad, "FAIL") };
        console.line(format_args!("  {text:<93} {verdict}"));
        good &= passes;
    };
    line("all directors route a client to the same real server".to_owned(), agree);
    events.iter().for_each(|event| line(format!("{:<34} {}", event.what, event.summary()), event.is_good()));
    line(
        format!("the route changes {took:.2?} after the VIP is withdrawn (at most {MAX_WITHDRAWAL_TIME:?})"),
        took <= MAX_WITHDRAWAL_TIME,
    );
    console.line("");
    console.line(if good {
        console.paint(Paint::Good, "  PASS: directors failed and recovered, and no connection broke.")
    } else {
        console.paint(Paint::Bad, "  FAIL: see the lines above.")
    });
    good
}

/// Logs an event, causes it, and logs the resulting route.
fn during(
    console: &mut Console,
    cluster: &mut ScaleOutCluster,
    what: &str,
    fault: bool,
    act: &mut dyn FnMut(&mut ScaleOutCluster),
) {
    let (paint, word) = if fault { (Paint::Bad, "FAULT  ") } else { (Paint::Good, "REPAIR ") };
    console.step(what);
    console.detail(paint, &format!("{word}  {what}"));
    act(cluster);
    log_daemons(console, cluster);
    console.command(Verbosity::Steps, &cluster.router, &format!("ip route show {VIP}"));
}

/// Logs the new output of each director's tcpcheck.
fn log_daemons(console: &mut Console, cluster: &ScaleOutCluster) {
    for director in &cluster.directors {
        console.daemon_log(director.host.name(), "tcpcheck", &director.watch);
    }
}

impl Event {
    fn is_good(&self) -> bool {
        self.impact.broken.is_empty() && self.impact.new.ok() > 0
    }

    fn summary(&self) -> String {
        let ClientImpact { broken, new, .. } = &self.impact;
        let (broken, ok, failed) = (broken.len(), new.ok(), new.failed());
        format!("{broken} of {OPEN_CONNECTIONS} connections broke; new: {ok} ok, {failed} failed")
    }
}
