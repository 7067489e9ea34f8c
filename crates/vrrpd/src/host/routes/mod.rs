//! Routes and rules: what one owner has installed, and when to check that they still exist.

mod installed;
mod watch;

pub(super) use installed::InstalledLines;
pub(super) use watch::RouteWatch;
