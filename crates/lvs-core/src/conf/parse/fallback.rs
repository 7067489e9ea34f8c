//! Describes what applies in place of an invalid value.

use std::fmt;
use std::time::Duration;

use crate::conf::At;

/// The last clause of a finding about an invalid value.
#[derive(Clone, Copy)]
pub(crate) enum Fallback {
    Number(i64),
    Seconds(Duration),
    /// A value such as `NAT`, or its description.
    Named(&'static str),
    /// A whole clause, for a value that nothing replaces.
    Clause(&'static str),
}

impl Fallback {
    pub(super) const IGNORED: Self = Self::Clause("it is ignored");
    pub(super) const SKIPPED: Self = Self::Clause("the line is skipped");

    pub(super) fn number<T: Into<i64>>(current: At<T>) -> Self {
        Self::Number(current.value.into())
    }

    /// Returns the name that `current` has in `choices`.
    pub(super) fn among<T: PartialEq>(choices: &[(&'static str, T)], current: &T) -> Self {
        for (name, value) in choices {
            if value == current {
                return Self::Named(name);
            }
        }
        Self::IGNORED
    }

    /// Returns the default of `key` if it depends on settings that may follow, and `current` has not replaced it.
    pub(super) fn derived<T>(key: &str, current: &At<T>) -> Option<Self> {
        if current.is_written() {
            return None;
        }
        Some(Self::Named(match key {
            "warmup" | "misc_timeout" => "the value of delay_loop",
            "timeout" => "the value of interval",
            "retry" | "nb_get_retry" => "the default of the check type (usually 1)",
            "delay_before_retry" => "the default of the check type (usually 1 s, for HTTP 3 s)",
            "vrrp_garp_lower_prio_delay" => "the value of vrrp_garp_master_delay",
            "vrrp_garp_lower_prio_repeat" => "the value of vrrp_garp_master_repeat",
            _ => return None,
        }))
    }
}

impl fmt::Display for Fallback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => write!(f, "{number} is used"),
            Self::Seconds(time) => write!(f, "{} s is used", time.as_secs_f64()),
            Self::Named(name) => write!(f, "{name} is used"),
            Self::Clause(clause) => f.write_str(clause),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::conf::{Env, NoFiles, parse};

    fn assert_reported(text: &str, clause: &str) {
        let (_, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        assert!(findings.iter().any(|finding| finding.message.ends_with(clause)), "{clause}: {findings:?}");
    }

    #[test]
    fn finding_names_the_value_that_applies() {
        for (lines, clause) in [
            ("priority 300", "priority 300 is out of range; 100 is used"),
            ("priority 50\npriority high", "not 'high'; 50 is used"),
            ("advert_int 999", "; 1 s is used"),
            ("state master", "; BACKUP is used"),
        ] {
            assert_reported(&format!("vrrp_instance V {{\n{lines}\n}}\n"), clause);
        }
        let check = |line| format!("real_server 10.0.0.2 80 {{\nTCP_CHECK {{\n{line}\n}}\n}}");
        for (lines, clause) in [
            ("lb_kind dr".to_owned(), "; NAT is used"),
            ("delay_loop x".to_owned(), "; 60 s is used"),
            (check("warmup x"), "; the value of delay_loop is used"),
            (check("connect_timeout 0") + "\nconnect_timeout 7", "; 7 s is used"),
        ] {
            assert_reported(&format!("virtual_server 10.0.0.1 80 {{\n{lines}\n}}\n"), clause);
        }
    }
}
