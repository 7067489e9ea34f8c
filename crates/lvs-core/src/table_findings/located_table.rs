//! A table with the source locations of its services and servers.

use std::collections::{BTreeMap, BTreeSet};

use super::{Excerpts, Texts};
use crate::addr::Endpoint;
use crate::conf::findings::report::contents;
use crate::conf::{Config, Diag, Excerpt, Place};
use crate::desired;
use crate::ipvs::plan::Timeouts;
use crate::ipvs::table::{ServiceKey, Table};

/// Identifies a service, or one of its real servers.
pub(crate) type Item = (ServiceKey, Option<Endpoint>);

/// A table with its source locations and the related keepalived.conf settings.
#[derive(Debug, Default)]
pub struct Located {
    /// The table that the file defines.
    pub table: Table,
    /// The source location of each service and server, sorted by `Self::ordered`. For duplicates, the first is used.
    pub places: Vec<(Item, Place)>,
    /// The source text for excerpts.
    pub excerpts: Excerpts,
    /// Servers that stay in the table with weight 0 when they fail.
    pub inhibited: BTreeMap<ServiceKey, Vec<Endpoint>>,
    /// Services with health checks, which change the weights of servers.
    pub watched: BTreeSet<ServiceKey>,
    /// The connection timeouts that the file sets. A value of 0 leaves that timeout unchanged.
    pub timeouts: Option<Timeouts>,
    /// A summary of the file's contents, such as `1 virtual server with 2 real servers`.
    pub contents: String,
    /// The findings from parsing the file.
    pub findings: Vec<Diag>,
}

impl Located {
    /// Builds the table of a keepalived.conf, with every real server treated as up.
    pub fn of_config(config: &Config, findings: Vec<Diag>, texts: Texts) -> Self {
        let excerpts = Excerpts::new(&config.files, texts);
        let table = desired::with_all_alive(config);
        let mut located = Self { table, findings, contents: contents(config), excerpts, ..Self::default() };
        located.timeouts = config.global.timeouts.as_ref().map(|t| t.value);
        for (vs, keys) in config.virtual_servers.iter().zip(desired::keys(config)) {
            for key in keys {
                located.places.push(((key, None), vs.target.place));
                for server in &vs.real_servers {
                    let endpoint = desired::entry_endpoint(server.endpoint, *server.forward, &key);
                    located.places.push(((key, Some(endpoint)), server.endpoint.place));
                    if *server.inhibit_on_failure {
                        located.inhibited.entry(key).or_default().push(endpoint);
                    }
                }
                if vs.real_servers.iter().any(|s| !s.checks.is_empty()) {
                    located.watched.insert(key);
                }
            }
        }
        located.ordered()
    }

    /// Sorts `places` for lookup. The sort is stable, so the first of two duplicates stays first.
    #[must_use]
    pub(crate) fn ordered(mut self) -> Self {
        self.places.sort_by_key(|(item, _)| *item);
        self
    }

    /// Returns the source line that defines a service or server.
    pub(crate) fn excerpt(&self, item: Item) -> Option<Excerpt> {
        let first = self.places.partition_point(|(other, _)| *other < item);
        let (_, place) = self.places.get(first).filter(|(other, _)| *other == item)?;
        self.excerpts.excerpt(*place)
    }
}
