//! Loads keepalived.conf, and decides which of its errors stop rs-prep.

use std::path::Path;

use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Config, Diag, Severity};
use lvs_core::runtime::cli::BraceTolerance;
use lvs_core::runtime::config;
use lvs_core::sys::process::deployment::Deployment;

use crate::error::UsageError;

/// Loads a keepalived.conf. Errors are fatal only in blocks that affect real servers. Non-fatal warnings about those
/// blocks are passed to `report`.
///
/// # Errors
/// [`UsageError`]: the file cannot be read or has errors.
pub(crate) fn read(path: &Path, report: impl FnMut(&Diag)) -> anyhow::Result<Config> {
    let name = path.display().to_string();
    // Skip the host checks: the interfaces and secrets that the file refers to exist on the directors, not here.
    let compatibility = Deployment::detect().compatibility();
    let parsed = config::load(compatibility, &name, Tool::Tcpcheck, None);
    let (config, mut findings): (Config, Vec<Diag>) =
        parsed.map_err(|reason| UsageError(format!("{name}: {reason}")))?.into();
    BraceTolerance::from(compatibility).apply(&config, &mut findings);
    let (errors, other): (Vec<_>, Vec<_>) = findings
        .iter()
        .filter(|finding| finding.concerns(Tool::RsPrep))
        .partition(|finding| finding.stops(Tool::RsPrep, false));
    other.into_iter().filter(|finding| finding.severity > Severity::Note).for_each(report);
    if errors.is_empty() {
        return Ok(config);
    }
    let errors = errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n");
    Err(UsageError(format!("{name} has errors, nothing was touched\n{errors}")).into())
}
