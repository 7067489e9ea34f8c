//! The JSON of lvs-doctor, which lvs-doctor(8) documents. `lvs-doctor compare` and lvs-apply read it.

mod code;
mod problem;
mod report;
mod verdict;

pub use code::Code;
pub use problem::{Problem, Scope, Severity, Subject};
pub use report::{Director, Report, Status, Survival};
pub use verdict::{Service, Verdict};
