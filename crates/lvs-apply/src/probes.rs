//! Runs the tests that send packets, by means of rs-prep, and reads the firewall.

use std::collections::BTreeSet;
use std::time::Duration;

use lvs_core::runtime::firewall::{Ruleset, rulesets};
use lvs_core::sys::clock;
use lvs_protocol::paths::{Observation, Path, PathQuery, PathReport};

use crate::commands::{self, CommandError};
use crate::director::Director;
use crate::new_paths::{self, Marks};
use crate::verdicts::coverage::Coverage;
use crate::verdicts::paths::{self, Observations, ProbedServers};
use crate::verdicts::{Verdict, firewall, marks, vip_unused};

/// No probe of a VIP starts later than this after the first. One takes up to 4 s, so the tests end within 10 s.
const PROBE_PERIOD: Duration = Duration::from_secs(5);

pub(crate) fn test_new_vips(director: &Director, coverage: &Coverage) -> Vec<Verdict> {
    let mut vips = director.new_vips();
    vips.retain(|vip| coverage.new_vips.contains(&vip.address));
    let lines: Vec<_> = vips.iter().map(|vip| vip_unused::probe_arguments(vip)).collect();
    let answers = commands::read_all("rs-prep", &lines, clock::now() + PROBE_PERIOD);
    vip_unused::evaluate(director, &Vec::from_iter(vips.into_iter().zip(answers)))
}

pub(crate) fn test_firewall(director: &Director, new_rules: Option<&std::path::Path>) -> Vec<Verdict> {
    let ports = firewall::new_ports(director);
    if ports.is_empty() {
        return Vec::new();
    }

    firewall::evaluate(&ports, rulesets().map(|listed| Ruleset::parse(&listed)).as_ref(), new_rules)
}

/// Probes the new paths, and then the controls of those that have failed. Each round takes up to 4 s.
pub(crate) fn test_paths(director: &Director, coverage: &Coverage) -> (Vec<Verdict>, ProbedServers) {
    if !coverage.probes_paths {
        return Default::default();
    }
    // The verdicts say "not tested" for a mark or a control that has no result.
    let rules = read_marks(director).unwrap_or_default();
    let (new, today) = new_paths::find(director, &rules);
    let mut observed = match probe(director, new.iter().map(|new| new.path).collect()) {
        Ok(observed) => observed,
        Err(why) => new.iter().map(|new| (new.path, Observation::NotTested(why.to_string()))).collect(),
    };
    let controls = Vec::from_iter(paths::controls(&observed, &today));
    observed.extend(probe(director, controls).unwrap_or_default());
    let mut verdicts = marks::evaluate(director, &coverage.services, &rules);
    let (of_paths, probed) = paths::evaluate(director, &new, &today, &observed);
    verdicts.extend(of_paths);
    (verdicts, probed)
}

fn read_marks(director: &Director) -> Result<Marks, CommandError> {
    let services = director.services.running.iter().chain(&director.services.planned);
    let query = PathQuery {
        marks: services.flat_map(|service| service.marks.clone()).collect(),
        ..PathQuery::default()
    };
    let report = ask(&query)?;
    Ok(query.marks.into_iter().zip(report.marks).collect())
}

fn probe(director: &Director, paths: Vec<Path>) -> Result<Observations, CommandError> {
    let masters: BTreeSet<_> = director.vips.running.iter().filter_map(|vip| vip.master).collect();
    let query = PathQuery {
        paths,
        marks: Vec::new(),
        masters: Vec::from_iter(masters),
        own_vips: director.planned_own_vips(),
    };
    let report = ask(&query)?;
    Ok(query.paths.into_iter().zip(report.paths).collect())
}

fn ask(query: &PathQuery) -> Result<PathReport, CommandError> {
    if query.paths.is_empty() && query.marks.is_empty() {
        return Ok(PathReport::default());
    }
    commands::exchange("rs-prep", &["probe-paths"], query)
}
