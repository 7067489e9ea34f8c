//! Separates the services that are saved from those of other programs.

use std::collections::BTreeMap;

use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::text::pluralize;
use lvs_protocol::kubernetes::Proxy;

/// The table to save, and the kernel's services that it omits.
#[derive(Default)]
pub(super) struct Selection {
    pub table: Table,
    /// Each omitted service, with its owner.
    omitted: BTreeMap<ServiceKey, &'static str>,
}

impl Selection {
    /// Selects the running table.
    pub(super) fn of_running(table: Table, in_kernel: &Table) -> Self {
        let mut omitted = BTreeMap::new();
        for key in in_kernel.services.keys() {
            if !table.services.contains_key(key) {
                omitted.insert(*key, "another program, such as ipvsadm");
            }
        }
        Self { table, omitted }
    }

    /// Selects the kernel's table, in which only the services of Kubernetes can be recognized as foreign.
    pub(super) fn of_kernel(in_kernel: Table, proxies: &[Proxy]) -> Self {
        let mut selection = Self::default();
        for (key, entry) in in_kernel.services {
            if let Some(proxy) = proxies.iter().find(|proxy| proxy.manages(&key, &entry)) {
                selection.omitted.insert(key, proxy.program);
            } else {
                selection.table.services.insert(key, entry);
            }
        }
        selection
    }

    /// Counts the selected services and servers.
    pub(super) fn summary(&self) -> String {
        let services = &self.table.services;
        let servers: usize = services.values().map(|entry| entry.servers.len()).sum();
        format!("{} with {}", pluralize(services.len(), "service"), pluralize(servers, "real server"))
    }

    /// Names the omitted services, and says how to add one to the file at `path`.
    pub(super) fn note_on_omitted(&self, path: &str) -> Option<String> {
        if self.omitted.is_empty() {
            return None;
        }
        let mut lines = vec![format!("omitted {}:", pluralize(self.omitted.len(), "service"))];
        for (key, owner) in &self.omitted {
            lines.push(format!("  {key} of {owner}"));
        }
        lines.push(format!(
            "to include one, append its lines from 'ipvsctl -Sn' to {path}, and run 'lvs-apply'"
        ));
        Some(lines.join("\n"))
    }
}
