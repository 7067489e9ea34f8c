//! What the admin has ordered, and what has happened to each server and when.

use crate::storm::plan::{Director, JobSite, Server, Sysctl, Weights};

/// The time since the start of a run.
pub(crate) type Seconds = f64;

/// What holds during a span of time, for one server or for the whole site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// A job is working on the server.
    Job,
    /// The server does not answer.
    Down,
    /// Its host is off the network.
    Off,
    /// It is down because its application hangs. Each such span has an equal one of [`State::Down`].
    Hung,
    /// It is down although it may have had clients.
    Outage,
    /// It is not in the admin's table.
    Deleted,
    /// It has just been deleted, or added while it was down.
    Cut,
    /// It has weight 0 in the admin's table.
    Zero,
    /// It has weight 0 in another program's service.
    OtherZero,
    /// A drain, an evacuation or a roll has taken it out.
    Drained,
    /// An evacuation or a roll has moved its clients.
    Moved,
    /// Its evacuation has succeeded.
    Evacuated,
    /// A roll has left it drained.
    LeftByRoll,
    /// The original ipvsadm has just edited it, and tcpcheck may not have read that yet.
    Unread,
    /// The manual lets the admin's edit of this server end.
    Lapsed,
    /// A command has failed, so nobody knows what the admin has achieved. The server is no longer judged.
    Unknown,
    /// No server is both up and in service.
    NoServer,
    /// A roll is running.
    Roll,
    /// A daemon or a director is being restarted.
    Restart,
    /// A VIP is moving, or a director is released.
    Failover,
    /// The admin has set this sysctl.
    Set(Sysctl),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    pub(super) state: State,
    /// `None` stands for the whole site.
    pub(super) server: Option<Server>,
    pub(super) start: Seconds,
    pub(super) end: Seconds,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) struct SpanId(usize);

pub(crate) struct Ledger {
    pub(crate) site: JobSite,
    pub(crate) now: Seconds,
    /// The admin's table, which is the same on both directors.
    table: Weights,
    /// The table in the configuration file.
    pub(crate) file: Weights,
    /// The table of another program's service.
    pub(crate) other_table: Weights,
    /// A drain of the last server, and the only director on which the admin has typed it.
    pub(crate) declined: Option<(Server, Director)>,
    spans: Vec<Span>,
}

impl Ledger {
    pub(crate) fn new(site: JobSite) -> Self {
        let table = site.initial_weights();
        Self {
            site,
            now: 0.0,
            file: table.clone(),
            other_table: table.clone(),
            table,
            declined: None,
            spans: Vec::new(),
        }
    }

    /// Begins a span that lasts until it is ended.
    pub(crate) fn begin(&mut self, state: State, server: Option<Server>) -> SpanId {
        self.begin_for(state, server, Seconds::INFINITY)
    }

    pub(crate) fn begin_for(&mut self, state: State, server: Option<Server>, length: Seconds) -> SpanId {
        self.spans.push(Span { state, server, start: self.now, end: self.now + length });
        SpanId(self.spans.len() - 1)
    }

    pub(crate) fn end(&mut self, SpanId(index): SpanId) {
        self.spans[index].end = self.spans[index].end.min(self.now);
    }

    /// Begins a span unless there is one, or ends all spans of this state and server.
    pub(crate) fn set(&mut self, state: State, server: Option<Server>, holds: bool) {
        let now = self.now;
        let is_open = |span: &Span| span.state == state && span.server == server && span.end > now;
        if !holds {
            self.spans.iter_mut().filter(|span| is_open(span)).for_each(|span| span.end = now);
        } else if !self.spans.iter().any(is_open) {
            self.begin(state, server);
        }
    }

    /// Returns the spans that overlap a period. The server `None` matches every span.
    pub(super) fn between<'a>(
        &'a self,
        states: &'a [State],
        server: Option<Server>,
        (since, until): (Seconds, Seconds),
    ) -> impl Iterator<Item = &'a Span> {
        self.spans.iter().filter(move |span| {
            let is_about_server = server.is_none() || span.server.is_none() || span.server == server;
            span.end > since && span.start <= until && is_about_server && states.contains(&span.state)
        })
    }

    pub(crate) fn held_since(&self, states: &[State], server: Option<Server>, since: Seconds) -> bool {
        self.between(states, server, (since, self.now)).next().is_some()
    }

    /// Returns true if one of the states holds now.
    pub(crate) fn holds(&self, states: &[State], server: Option<Server>) -> bool {
        self.held_since(states, server, self.now)
    }

    /// Returns true if one of the states holds, or has ended within the site's settling time.
    pub(crate) fn held_lately(&self, states: &[State], server: Option<Server>) -> bool {
        self.held_since(states, server, self.now - self.site.settling_time())
    }

    /// Returns true if the server is down for another reason than a hang.
    pub(crate) fn is_stopped(&self, server: Server) -> bool {
        self.between(&[State::Down], Some(server), (self.now, self.now)).any(|fault| !self.is_hang(fault))
    }

    /// Returns true if a span records a hang.
    pub(super) fn is_hang(&self, span: &Span) -> bool {
        let period = (span.start, span.end);
        self.between(&[State::Hung], span.server, period).any(|hang| (hang.start, hang.end) == period)
    }

    /// Returns the faults in a period during which the server's host has stayed on the network.
    pub(super) fn application_faults(
        &self,
        server: Option<Server>,
        period: (Seconds, Seconds),
    ) -> impl Iterator<Item = &Span> {
        self.between(&[State::Down], server, period).filter(|fault| {
            let period = (fault.start, fault.end);
            !self.between(&[State::Off], fault.server, period).any(|off| (off.start, off.end) == period)
        })
    }

    /// Returns the hang that lasts now, if nothing else has held on the site for `quiet_time` before it, or since.
    pub(super) fn lone_hang(&self, quiet_time: Seconds) -> Option<&Span> {
        let hang = self.between(&[State::Hung], None, (self.now, self.now)).next()?;
        let mut recent = self.spans.iter().filter(|span| span.end > hang.start - quiet_time);
        recent
            .all(|span| (span.server, span.start) == (hang.server, hang.start) && self.is_hang(span))
            .then_some(hang)
    }

    /// Returns when a span last began or ended. A failover changes no table.
    pub(crate) fn last_change(&self) -> Seconds {
        let times = self
            .spans
            .iter()
            .filter(|span| span.state != State::Failover)
            .flat_map(|span| [span.start, span.end]);
        times.filter(|time| *time <= self.now).fold(0.0, Seconds::max)
    }

    pub(crate) fn table(&self) -> &Weights {
        &self.table
    }

    /// Changes the admin's table. The weight `None` deletes the server.
    pub(crate) fn set_weight(&mut self, server: Server, weight: Option<u32>) {
        let old = match weight {
            Some(weight) => self.table.insert(server, weight),
            None => self.table.remove(&server),
        };

        // tcpcheck(8), "The running table": a new server gets clients at once, and a failure is remembered only for a minute.
        let is_added_while_down = old.is_none() && self.holds(&[State::Down], Some(server));
        if old.is_some() != weight.is_some() && (weight.is_none() || is_added_while_down) {
            self.begin_for(State::Cut, Some(server), self.site.settling_time());
        }
        self.set(State::Deleted, Some(server), weight.is_none());
        self.set(State::Zero, Some(server), weight == Some(0));
    }

    /// Returns true if the admin wants the server to get clients, and can rely on that.
    pub(crate) fn is_in_service(&self, server: Server) -> bool {
        let reasons = [State::Deleted, State::Zero, State::Drained, State::Lapsed, State::Unknown];
        !self.holds(&reasons, Some(server))
    }

    /// Returns true if a server other than these is up and in service, so that a careful admin would take them out.
    pub(crate) fn has_spare(&self, servers: &[Server]) -> bool {
        let mut others = self.site.servers().iter().filter(|other| !servers.contains(other));
        let is_spare =
            |other: &Server| self.is_in_service(*other) && !self.holds(&[State::Down], Some(*other));
        self.declined.is_none() && others.any(is_spare)
    }

    /// Records what follows from the other entries and from the holder of the first VIP.
    pub(crate) fn derive(&mut self, master: Director) {
        let servers = self.site.servers();
        if let Some((server, _)) = self.declined {
            // tcpcheck(8), "Sharing drains between directors": a declined drain is adopted once there is room.
            if servers.iter().any(|other| *other != server && self.is_in_service(*other)) {
                self.declined = None;
                self.begin(State::Drained, Some(server));
                self.begin_for(State::Job, Some(server), 1.0);
            }
        }

        let serves = |server: &Server| {
            self.is_in_service(*server)
                && !self.holds(&[State::Down], Some(*server))
                && self.declined != Some((*server, master))
        };
        let has_server = servers.iter().any(serves);
        self.set(State::NoServer, None, !has_server);

        for &server in servers {
            // lvs-keepalived(8), EDITING THE TABLE MANUALLY: with a keepalived.conf, a failure ends an edit.
            if self.has_manual_edit(server) && self.holds(&[State::Down], Some(server)) {
                self.set(State::Lapsed, Some(server), true);
            }

            // tcpcheck(8), "Limits of the original ipvsadm": its weight 0 is reverted with both sync daemons.
            let is_unread_zero =
                self.holds(&[State::Unread], Some(server)) && self.holds(&[State::Zero], Some(server));
            if is_unread_zero && self.holds(&[State::Failover], None) {
                self.set(State::Unknown, Some(server), true);
            }
        }
    }

    /// Returns true if a command has made the server differ from a keepalived.conf.
    pub(crate) fn has_manual_edit(&self, server: Server) -> bool {
        !self.site.has_rules() && self.table.get(&server) != self.file.get(&server)
    }
}
