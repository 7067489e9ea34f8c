//! Messages that are collected while the configuration is loaded, and reported afterwards.

use log::Level;

/// Messages with their log levels. They go to the terminal if logging has not started yet.
pub(crate) type LogLines = Vec<(Level, String)>;
