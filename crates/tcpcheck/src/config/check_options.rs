//! The options for the checks of a table file, which cannot configure checks itself.

use std::time::Duration;

use anyhow::ensure;
use lvs_core::conf::Parsed;
use lvs_core::time::parse_duration;

/// The options that replace the default timing of a table file's checks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::Args)]
pub(crate) struct CheckOptions {
    /// With rule lines or JSON: the time between two checks of a server [default: 6s]
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    interval: Option<Duration>,
    /// With rule lines or JSON: the timeout of each attempt [default: 3s]
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    timeout: Option<Duration>,
    /// With rule lines or JSON: the retries, a second apart, before a server is down [default: 2]
    #[arg(long, value_name = "N")]
    retries: Option<u32>,
}

fn positive_duration(text: &str) -> anyhow::Result<Duration> {
    let duration = parse_duration(text).map_err(anyhow::Error::msg)?;
    ensure!(!duration.is_zero(), "it must be more than 0");
    Ok(duration)
}

impl CheckOptions {
    /// Applies the options to every check. Fails if there are any and the file is a keepalived.conf.
    pub(crate) fn apply(self, parsed: &mut Parsed) -> anyhow::Result<()> {
        if self == Self::default() {
            return Ok(());
        }
        ensure!(
            parsed.is_table,
            "--interval, --timeout and --retries need a file with rule lines or JSON; in a keepalived.conf, set \
             delay_loop, connect_timeout and retry"
        );
        for service in &mut parsed.config.virtual_servers {
            service.delay_loop.value = self.interval.unwrap_or(*service.delay_loop);
            for check in service.real_servers.iter_mut().flat_map(|server| &mut server.checks) {
                (check.interval, check.warmup) = (service.delay_loop, service.delay_loop);
                check.probe.timeout.value = self.timeout.unwrap_or(*check.probe.timeout);
                check.retry.value = self.retries.unwrap_or(*check.retry);
            }
        }
        Ok(())
    }
}
