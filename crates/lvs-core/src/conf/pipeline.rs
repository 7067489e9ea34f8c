//! Runs all parsing stages.

use super::{Config, Diag, Env, Loader, findings, syntax};
use crate::compatibility::Compatibility;
use crate::conf::parse::top_level;
use crate::conf::schema::{Block, TOP, Tool};
use crate::conf::validate::{drop_invalid_blocks, pass_order};

/// A loaded keepalived.conf or table file, with its findings.
#[derive(Clone, Debug)]
pub struct Parsed {
    /// The configuration.
    pub config: Config,
    /// The errors, warnings and notes.
    pub findings: Vec<Diag>,
    /// The name for which the configuration was parsed.
    pub compatibility: Compatibility,
    /// True if the file holds rule lines or JSON, so that its health checks are defaults.
    pub is_table: bool,
}

impl From<Parsed> for (Config, Vec<Diag>) {
    fn from(parsed: Parsed) -> Self {
        (parsed.config, parsed.findings)
    }
}

/// Parses the configuration `text`. Findings refer to it as `name`, `loader` supplies included files, and `env`
/// describes the host.
///
/// Parsing never fails: valid blocks are returned in the configuration, and problems as findings. A block that contains
/// an error is left out entirely; see [`super::model::LeftOut`].
pub fn parse(name: &str, text: &[u8], loader: &mut dyn Loader, env: &Env) -> (Config, Vec<Diag>) {
    let mut findings = findings::Findings::default();
    let (sources, mut tree) = syntax::read(name, text, loader, env, &mut findings);
    tree.recover_from_missing_braces(&sources, &TOP, inner_block);
    let (mut config, auth_hmac) = top_level::config(&sources, &tree, env, &mut findings);
    env.host.iter().for_each(|host| auth_hmac.warn_exposed(&config.files, host, &mut findings));
    pass_order::advise(&config, env, &mut findings);
    let fallback_tool = if config.instances.is_empty() { Tool::Tcpcheck } else { Tool::Vrrpd };
    drop_invalid_blocks::leave_out(&mut config, &mut findings);
    (config, findings.finish(&sources, fallback_tool))
}

/// Returns the block that `key` opens within `outer`, or `None` if the keyword does not belong there.
fn inner_block(outer: &'static Block, key: &str) -> Option<&'static Block> {
    /// A block whose contents are not read, so that its nesting stays as written.
    static SKIPPED: Block = Block { name: "", keywords: &[] };
    match outer.find(key) {
        Some(keyword) => Some(keyword.block.unwrap_or(&SKIPPED)),
        None => [TOP.name, SKIPPED.name].contains(&outer.name).then_some(&SKIPPED),
    }
}
