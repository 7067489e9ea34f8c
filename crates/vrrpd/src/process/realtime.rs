//! Applies real-time scheduling and memory locking, which keep advertisements on time under load.

use std::time::Duration;

use lvs_core::sys::process::sched_mlock;

use crate::config::RealtimeConfig;

/// The real-time settings that are applied to this process.
#[derive(Debug, Default)]
pub struct Realtime {
    config: RealtimeConfig,
    priority: u32,
}

impl Realtime {
    /// Applies the real-time priority and memory locking at startup.
    pub fn new(config: RealtimeConfig) -> Self {
        let mut realtime = Self { config, priority: 0 };
        realtime.apply(&config);
        realtime
    }

    /// Sets the real-time priority and locks memory. Failures are only logged, because VRRP works without either.
    fn apply(&mut self, config: &RealtimeConfig) {
        if let Some(priority) = config.priority {
            self.schedule(priority, "vrrp_rt_priority");
        }
        if config.no_swap {
            if let Err(e) = sched_mlock::lock_memory() {
                log::warn!("vrrp_no_swap: {e}: it needs CAP_IPC_LOCK");
            }
        }
    }

    /// Applies the settings of a reload. A removed priority or memory lock stays in effect until the process exits.
    pub fn change(&mut self, new: RealtimeConfig) {
        let old = std::mem::replace(&mut self.config, new);
        let added = RealtimeConfig {
            priority: new.priority.filter(|_| new.priority != old.priority),
            no_swap: new.no_swap && !old.no_swap,
            ..new
        };
        self.apply(&added);
        let gone = [
            ("vrrp_rt_priority", old.priority.is_some() && new.priority.is_none()),
            ("vrrp_no_swap", old.no_swap && !new.no_swap),
        ];
        for (keyword, _) in gone.iter().filter(|(_, gone)| *gone) {
            log::warn!("{keyword} was removed from the configuration but stays in effect until a restart");
        }
    }

    /// Raises the real-time priority after a timer has fired `late`, if the configuration allows it.
    pub fn on_late_timer(&mut self, late: Duration) {
        if let Some(priority) = raised_priority(&self.config, self.priority, late) {
            log::warn!(
                "a timer fired {:.3} s late: raising the real-time priority to {priority}",
                late.as_secs_f64()
            );
            self.schedule(priority, "max_auto_priority");
            // Advance even after a failure, so that each step is logged only once.
            self.priority = priority;
        }
    }

    fn schedule(&mut self, priority: u32, keyword: &str) {
        match sched_mlock::schedule(priority) {
            Ok(()) => self.priority = priority,
            Err(e) => log::warn!("{keyword}: {e}: it needs CAP_SYS_NICE"),
        }
    }
}

/// Returns the next higher real-time priority if a timer was `late` enough and `max_auto_priority` allows it.
fn raised_priority(config: &RealtimeConfig, current: u32, late: Duration) -> Option<u32> {
    (late >= config.min_auto_priority_delay && current < config.max_auto_priority).then_some(current + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_timers_raise_the_priority_up_to_the_limit() {
        let second = Duration::from_secs(1);
        let config = RealtimeConfig {
            max_auto_priority: 2,
            min_auto_priority_delay: second,
            ..RealtimeConfig::default()
        };
        assert_eq!(raised_priority(&config, 0, second / 2), None);
        assert_eq!(raised_priority(&config, 0, second), Some(1));
        assert_eq!(raised_priority(&config, 1, second * 3), Some(2));
        assert_eq!(raised_priority(&config, 2, second * 3), None);
        assert_eq!(
            raised_priority(&RealtimeConfig::default(), 0, second * 3),
            None,
            "raising is off by default"
        );
    }
}
