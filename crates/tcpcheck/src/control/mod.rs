//! The daemon's control socket and its responses. A request is one line and gets one response.

pub(crate) mod drain_request;
pub(crate) mod entries;
pub(crate) mod metrics;
pub(crate) mod readiness;
pub(crate) mod roll_state;
pub(crate) mod services_json;
pub(crate) mod settings_json;
mod socket;
pub(crate) mod spare_capacity;
pub(crate) mod status_json;

pub(crate) use socket::{listen, result};
