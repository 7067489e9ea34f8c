//! A writer for the Prometheus text exposition format.

use std::fmt::{self, Display, Write};

use crate::text::printable;

/// The type of a metric family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A value that only increases.
    Counter,
    /// A value that can increase and decrease.
    Gauge,
    /// Observations counted in buckets.
    Histogram,
}

impl Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Counter => "counter",
            Self::Gauge => "gauge",
            Self::Histogram => "histogram",
        })
    }
}

/// The ordered labels of a sample. An empty set displays as an empty string.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Labels(String);

impl Labels {
    /// Returns a copy of the labels with one label appended.
    #[must_use]
    pub fn with(&self, name: &str, value: impl Display) -> Self {
        let mut all = self.0.clone();
        if !all.is_empty() {
            all.push(',');
        }
        // Writing to a string cannot fail.
        let _ = write!(all, "{name}=\"");
        let _ = write!(Escape(&mut all), "{value}");
        all.push('"');
        Self(all)
    }
}

impl Display for Labels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() { Ok(()) } else { write!(f, "{{{}}}", self.0) }
    }
}

/// A writer that escapes text for use as a label value.
struct Escape<'a>(&'a mut String);

impl Write for Escape<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        // The format has no escapes for terminal control characters, so they are made printable first.
        for c in printable(text).chars() {
            match c {
                '\\' => self.0.push_str("\\\\"),
                '"' => self.0.push_str("\\\""),
                '\n' => self.0.push_str("\\n"),
                c => self.0.push(c),
            }
        }
        Ok(())
    }
}

/// The definition of a metric family whose samples are taken from values of type `T`.
pub(crate) struct Family<T> {
    /// The full metric name.
    pub name: &'static str,
    /// The metric type.
    pub kind: Kind,
    /// The description for the HELP line.
    pub help: &'static str,
    /// Adds the samples for one `T`, or none if the metric does not apply to it.
    pub samples: fn(&T, &mut Samples<'_>),
}

impl<T> Family<T> {
    /// Defines a counter family.
    pub(crate) const fn counter(
        name: &'static str,
        help: &'static str,
        samples: fn(&T, &mut Samples<'_>),
    ) -> Self {
        Self { name, kind: Kind::Counter, help, samples }
    }

    /// Defines a gauge family.
    pub(crate) const fn gauge(
        name: &'static str,
        help: &'static str,
        samples: fn(&T, &mut Samples<'_>),
    ) -> Self {
        Self { name, kind: Kind::Gauge, help, samples }
    }
}

/// Collects the samples that one object contributes to a [`Family`].
pub(crate) struct Samples<'a> {
    metrics: &'a mut Metrics,
    name: &'static str,
    labels: &'a Labels,
}

impl Samples<'_> {
    /// Adds a sample with the labels that identify the object being measured.
    pub(crate) fn add(&mut self, value: impl Display) {
        self.metrics.sample(self.name, self.labels, value);
    }

    /// Adds a sample with the labels that identify the object being measured, followed by `more`.
    pub(crate) fn add_with(&mut self, more: &[(&str, &dyn Display)], value: impl Display) {
        let labels = more.iter().fold(self.labels.clone(), |all, (name, value)| all.with(name, value));
        self.metrics.sample(self.name, &labels, value);
    }
}

/// A metrics page under construction, written one family at a time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metrics(String);

impl Metrics {
    /// Writes the HELP and TYPE lines of a family. Its samples must follow.
    pub fn family(&mut self, name: &str, kind: Kind, help: &str) {
        // Writing to a string cannot fail, here and below.
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} {kind}");
    }

    /// Writes a sample.
    pub fn sample(&mut self, name: &str, labels: &Labels, value: impl Display) {
        let _ = writeln!(self.0, "{name}{labels} {value}");
    }

    /// Writes a family of one sample without labels.
    pub fn single(&mut self, name: &str, kind: Kind, help: &str, value: impl Display) {
        self.family(name, kind, help);
        self.sample(name, &Labels::default(), value);
    }

    /// Writes each family with the samples of all labelled objects in `things`.
    pub(crate) fn families<T>(&mut self, families: &[Family<T>], things: &[(Labels, &T)]) {
        for Family { name, kind, help, samples } in families {
            self.family(name, *kind, help);
            for (labels, thing) in things {
                samples(thing, &mut Samples { metrics: self, name, labels });
            }
        }
    }

    /// Returns the finished page, in which every line ends with a newline.
    pub fn text(self) -> String {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn families_with_their_samples() {
        let mut metrics = Metrics::default();
        metrics.single("a_total", Kind::Counter, "All.", 7);
        metrics.family("b", Kind::Gauge, "Some.");
        let labels = Labels::default().with("service", "group web");
        metrics.sample("b", &labels, 0.5);
        metrics.sample("b", &labels.with("server", "10.0.0.1:80"), true);
        assert_eq!(
            metrics.text(),
            "# HELP a_total All.\n# TYPE a_total counter\na_total 7\n# HELP b Some.\n# TYPE b gauge\n\
             b{service=\"group web\"} 0.5\nb{service=\"group web\",server=\"10.0.0.1:80\"} true\n"
        );
    }

    #[test]
    fn family_has_samples_of_each_object() {
        let families = [
            Family::counter("bytes_total", "All.", |n: &u64, out| out.add(n)),
            Family::gauge("odd", "Only of odd ones.", |n: &u64, out| {
                if n % 2 == 1 {
                    out.add_with(&[("half", &(n / 2)), ("of", &"x")], 1);
                }
            }),
        ];
        let mut metrics = Metrics::default();
        let label = |name: &str| Labels::default().with("name", name);
        metrics.families(&families, &[(label("a"), &4), (label("b"), &7)]);
        assert_eq!(
            metrics.text(),
            "# HELP bytes_total All.\n# TYPE bytes_total counter\nbytes_total{name=\"a\"} 4\nbytes_total{name=\"b\"} 7\n\
             # HELP odd Only of odd ones.\n# TYPE odd gauge\nodd{name=\"b\",half=\"3\",of=\"x\"} 1\n"
        );
    }

    #[test]
    fn label_values_are_escaped() {
        let labels = Labels::default().with("service", "group a\"b\\c\nd\u{1b}");
        assert_eq!(labels.to_string(), r#"{service="group a\"b\\c\nd\\u001b"}"#);
    }
}
