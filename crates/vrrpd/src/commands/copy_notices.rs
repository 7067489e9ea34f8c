//! Decides when a long release reports its progress on standard error, which also reaches the log of a script.

use std::time::Duration;

use lvs_protocol::vrrpd::CopyProgress;

const FIRST_NOTICE_SECONDS: f64 = 10.0;
const NOTICE_INTERVAL_SECONDS: f64 = 30.0;
const HELP: &str = "help: to move the VIPs sooner, repeat the release with '--copy-timeout 5s'; that resets the idle \
                    connections that the backup has not received through the connection sync";

/// The notices of one release.
pub(super) struct CopyNotices {
    copy_timeout: Option<Duration>,
    /// The duration of the copy at the last notice, in seconds.
    last: Option<f64>,
}

impl CopyNotices {
    pub(super) fn new(copy_timeout: Option<Duration>) -> Self {
        Self { copy_timeout, last: None }
    }

    /// Returns the notice that is due. The first one also explains how to shorten the copy.
    pub(super) fn due(&mut self, copy: CopyProgress) -> Option<String> {
        let due = self.last.map_or(FIRST_NOTICE_SECONDS, |last| last + NOTICE_INTERVAL_SECONDS);
        let is_ending = self.copy_timeout.is_some_and(|timeout| timeout.as_secs_f64() <= copy.seconds);
        if copy.seconds < due || is_ending {
            return None;
        }
        let progress = format!("still copying the connections while this host serves: {copy}");
        if self.last.replace(copy.seconds).is_some() {
            return Some(progress);
        }
        Some(format!("{progress}\n{HELP}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the second of each notice, and whether it names the option.
    fn notices(copy_timeout: Option<u64>) -> Vec<(u64, bool)> {
        let (mut notices, mut printed) =
            (CopyNotices::new(copy_timeout.map(Duration::from_secs)), Vec::new());
        for second in 0..80 {
            if let Some(text) = notices.due(CopyProgress::new(1, Duration::from_secs(second))) {
                printed.push((second, text.contains("--copy-timeout")));
            }
        }
        printed
    }

    #[test]
    fn notices_begin_after_ten_seconds_and_end_with_the_timeout() {
        assert_eq!(notices(None), [(10, true), (40, false), (70, false)]);
        assert_eq!(notices(Some(60)), [(10, true), (40, false)]);
        assert_eq!(notices(Some(10)), []);
    }
}
