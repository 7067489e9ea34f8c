//! Whether the clients of one service are served.

use serde::{Deserialize, Serialize};

const ON_STANDBY: &str = "another director has the VIP";

/// Whether the clients of a service are served.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// A client or a probe was served.
    Served,
    /// Some or all clients fail. The report has a problem that says why.
    Failing,
    /// There is no evidence either way.
    NotTested,
}

/// A virtual service, a floating IP, or one port of a floating IP.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Service {
    /// The name of the service, or the address of the floating IP.
    pub name: String,
    /// Whether its clients are served.
    pub verdict: Verdict,
    /// The evidence for the verdict, or why there is none.
    pub reason: String,
    /// The command that would test the service; only for [`Verdict::NotTested`].
    pub test: Option<String>,
    /// False if another director should have the VIP.
    pub held_here: bool,
    /// True for a floating IP, whose configuration does not say which ports should be open.
    #[serde(skip)]
    pub is_floating: bool,
    /// True if a client from beyond this host's own networks was served.
    #[serde(skip)]
    pub has_distant_client: bool,
}

impl Service {
    /// Returns the verdict for a service that was seen working.
    pub fn served(name: &impl ToString, evidence: &str) -> Self {
        Self {
            name: name.to_string(),
            verdict: Verdict::Served,
            reason: evidence.to_owned(),
            test: None,
            held_here: true,
            is_floating: false,
            has_distant_client: false,
        }
    }

    /// Returns the verdict for a service with a real client. `when` completes the sentence.
    pub fn served_client(name: &str, has_distant_client: bool, when: &str) -> Self {
        let origin = if has_distant_client { "another network" } else { "this host's own network" };
        Self { has_distant_client, ..Self::served(&name, &format!("a client from {origin} {when}")) }
    }

    /// Returns the verdict for a service whose clients fail.
    pub fn failing(name: &impl ToString, evidence: &str) -> Self {
        Self { verdict: Verdict::Failing, ..Self::served(name, evidence) }
    }

    /// Returns the verdict for a service without evidence, which the command `test` would provide.
    pub fn not_tested(name: &impl ToString, reason: &str, test: &str) -> Self {
        Self { verdict: Verdict::NotTested, test: Some(test.to_owned()), ..Self::served(name, reason) }
    }

    /// Returns the verdict of a host that does not have the VIP and has no evidence.
    pub fn on_standby(name: &impl ToString) -> Self {
        Self::not_tested(name, ON_STANDBY, "on the master: lvs-doctor").elsewhere()
    }

    /// Returns true for a result of [`Self::on_standby`].
    pub fn is_on_standby(&self) -> bool {
        self.reason == ON_STANDBY
    }

    /// Marks the VIP as another director's.
    pub(crate) fn elsewhere(self) -> Self {
        Self { held_here: false, ..self }
    }
}
