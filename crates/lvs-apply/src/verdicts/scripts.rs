//! Reports the new scripts that vrrpd would ignore. The diagnoses cannot, because both read the edited files.

use super::{Code, Level, Verdict};
use crate::director::Director;

pub(crate) fn evaluate(director: &Director) -> Vec<Verdict> {
    let mut verdicts = Vec::new();
    for why in &director.vips.unusable_scripts {
        let verdict = Code::Script.at(Level::Failure, format!("vrrpd would ignore a new script: {why}"));
        verdicts
            .push(verdict.with_help("install it on this director, or correct its path, user or permissions"));
    }
    verdicts
}
