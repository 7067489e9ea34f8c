//! What the daemon does nearly all the time: it sleeps until a router is to speak, or hears one.
//!
//! After each sleep the processor has forgotten the program, and a turn costs what it touches: a page of code or data as much as a
//! thousand instructions. So the routine allocates nothing and asks nobody else for deadlines; the small functions on its way are
//! inlined, and the branches that leave it are `#[cold]`.

use std::io;
use std::time::Duration;

use lvs_core::sys::daemon::clock;
use lvs_core::sys::daemon::poll::Event;
use lvs_core::time::{Time, earliest};

use super::receive::LARGEST;
use super::{Daemon, Wakeup};
use crate::config::Source;
use crate::protocol::event::Input;

/// A deadline of a router missed by more than this means that the process stood still: then what has been heard meanwhile
/// counts first. A backup must not take over from a master whose advertisements lie in its queue.
const STOOD_STILL: Duration = Duration::from_millis(2);

/// For so long before an election the daemon does not sleep: a processor that has slept takes longer to come round than an address
/// takes to be set, and clients wait for it.
const AWAKE: Duration = Duration::from_millis(1);

/// Packets taken from one socket before the timers are looked at again: a flood must not delay an advertisement.
const AT_ONCE: usize = 64;

/// When the timer is to wake the daemon. Each advertisement puts the deadline of a backup off: a timer that is early for that reason
/// is left as it is, if the next turn is `expected` before it.
fn next_alarm(set: Option<Time>, due: Option<Time>, expected: Time) -> Option<Time> {
    set.filter(|set| expected < *set && due.is_some_and(|due| *set <= due)).or(due)
}

impl<S: Source> Daemon<S> {
    /// Lets the routers speak and listen until there is more to do, and returns that moment.
    #[inline(never)]
    pub(super) fn keep_routine(&mut self) -> io::Result<Time> {
        let (chores, mut events, mut packet) = (self.next_chore(), Vec::new(), [0; LARGEST]);
        self.is_routine = !self.process.stopping && !self.process.state_changed;
        let (mut alarm, mut now, mut slept) = (None, clock::now(), Duration::ZERO);
        loop {
            let routers = self.router_deadline();
            alarm = next_alarm(alarm, earliest([routers, chores]), now + slept + slept / 2);
            self.wait(alarm, &mut events)?;
            let woken = clock::now();
            slept = woken - now;
            // Other things may be due since long ago: they were not asked for until now.
            let late = routers.map_or(Duration::ZERO, |due| woken - due);
            if late > STOOD_STILL {
                self.catch_up(late);
            }
            // What ends a sleep is one packet as a rule, and any other wakes it again at once.
            let most = if slept > AWAKE && late.is_zero() { 1 } else { AT_ONCE };
            for event in &events {
                match Wakeup::of(event.token) {
                    Wakeup::Packet(key) => self.receive(key, most, &mut packet),
                    other => self.wake(other),
                }
            }
            now = clock::now();
            self.serve_routers(now);
            if !self.is_routine || chores.is_some_and(|due| due <= now) {
                return Ok(now);
            }
            debug_assert_eq!(self.next_chore(), chores, "routine leaves no work behind");
        }
    }

    /// The process has stood still: what was heard meanwhile counts before what is due.
    #[cold]
    fn catch_up(&mut self, late: Duration) {
        self.is_routine = false;
        self.process.realtime.was_late(late);
        for at in 0..self.instances.len() {
            self.instances[at].work.stood_still(late, clock::now());
            self.update_deadlines(at);
        }
        self.drain_sockets();
    }

    /// Waits until something happens or is due.
    fn wait(&mut self, due: Option<Time>, events: &mut Vec<Event>) -> io::Result<()> {
        let election = self.deadlines.iter().filter_map(|due| due.election).min();
        let awake = election
            .zip(due)
            .filter(|(election, due)| due <= election)
            .map(|(election, due)| election - AWAKE..due);
        let Some(awake) = awake.filter(|awake| !awake.is_empty()) else { return self.poll.wait(due, events) };
        self.poll.wait(Some(awake.start), events)?;
        while events.is_empty() && awake.contains(&clock::now()) {
            self.poll.ready(events)?;
        }
        Ok(())
    }

    /// Lets the routers do what is due.
    fn serve_routers(&mut self, now: Time) {
        for at in 0..self.instances.len() {
            if self.deadlines[at].router.is_some_and(|due| due <= now) {
                if self.instances[at].work.keeps_silent() {
                    self.send_waiting_advert(at, Some(now));
                }
                self.handle_input(at, Input::Tick, now);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timer_may_be_early_but_never_late() {
        let at = |ms: u64| Time::ZERO + Duration::from_millis(ms);
        let alarm = |set, due, expected| next_alarm(Some(at(set)), Some(at(due)), at(expected));
        assert_eq!(alarm(26, 36, 25), Some(at(26)));
        assert_eq!(alarm(26, 46, 35), Some(at(46)), "it would ring before the next advertisement");
        assert_eq!(alarm(26, 46, 26), Some(at(46)), "it has rung");
        assert_eq!(alarm(26, 16, 11), Some(at(16)), "the master has said goodbye");
        assert_eq!(next_alarm(None, Some(at(26)), at(0)), Some(at(26)));
        assert_eq!(next_alarm(Some(at(26)), None, at(0)), None);
    }
}
