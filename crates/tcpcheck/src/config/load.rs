//! Loads a keepalived.conf or a table file.

use anyhow::{anyhow, ensure};
use lvs_core::conf::model::LeftOut;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Config, Diag, Parsed, Place, Severity};
use lvs_core::desired;
use lvs_core::runtime::cli::BraceTolerance;
use lvs_core::runtime::config;
use lvs_protocol::config_source::no_director_hint;
use lvs_protocol::kubernetes;

use crate::checks::http;
use crate::config::options::Options;
use crate::config::{build_checks, via_vip};

/// Loads a file and returns it with its findings.
///
/// At startup, blocks and rules with errors are skipped as long as one valid virtual server remains. On reload, any error rejects
/// the whole configuration.
pub(crate) fn load(path: &str, at_start: bool, braces: &BraceTolerance) -> anyhow::Result<Parsed> {
    let read = config::load(braces.compatibility(), path, Tool::Tcpcheck, Some(http::validate_regex));
    let mut parsed = read.map_err(|why| match no_director_hint(path) {
        Some(hint) if at_start => anyhow!("{path}: {why}\nhelp: {hint}"),
        _ => anyhow!("{path}: {why}"),
    })?;
    braces.apply(&parsed.config, &mut parsed.findings);
    let nothing = parsed.config.virtual_servers.is_empty();
    let stops = |d: &&Diag| d.stops(Tool::Tcpcheck, at_start && !nothing);
    let errors: Vec<_> = parsed.findings.iter().filter(stops).map(ToString::to_string).collect();
    if !errors.is_empty() {
        ensure!(parsed.is_table && at_start && !nothing, errors.join("\n"));
        reserve_services_for_bad_rules(&mut parsed);
    }
    Ok(parsed)
}

/// Keeps a start from removing any service if a table file has errors, because a bad rule may have been meant for it.
pub(crate) fn reserve_services_for_bad_rules(parsed: &mut Parsed) {
    let errors = parsed.findings.iter().filter(|finding| finding.severity == Severity::Error).count();
    if errors > 0 {
        parsed.config.left_out.push(LeftOut {
            block: "virtual_server",
            name: "rules that are invalid".to_owned(),
            place: Place::NONE,
            errors,
            service: None,
            members: Vec::new(),
        });
    }
}

/// Returns a warning if a saved table includes the services of a Kubernetes node.
pub(crate) fn kubernetes_warning(parsed: &Parsed) -> Option<String> {
    if parsed.is_table { kubernetes::warning(&desired::keys(&parsed.config).concat()) } else { None }
}

/// Disables `init_file`, so that a read-only run does not create or overwrite the files that the real daemon tracks.
pub(crate) fn disable_init_files(config: &mut Config) {
    config.track_files.iter_mut().for_each(|file| file.init = None);
}

/// Returns warnings about checks that cannot run at all, or not in the way that the flags request.
pub(crate) fn notices(config: &Config, options: &Options) -> Vec<String> {
    let mut lines = build_checks::unsupported(config);
    lines.extend(build_checks::tls_warning(config));
    lines.extend(via_vip::fallback_warnings(config, options));
    lines
}
