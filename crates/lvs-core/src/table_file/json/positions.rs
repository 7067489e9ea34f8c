//! Source positions of the services and servers in a JSON document.

use serde::Deserialize;
use serde_json::value::RawValue;

/// A line and column, both starting at 1.
type Position = (usize, usize);

/// The position of each service and of its servers, in document order.
pub(crate) struct Positions(Vec<(Position, Vec<Position>)>);

/// The unparsed services of a JSON document. Each is a slice of the input, so its address gives its offset.
#[derive(Deserialize)]
struct Services<'t> {
    #[serde(borrow)]
    services: Vec<&'t RawValue>,
}

#[derive(Deserialize)]
struct Servers<'t> {
    #[serde(borrow, default)]
    servers: Vec<&'t RawValue>,
}

impl Positions {
    /// Finds the positions in `text`. The result is empty if `text` is not a valid document.
    pub(crate) fn of(text: &str) -> Self {
        let starts: Vec<usize> =
            std::iter::once(0).chain(text.match_indices('\n').map(|(at, _)| at + 1)).collect();
        let position = |value: &RawValue| {
            let at = value.get().as_ptr() as usize - text.as_ptr() as usize;
            let line = starts.partition_point(|start| *start <= at);
            (line, text[starts[line - 1]..at].chars().count() + 1)
        };
        let found = serde_json::from_str::<Services<'_>>(text).map_or(Vec::new(), |s| s.services);
        let servers = |value: &&RawValue| {
            let inside = serde_json::from_str::<Servers<'_>>(value.get()).map_or(Vec::new(), |s| s.servers);
            // The inner values are slices of the same text.
            (position(value), inside.into_iter().map(position).collect())
        };
        Self(found.iter().map(servers).collect())
    }

    /// Returns the position of a service or of one of its servers, or 1:1 if the index is unknown.
    pub(crate) fn position(&self, service: usize, server: Option<usize>) -> Position {
        let found = self.0.get(service).and_then(|(position, servers)| match server {
            None => Some(position),
            Some(i) => servers.get(i),
        });
        found.copied().unwrap_or((1, 1))
    }
}
