//! Schedules as values: their text form, their generation from a seed, and shrinking.

mod action;
pub(crate) mod config;
mod generate;
mod job;
mod job_site;
mod keywords;
mod schedule;
mod settings;
mod shrink;
mod site;
pub(crate) mod topology;

pub use action::{Action, Corruption, DaemonOp, DrainMode, HostOp, UpDown};
pub use generate::{JOB_INCIDENTS, Mode, endurance_round, generate};
pub use job::{Job, Place, RollEnd, Sysctl, Tool};
pub use job_site::Service;
pub use keywords::ParseError;
pub use schedule::{Schedule, Step};
pub use settings::{Layout, Setting, Settings, Software, Tracking};
pub use shrink::shrink;
pub use site::{ScriptFile, SiteOp};
pub use topology::{Director, Instance, Node, Program, Server};

pub(crate) use job_site::{JobSite, Weights};
pub(crate) use keywords::keywords;
pub(crate) use settings::{SCRIPT_WEIGHT, VirtualService};
