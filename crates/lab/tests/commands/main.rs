//! Features that the commands share: their help, their use in scripts, shell completion and metrics over HTTP.

mod example_scripts;
mod help;
mod invalid_config;
mod json_keys;
mod metrics_listen;
mod nginx_limit;
mod readme;
mod recipes;
mod scripting;
mod shell_completion;
mod short_flags;
mod unix_rules;
