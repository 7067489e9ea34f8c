//! Formats a [`Report`] as plain text. Scripts may depend on the position of its columns.

use std::fmt::{self, Write};

use super::{Report, Router, Signing};

const MAX_TRANSITIONS_SHOWN: usize = 5;

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (n, router) in self.instances.iter().enumerate() {
            if n > 0 {
                writeln!(f)?;
            }
            router.fmt(f)?;
        }
        if self.host_released {
            writeln!(
                f,
                "\nthis host is in maintenance: new instances start released; 'vrrpd resume' ends it"
            )?;
        }
        for g in &self.groups {
            writeln!(f, "\nsync group {}: {} ({})", g.name, g.state, g.members.join(", "))?;
        }
        if let Some(sync) = &self.connection_sync {
            write!(f, "\n{sync}")?;
        }
        if let Some(handover) = &self.handover {
            write!(f, "\n{handover}")?;
        }
        if !self.notify.notify_failures.is_empty() {
            write!(f, "\n{}", self.notify)?;
        }
        Ok(())
    }
}

impl fmt::Display for Router {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}: {} for {}", self.name, self.state, age(self.age))?;
        writeln!(
            f,
            "  VRID {} on {}, version {}, every {} s",
            self.vrid, self.interface, self.protocol, self.interval
        )?;
        writeln!(f, "  priority   {}", self.why)?;
        writeln!(f, "  addresses  {}", self.vips.join(" "))?;
        for unset in self.unset.iter().chain(&self.unset_routes) {
            writeln!(f, "  not set    {unset}")?;
        }
        for r in &self.rivals {
            let host = r.host.map(|h| format!(" ({h})")).unwrap_or_default();
            writeln!(f, "  rival      {} is at {}{host}, too: {}", r.address, r.mac, r.advice)?;
        }
        if let Some(trouble) = &self.trouble {
            writeln!(f, "  trouble    {trouble}")?;
        }
        if let Some(master) = self.master.filter(|_| self.state == "BACKUP") {
            writeln!(f, "  master     {master}")?;
        }
        if let Some(Signing { mode, active_key, key_ids, unsigned_accepted }) = &self.auth_hmac {
            writeln!(
                f,
                "  auth_hmac  {mode}, key {active_key} of {key_ids:?}, {unsigned_accepted} accepted unsigned"
            )?;
        }
        self.write_tracked(f)?;
        for p in &self.peers {
            let (priority, adverts) = (p.priority, p.adverts);
            let checksum = p.checksum.as_ref().map(|c| format!(", with another checksum: {c}"));
            writeln!(
                f,
                "  peer       {}, priority {priority}, heard {} ago, {adverts} times{}",
                p.address,
                age(p.age),
                checksum.unwrap_or_default()
            )?;
        }
        writeln!(f, "  packets    {}", self.packets())?;
        for t in self.transitions.iter().rev().take(MAX_TRANSITIONS_SHOWN) {
            writeln!(f, "  {:>8} ago  {} -> {}: {}", age(t.age), t.from, t.to, t.cause)?;
        }
        Ok(())
    }
}

impl Router {
    fn write_tracked(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for t in &self.tracked {
            let effect = if t.effect == "none" { String::new() } else { format!(": {}", t.effect) };
            let last = t.last_result.as_ref().map(|r| format!(" (last run: {r})")).unwrap_or_default();
            let why = if t.never_passed { " choice, because it has never passed" } else { "" };
            writeln!(f, "  tracks     {} {} is {}{effect}{why}{last}", t.kind, t.name, t.state)?;
        }
        Ok(())
    }

    fn packets(&self) -> String {
        let c = &self.counters;
        let mut text = format!("sent {}, received {}", c.sent, c.received);
        let rejected: Vec<String> =
            self.rejected.iter().filter(|(_, n)| **n > 0).map(|(why, n)| format!("{why} {n}")).collect();
        // Writing to a string does not fail.
        if !rejected.is_empty() {
            let _ = write!(text, ", rejected: {}", rejected.join(", "));
        }
        if c.send_errors > 0 {
            let _ = write!(text, ", not sent {}", c.send_errors);
        }
        if c.restored > 0 {
            let _ = write!(text, ", put back {}", c.restored);
        }
        text
    }
}

/// Formats a duration with its two largest units: `3d 4h`, `12m 5s`, `0.41s`.
pub fn age(seconds: f64) -> String {
    if seconds < 10.0 {
        return format!("{seconds:.2}s");
    }
    // An age is positive and far below the limit.
    let s = seconds as u64;
    match (s / 86_400, s / 3600 % 24, s / 60 % 60, s % 60) {
        (0, 0, 0, s) => format!("{s}s"),
        (0, 0, m, s) => format!("{m}m {s}s"),
        (0, h, m, _) => format!("{h}h {m}m"),
        (d, h, ..) => format!("{d}d {h}h"),
    }
}
