//! The control socket of `tcpcheck watch`. A request is one line. The response is the line `ok` and a body, or an error message.

mod client;
mod request;
mod roll_state;
mod service_name;
mod silent_vip;
mod status;
mod unproven_service;
mod vip_report;

pub use client::{Client, ClientError, encode_response};
pub use request::{Guard, Request, RequestError, WARNING_PREFIX, rule_line};
pub use roll_state::{AddressDrain, CheckHistory, DrainOwner, FailureTimes, RollState};
pub use service_name::ServiceName;
pub use silent_vip::{CheckResult, SilentVip};
pub use status::{Check, Connections, Outage, Server, Service, Status, Symptom, UnusedCheck};
pub use unproven_service::UnprovenService;
pub use vip_report::VipReport;

pub use crate::server_selection::{DrainMode, Drained, InvalidServer};
