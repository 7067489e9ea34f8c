//! The form of [`CheckOptions`] in the state file.
//!
//! The values that name their service have keys of their own. Earlier releases ignore those keys, whereas they would fail
//! on such a value under a key that they know.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::check_options::{CheckOptions, retries, status_list};
use super::options::{Via, seconds};
use super::per_service::{PerService, Scoped, positive_duration};
use super::service_check::split_off_service;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct StoredChecks {
    targets: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    service_targets: Vec<String>,
    host: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    statuses: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    service_statuses: Vec<String>,
    interval: Option<Duration>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    service_intervals: Vec<String>,
    timeout: Option<Duration>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    service_timeouts: Vec<String>,
    retries: Option<u32>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    service_retries: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    via: Option<Via>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    quiescent: bool,
}

impl From<CheckOptions> for StoredChecks {
    fn from(options: CheckOptions) -> Self {
        let (targets, service_targets) =
            options.targets.into_iter().partition(|text| split_off_service(text).is_none());
        Self {
            targets,
            service_targets,
            host: options.host,
            statuses: PerService::new(&options.statuses).general,
            service_statuses: with_prefix(options.statuses),
            interval: PerService::new(&options.interval).general,
            service_intervals: with_prefix(options.interval),
            timeout: PerService::new(&options.timeout).general,
            service_timeouts: with_prefix(options.timeout),
            retries: PerService::new(&options.retries).general,
            service_retries: with_prefix(options.retries),
            via: options.via,
            quiescent: options.quiescent,
        }
    }
}

impl From<StoredChecks> for CheckOptions {
    fn from(stored: StoredChecks) -> Self {
        let [interval, timeout] = [stored.interval, stored.timeout].map(|time| time.as_ref().map(seconds));
        Self {
            targets: [stored.targets, stored.service_targets].concat(),
            host: stored.host,
            statuses: parse_all(stored.statuses, stored.service_statuses, status_list),
            interval: parse_all(interval, stored.service_intervals, positive_duration),
            timeout: parse_all(timeout, stored.service_timeouts, positive_duration),
            retries: parse_all(
                stored.retries.map(|count| count.to_string()),
                stored.service_retries,
                retries,
            ),
            via: stored.via,
            quiescent: stored.quiescent,
        }
    }
}

fn with_prefix<T>(values: Vec<Scoped<T>>) -> Vec<String> {
    values.into_iter().filter(|value| value.service.is_some()).map(|value| value.text).collect()
}

/// Skips a value that only a later release understands, so that the rest of the state file still opens.
fn parse_all<T>(
    general: Option<String>,
    with_prefix: Vec<String>,
    parse: fn(&str) -> anyhow::Result<Scoped<T>>,
) -> Vec<Scoped<T>> {
    general.into_iter().chain(with_prefix).filter_map(|text| parse(&text).ok()).collect()
}
