//! Orders problems so that a cause comes before its symptoms.

use std::collections::BTreeSet;

use lvs_protocol::doctor::Code::{self, *};
use lvs_protocol::doctor::{Problem, Severity};

/// Symptoms and their possible causes. A cause is raised to the severity of its symptom, so a pair comes before those
/// that explain its causes.
const CAUSES: &[(&[Code], &[Code])] = &[
    (&[DaemonStopped], &[NoIpvs, NoPrivileges, ConfigInvalid, NoInterface]),
    (&[ConfigInvalid], &[IncludeMissing, MissingBrace, ExtraBrace, MissingQuote, OddCharacter]),
    (
        &[NoVip],
        &[IncludeMissing, UnknownKeyword, MisplacedKeyword, MissingBlock, UnexpectedBrace, OddCharacter],
    ),
    (
        &[SplitBrain, TwoHolders],
        &[
            StaleVip,
            NoUnicastPeer,
            AdvertNat,
            SourceMissing,
            PeerOffInterface,
            PasswordMismatch,
            AdvertRejected,
            VrrpFirewall,
            AdvertNotSent,
            InstanceDiffers,
            PeerMissing,
        ],
    ),
    (
        &[NoHolder],
        &[
            VipNotMoved,
            VipUnreachable,
            DaemonStopped,
            VrrpFault,
            Released,
            VridConflict,
            VipUnset,
            QuorumLost,
        ],
    ),
    (&[SplitBrain, TwoHolders, VipUnreachable, AdvertRejected], &[WrongInterface]),
    (&[VridConflict], &[InstanceDiffers]),
    (&[NoStandby], &[VrrpFault, DaemonStopped]),
    (&[VrrpFault], &[SourceMissing, NoInterface]),
    (&[VrrpNetwork, AdvertNotSent], &[SourceMissing]),
    (&[AdvertNotSent], &[AdvertNat]),
    (&[VrrpNetwork], &[VrrpFirewall]),
    (&[VipUnreachable], &[RpFilter]),
    (
        &[QuorumLost, NoUsableServer, ServerDown, NoServer],
        &[GcThresh3, NoRoute, NotConnected, CheckPort, CheckProtocol, QuorumUnreachable],
    ),
    (&[NoService, VipMissing], &[PortDiffers]),
    (&[ServiceMissing], &[DaemonStopped, TableConflict, UnknownScheduler]),
    (&[SyncUnconfirmed], &[SyncFirewall]),
    (&[NoListener, NotAccepting], &[TrackerFailed]),
    (&[VrrpFault, TrackerFailed], &[ShellSyntax, UnquotedCommand]),
    (&[NoListener, RipOnly], &[FamilyDiffers, NoRealServer]),
    (
        &[NoReplies],
        &[
            NatConntrack,
            NatGateway,
            VipFiltered,
            TunnelBroken,
            NoGateway,
            RpFilter,
            AsymmetricRoute,
            VipMask,
            Circle,
        ],
    ),
];

/// Sorts worst first, and removes duplicates and the hints that explain nothing.
pub(crate) fn rank(mut problems: Vec<Problem>) -> Vec<Problem> {
    let mut explaining: BTreeSet<_> = problems.iter().filter_map(|p| p.symptom_of.clone()).collect();
    for (symptoms, causes) in CAUSES {
        explaining.extend(link(&mut problems, symptoms, causes));
    }
    problems.retain(|problem| problem.severity != Severity::Hint);
    problems
        .sort_by_key(|p| (p.severity, !explaining.contains(&p.code), p.symptom_of.is_some(), p.code.clone()));
    // The configuration's warning adds nothing to the outage that it predicts.
    if problems.iter().any(|p| p.code == StrictNoAccept && p.severity == Severity::Critical) {
        problems.retain(|p| p.code != StrictNoAccept || p.severity == Severity::Critical);
    }
    let mut seen = BTreeSet::new();
    problems.retain(|p| seen.insert((p.code.clone(), p.subject.clone(), p.cause.clone())));
    problems
}

/// Raises the causes to the severity of the worst symptom, and returns their codes.
fn link(problems: &mut [Problem], symptoms: &[Code], causes: &[Code]) -> Vec<Code> {
    let worst = problems.iter().filter(|p| symptoms.contains(&p.code)).min_by_key(|p| p.severity);
    let Some(worst) = worst.cloned() else { return Vec::new() };
    let mut raised = Vec::new();
    for problem in problems.iter_mut() {
        if causes.contains(&problem.code) && problem.severity >= worst.severity {
            problem.severity = worst.severity;
            problem.effect.clone_from(&worst.effect);
            raised.push(problem.code.clone());
        }
    }
    for problem in problems {
        if symptoms.contains(&problem.code) && !raised.is_empty() {
            problem.symptom_of = raised.first().cloned();
        }
    }
    raised
}
