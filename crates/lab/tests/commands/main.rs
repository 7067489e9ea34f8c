//! Features that the commands share: dynamic shell completion and metrics over HTTP.

mod invalid_config;
mod metrics_listen;
mod shell_completion;
