//! `tcpcheck explain SERVER`: runs the checks of a real server once and shows each step with its timing.

mod advice;
mod command;
mod http_trace;
mod report;

pub(crate) use command::{ExplainArgs, run};
