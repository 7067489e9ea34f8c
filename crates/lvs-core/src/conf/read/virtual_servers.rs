//! Virtual servers are read while the text is still being cut. They are nearly all of a large file, and its words would take three
//! times its size in memory.

use super::{Context, blocks, judged_block};
use crate::conf::findings::Findings;
use crate::conf::syntax::Stmt;
use crate::conf::{Config, schema};

/// The virtual servers of a text, as far as it has been cut.
#[derive(Default)]
pub(in crate::conf) struct VirtualServers {
    /// They and nothing else.
    config: Config,
    /// Kept apart: thousands of them must leave room for those of other blocks.
    findings: Findings,
    folds: bool,
}

impl VirtualServers {
    /// Folds each one before the next is read.
    pub(in crate::conf) fn folding() -> Self {
        Self { folds: true, ..Self::default() }
    }

    /// Reads a statement that stands outside all blocks, if it is a virtual server.
    pub(in crate::conf) fn take(&mut self, stmt: Stmt<'_>) -> bool {
        if stmt.key() != blocks::SERVER {
            return false;
        }
        let (mut cx, before) = (Context::new(&mut self.findings), self.config.virtual_servers.len());
        if let Some(known) = cx.recognise(stmt, &schema::TOP) {
            self.config.outline.known += 1;
            judged_block(&mut cx, &mut self.config, known);
        }
        if let Some(new) = self.config.virtual_servers.get_mut(before).filter(|_| self.folds) {
            new.fold();
        }
        true
    }

    /// How many there were, sound or not.
    pub(super) fn count(&self) -> usize {
        self.config.outline.known
    }

    /// Adds them to the rest of their configuration, with the one default that they have from `global_defs`.
    pub(super) fn join(mut self, config: &mut Config, findings: &mut Findings) {
        config.virtual_servers = self.config.virtual_servers;
        config.left_out.append(&mut self.config.left_out);
        findings.append(self.findings);
        if *config.global.log_all_failures {
            let servers = config.virtual_servers.iter_mut().flat_map(|vs| &mut vs.real_servers);
            let switches =
                servers.flat_map(|server| &mut server.checks).map(|check| &mut check.log_all_failures);
            switches.filter(|switch| !switch.is_written()).for_each(|switch| switch.value = true);
        }
    }
}
