//! Handles signals: shutdown, reload and the dump files.

use std::time::Duration;

use lvs_core::runtime::daemon::dump_files::Dump;
use lvs_core::sys::clock;
use lvs_core::sys::signals::{ReceivedSignal, SignalCommand};
use lvs_core::time::Time;
use nix::libc::SIGTERM;

use super::Daemon;
use crate::compat::dump_formats;
use crate::config::ConfigSource;
use crate::instance::log_messages;
use crate::peers::Departure;
use crate::protocol::event::Input;

/// A signal to the process group arrives twice: directly, and forwarded by the parent. Stop requests from both within
/// this window count as one.
const STOP_DEDUP_WINDOW: Duration = Duration::from_secs(1);
/// When a host shuts down, both systemd and Podman send SIGTERM to a container. All within this window count as one.
const SIGTERM_DEDUP_WINDOW: Duration = Duration::from_millis(100);

impl<S: ConfigSource> Daemon<S> {
    pub(super) fn handle_signal(&mut self, signal: ReceivedSignal) {
        match signal.command() {
            SignalCommand::Stop if is_duplicate_stop(self.process.last_stop, clock::now(), signal) => {}
            SignalCommand::Stop => {
                self.stop();
                // A copy of the signal may have been pending meanwhile, so the window begins only now.
                self.process.last_stop = Some((clock::now(), signal));
            }
            SignalCommand::Reload => self.runtime.request_reload(None),
            SignalCommand::Data => {
                // The dump comes first, because a program may be waiting for it.
                self.dump_files.write(signal, Dump::Data, &dump_formats::data(&self.report()));
                self.instances.iter().for_each(log_messages::summary);
            }
            SignalCommand::Json => {
                let text = dump_formats::json(&self.report(), &self.instances, &self.dumped_settings);
                self.dump_files.write(signal, Dump::Json, &text);
            }
            SignalCommand::Stats => {
                self.dump_files.write(signal, Dump::Stats, &dump_formats::stats(&self.report()));
            }
            SignalCommand::StatsClear => {
                self.dump_files.write(signal, Dump::Stats, &dump_formats::stats(&self.report()));
                self.instances.iter_mut().for_each(|i| i.stats.reset_counters());
            }
            SignalCommand::Nothing => {
                log::info!("{signal}: nothing to do; 'vrrpd status' shows the state");
            }
        }
    }

    /// Starts a graceful shutdown. A second request stops without waiting for a successor.
    fn stop(&mut self) {
        let now = clock::now();
        if let Some(result) = self.process.reload_result.take() {
            self.runtime.reloaded(&result.map_err(|e| e.to_string()));
        }
        self.watch.stop_scripts();
        self.notify_queue.notifier.begin_shutdown(now);
        let again = std::mem::replace(&mut self.process.stopping, true);
        if again {
            log::warn!("asked to stop again: not waiting for a successor");
            if self.process.delayed.take() == Some(Departure::Stop) {
                self.stop_routers(false, now);
            }
            self.stop_routers(true, now);
            self.handover.end(&mut self.network);
            self.update_sync_daemons();
        } else {
            self.stop_after_copy(now);
        }
        self.runtime.begin_shutdown("vrrpd is shutting down and cannot reload its configuration");
    }

    /// Stops the routers, unless the masters must first copy their connections.
    pub(super) fn stop_after_copy(&mut self, now: Time) {
        if !self.waits_for_copy(Departure::Stop, |_| true, now) {
            self.stop_routers(false, now);
        }
    }

    fn stop_routers(&mut self, again: bool, now: Time) {
        let input = self.stop_input(now);
        for at in 0..self.instances.len() {
            // A retired instance is already stopping.
            if again || !self.instances[at].retired {
                self.handle_one(at, input.clone(), now);
            }
        }
        self.propagate_groups(now);
    }

    /// Returns the input that stops a router. Sites that run the `keepalived` command expect the VIPs to go at once, so
    /// there the routers wait for a successor only if there are connections to hand over. All of them wait then, because
    /// those connections may also need another instance's VIP as their gateway.
    pub(super) fn stop_input(&mut self, now: Time) -> Input {
        let waits = self.process.compatibility.always_waits_for_successor()
            || self.handover.has_connections(&self.instances, &self.network.host, now);
        if waits { Input::Stop } else { Input::StopNow }
    }
}

/// Returns true if a stop request is a copy of the previous one.
fn is_duplicate_stop(last_stop: Option<(Time, ReceivedSignal)>, now: Time, signal: ReceivedSignal) -> bool {
    let Some((at, last)) = last_stop else { return false };
    if last.by_parent != signal.by_parent {
        return now - at < STOP_DEDUP_WINDOW;
    }
    last.number == SIGTERM && signal.number == SIGTERM && now - at < SIGTERM_DEDUP_WINDOW
}

#[cfg(test)]
mod tests {
    use nix::libc::SIGINT;

    use super::*;

    #[test]
    fn copies_of_a_stop_signal_are_deduplicated() {
        let [term, ctrl_c] = [SIGTERM, SIGINT].map(ReceivedSignal::new);
        let forwarded = ReceivedSignal { by_parent: true, ..term };
        assert!(!is_duplicate_stop(None, Time::ZERO, term), "the first request is not a duplicate");
        for (first, millis, second, expected) in [
            (ctrl_c, 900, forwarded, true),
            (forwarded, 900, term, true),
            (term, 1000, forwarded, false),
            (term, 99, term, true),
            (forwarded, 99, forwarded, true),
            (term, 100, term, false),
            (ctrl_c, 5, ctrl_c, false),
            (term, 5, ctrl_c, false),
        ] {
            let now = Time::ZERO + Duration::from_millis(millis);
            let is_duplicate = is_duplicate_stop(Some((Time::ZERO, first)), now, second);
            assert_eq!(is_duplicate, expected, "{second:?} {millis} ms after {first:?}");
        }
    }
}
