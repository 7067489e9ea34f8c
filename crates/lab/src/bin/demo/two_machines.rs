//! `./scripts/demo --two`: runs every fault on two machines that are both director and real server.

use lab::fixtures::example_cluster::Side;
use lab::fixtures::two_machine_faults::FAULTS;
use lab::fixtures::two_machines::{TwoMachines, config};

use crate::console::{Console, Paint, Verbosity};

const INDENT: &str = "               ";

/// Runs the scenario and returns true if the client impact stayed within what doc/figures.md states.
pub(crate) fn run(console: &Console) -> bool {
    console.heading("A cluster of two machines");
    let mut machines = TwoMachines::new(&config(), [Side::Ours, Side::Ours]);
    machines.start();
    console.line("  a (the master) and b are both director and real server, as in doc/two-machines.md.");
    for director in &machines.machines {
        console.command(Verbosity::Steps, &director.host, "ipvsctl -Ln");
    }
    console.heading("Report: 60 open connections and 50 new connections per second");
    let mut good = true;
    for fault in &FAULTS {
        let impact = fault.run(&mut machines);
        let (paint, word) = if impact.is_ok() { (Paint::Good, "PASS") } else { (Paint::Bad, "FAIL") };
        let text = impact.as_ref().map_or_else(ToString::to_string, ToString::to_string);
        good &= impact.is_ok();
        console.status(paint, &format!("{word}  {}", fault.name));
        console.paragraph(Paint::Dim, INDENT, &format!("acceptable loss: {}", fault.cost));
        // Each connection that failed has a line of its own.
        let lines = if impact.is_ok() { 1 } else { usize::MAX };
        text.lines().take(lines).for_each(|line| console.paragraph(Paint::Plain, INDENT, line));
    }
    good
}
