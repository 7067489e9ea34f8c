//! How long a load waits for its host names.
//!
//! A process that cannot wait shortens the time for the names that have an address to keep, and passes that on to its children.

use std::env;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The time for all lookups of a load. The C library asks the second name server only after 5 seconds.
pub(super) const TIMEOUT: Duration = Duration::from_secs(6);
const VARIABLE: &str = "LVS_LOADED_NAMES_MS";

static LIMIT_MS: LazyLock<AtomicU64> = LazyLock::new(|| {
    AtomicU64::new(env::var(VARIABLE).ok().and_then(|text| text.parse().ok()).unwrap_or(u64::MAX))
});

/// Makes this process wait at most this long for a name that has an address in the running table.
pub fn limit_wait(limit: Duration) {
    LIMIT_MS.fetch_min(limit.as_millis().try_into().unwrap_or(u64::MAX), Ordering::Relaxed);
}

/// Returns the environment variable that gives a child process the same limit.
pub fn wait_variable() -> (&'static str, String) {
    (VARIABLE, timeout_if_loaded().as_millis().to_string())
}

pub(super) fn timeout_if_loaded() -> Duration {
    TIMEOUT.min(Duration::from_millis(LIMIT_MS.load(Ordering::Relaxed)))
}
