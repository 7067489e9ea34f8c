//! Tracks which children still have to load the configuration before a start or reload is complete.

use lvs_core::time::Time;

use super::child_status::Load;

/// Who waits for the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Waiter {
    /// The parent's own startup.
    Startup,
    /// A client of the control socket.
    Client(u64),
}

#[derive(Debug)]
struct Pending {
    waiter: Waiter,
    since: Time,
    children: Vec<&'static str>,
    errors: Vec<String>,
}

/// The starts and reloads whose result is not known yet.
#[derive(Debug, Default)]
pub(super) struct PendingLoads(Vec<Pending>);

impl PendingLoads {
    /// Waits for each of `children` to finish a load that begins at `since` or later. `errors` are already known.
    pub(super) fn add(
        &mut self,
        waiter: Waiter,
        since: Time,
        children: Vec<&'static str>,
        errors: Vec<String>,
    ) {
        self.0.push(Pending { waiter, since, children, errors });
    }

    /// Records a load. It does not count for later requests, because the file may have changed since.
    pub(super) fn record(&mut self, child: &str, load: &Load) {
        for pending in self.0.iter_mut().filter(|p| p.since <= load.began && p.children.contains(&child)) {
            pending.children.retain(|name| *name != child);
            pending.errors.extend(load.result.as_ref().err().map(|why| format!("{child}: {why}")));
        }
    }

    /// Fails all requests for this reason.
    pub(super) fn cancel(&mut self, why: &str) {
        for pending in &mut self.0 {
            pending.children.clear();
            pending.errors.push(why.to_owned());
        }
    }

    /// Removes a request that is complete, and returns its result.
    pub(super) fn take_finished(&mut self) -> Option<(Waiter, Result<(), String>)> {
        let Pending { waiter, errors, .. } =
            self.0.remove(self.0.iter().position(|p| p.children.is_empty())?);
        Some((waiter, if errors.is_empty() { Ok(()) } else { Err(errors.join("\n")) }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_waits_for_a_later_load_of_every_child() {
        let load = |began, result| Load { began: Time::from_nanos(began), result };
        let mut pending = PendingLoads::default();
        pending.add(Waiter::Client(1), Time::from_nanos(10), vec!["a", "b"], Vec::new());
        pending.add(Waiter::Client(2), Time::from_nanos(20), vec!["a"], Vec::new());
        pending.record("a", &load(15, Err("wrong".to_owned())));
        pending.record("b", &load(5, Ok(())));
        assert_eq!(pending.take_finished(), None);
        pending.record("a", &load(25, Ok(())));
        assert_eq!(pending.take_finished(), Some((Waiter::Client(2), Ok(()))));
        pending.record("b", &load(25, Ok(())));
        assert_eq!(pending.take_finished(), Some((Waiter::Client(1), Err("a: wrong".to_owned()))));
    }
}
