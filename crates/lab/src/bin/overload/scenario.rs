//! The rows of the benchmark.

use clap::ValueEnum;
use lab::SECONDS;
use lab::fixtures::busy_site::{BusySite, Checker, Settings, Summary};
use lab::fixtures::readme_setup::Variant;
use lab::tools::limited_servers::Condition;

/// The load outside a peak, in percent of the capacity.
const USUAL_LOAD: u32 = 70;

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Scenario {
    Peak,
    PagesFail,
    PagesSlow,
    PageErratic,
    AgentErratic,
    OneCrashes,
    ThreeCrash,
    ThreeFail,
    ThreeHang,
    PeakWlc,
    PeakPersistent,
    PeakPersistentTimeout,
    PeakFastRecipe,
    PeakWithRetry,
    PeakAddedServer,
    Long,
    LongNginxLimit,
    LongShortBacklog,
    LongThreshold,
}

impl Scenario {
    /// Plays the scenario on a new cluster.
    pub(crate) fn play(self, checker: Checker, seed: u64) -> Summary {
        let mut site = BusySite::start(checker, self.settings(), seed);
        match self {
            Self::Peak
            | Self::PeakWlc
            | Self::PeakPersistent
            | Self::PeakPersistentTimeout
            | Self::PeakFastRecipe
            | Self::PeakWithRetry => peak(&mut site),
            Self::PeakAddedServer => peak_with_added_server(&mut site),
            Self::PagesFail => fault(&mut site, 4, Condition::HealthPageFails, USUAL_LOAD, 30),
            Self::PagesSlow => fault(&mut site, 4, Condition::HealthPageSlow, USUAL_LOAD, 30),
            Self::PageErratic | Self::AgentErratic => {
                fault(&mut site, 1, Condition::HealthPageErratic(seed), 80, 40);
            }
            Self::OneCrashes => fault(&mut site, 1, Condition::Crashed, 75, 45),
            Self::ThreeCrash => fault(&mut site, 3, Condition::Crashed, 20, 30),
            Self::ThreeFail => fault(&mut site, 3, Condition::Unavailable, 20, 30),
            Self::ThreeHang => fault(&mut site, 3, Condition::Hung, 20, 30),
            Self::Long | Self::LongNginxLimit | Self::LongShortBacklog | Self::LongThreshold => {
                long_overload(&mut site);
            }
        }
        site.finish()
    }

    pub(crate) fn is_persistent(self) -> bool {
        matches!(self.settings().variant, Variant::Persistent | Variant::Sticky)
    }

    fn settings(self) -> Settings {
        let mut settings = Settings::DEFAULT;
        match self {
            // One server cannot carry the load alone.
            Self::PageErratic => settings.server_count = 2,
            Self::AgentErratic => (settings.server_count, settings.has_health_agents) = (2, true),
            Self::PeakWlc => settings.scheduler = "wlc",
            Self::PeakPersistent => settings.variant = Variant::Persistent,
            Self::PeakPersistentTimeout => settings.variant = Variant::Sticky,
            Self::PeakFastRecipe => settings.variant = Variant::FastFailover,
            Self::PeakWithRetry => settings.retries = 1,
            Self::PeakAddedServer => settings.has_spare = true,
            Self::LongNginxLimit => settings.has_nginx_limit = true,
            // A server finishes this many requests in two seconds.
            Self::LongShortBacklog => settings.limits.backlog = 50,
            // A server finishes this many requests before a client gives up.
            Self::LongThreshold => settings.threshold = 250,
            _ => {}
        }
        settings
    }
}

fn warm_up(site: &mut BusySite, load: u32) {
    site.load(load, 4 * SECONDS);
    site.start_counting();
}

fn peak(site: &mut BusySite) {
    warm_up(site, USUAL_LOAD);
    site.load(120, 30 * SECONDS);
    site.load(USUAL_LOAD, 30 * SECONDS);
}

/// Gives three servers 120% of their capacity, and adds the fourth after 20 s.
fn peak_with_added_server(site: &mut BusySite) {
    warm_up(site, USUAL_LOAD * 3 / 4);
    site.load(90, 20 * SECONDS);
    site.add_spare();
    site.load(90, 10 * SECONDS);
    site.load(USUAL_LOAD, 30 * SECONDS);
}

/// Puts `count` servers into a condition for some seconds, at a constant load.
fn fault(site: &mut BusySite, count: usize, condition: Condition, load: u32, seconds: u32) {
    warm_up(site, load);
    for (condition, seconds) in [(condition, seconds), (Condition::Healthy, 15)] {
        for server in 0..count {
            site.set_condition(server, condition);
        }
        site.load(load, seconds * SECONDS);
    }
}

/// Counts only the requests that arrive once the queues have outgrown the clients' timeout.
fn long_overload(site: &mut BusySite) {
    warm_up(site, USUAL_LOAD);
    site.load(130, 50 * SECONDS);
    site.start_counting();
    site.load(130, 20 * SECONDS);
}
