//! The promises `supported` and `sysctls`.

use super::ledger::Span;
use super::{Ledger, Seconds, State};
use crate::storm::check::{Invariant, Violation};
use crate::storm::plan::{Director, Server, Sysctl};

/// The kinds of commands, which the manual allows to fail for different reasons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    /// An edit with ipvsctl or ipvsadm.
    Edit(Server),
    /// `ipvsctl save` or `ipvsctl settings --persist`.
    Save,
    Apply,
    /// A plain drain, or a resume that does not wait.
    Drain,
    /// A resume that waits for the server's checks.
    Resume(Server),
    Evacuate(Server),
    Roll,
    Release,
}

impl Command {
    /// Checks that something explains the failure of this command.
    pub(crate) fn check_failure(self, ledger: &Ledger, began: Seconds, output: &str) -> Option<Violation> {
        let since = began - ledger.site.settling_time();
        let had = |states: &[State], server| ledger.held_since(states, server, since);
        let was_restarted = ledger.held_since(&[State::Restart], None, began);
        let is_unhealthy =
            had(&[State::Outage, State::Cut, State::NoServer, State::Lapsed, State::Unknown], None)
                || ledger.held_since(&[State::Restart, State::Failover], None, began - 5.0);

        let (name, is_excused) = match self {
            // tcpcheck(8), "Limits of the original ipvsadm": it cannot edit a server that the kernel lacks.
            Self::Edit(server) => ("edit", had(&[State::Down, State::Lapsed, State::Unknown], Some(server))),
            Self::Save => ("save", false),
            // lvs-apply(8) refuses a server that fails its checks.
            Self::Apply => ("apply", is_unhealthy || had(&[State::Down], None)),
            // tcpcheck(8), drain: another server must be healthy, and one that has just returned may not have passed its checks.
            Self::Drain => {
                let mut faults = ledger.between(&[State::Down], None, (since, ledger.now));
                let is_early =
                    faults.any(|fault| fault.end <= ledger.now) && output.contains("without its quorum");
                ("drain", is_early || was_restarted || had(&[State::Lapsed, State::Unknown], None))
            }
            Self::Resume(server) => (
                "resume",
                was_restarted || had(&[State::Outage, State::Lapsed, State::Unknown], Some(server)),
            ),
            // tcpcheck(8), "Evacuating a server": it refuses to move the sticky clients of another server with weight 0.
            Self::Evacuate(server) => {
                let states = [State::Zero, State::Drained, State::OtherZero];
                let mut zeros = ledger.between(&states, None, (began - 1.0, began + 5.0));
                let is_sticky = ledger.site.is_on("sticky") || ledger.site.is_on("other-service");
                let is_in_the_way = zeros.any(|zero| {
                    zero.state == State::OtherZero
                        || (zero.server != Some(server) && !ledger.holds(&[State::Evacuated], zero.server))
                });
                ("evacuation", is_unhealthy || (is_sticky && is_in_the_way))
            }
            Self::Roll => ("roll", is_unhealthy || has_clients_that_must_stay(ledger, began)),
            // vrrpd(8), release: the other director must be able to take over.
            Self::Release => ("release", had(&[State::NoServer], None)),
        };
        let text = output.split_whitespace().collect::<Vec<_>>().join(" ");
        Invariant::Supported.require(is_excused, || format!("{name}: {text}"))
    }
}

/// Returns true if a server with weight 0 may have had sticky clients that must stay. A roll then refuses its next server.
fn has_clients_that_must_stay(ledger: &Ledger, began: Seconds) -> bool {
    let states = [State::Zero, State::Drained, State::OtherZero];
    let must_stay = |zero: &Span| {
        // Without shared drains, the server of a failed roll has a plain drain on the other director.
        let has_plain_drain = !ledger.site.shares_drains() && ledger.holds(&[State::LeftByRoll], zero.server);
        zero.state != State::Drained || has_plain_drain || !ledger.holds(&[State::Moved], zero.server)
    };
    ledger.site.is_on("sticky") && ledger.between(&states, None, (began - 1.0, ledger.now)).any(must_stay)
}

/// Checks a sysctl after all faults and jobs have ended.
pub(crate) fn check_sysctl(
    ledger: &Ledger,
    director: Director,
    name: Sysctl,
    value: &str,
) -> Option<Violation> {
    let is_set = ledger.holds(&[State::Set(name)], None);
    // A server whose entry is unknown may still be deleted or drained.
    let may_be_on = ledger.holds(&[State::Lapsed, State::Unknown], None);
    let holds = if is_set { value == "1" } else { value == "0" || may_be_on };
    let subject = if is_set { "the admin's value is lost" } else { "a temporary value stays" };
    Invariant::Sysctls.require(holds, || format!("{subject}: {name} is {value} on {director}"))
}
