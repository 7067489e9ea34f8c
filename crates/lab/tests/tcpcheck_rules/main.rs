//! `tcpcheck watch --rules`: the admin edits and saves the table as if no server had failed.

mod bad_input;
mod check_options;
mod checks;
mod directors;
mod edits;
mod fail_open;
mod hashing;
mod old_scripts;
mod options_file;
mod other_programs;
mod quiescent;
mod random_runbooks;
mod reload_result;
mod reset_after;
mod rules_file;
mod safeguards;
mod save;
mod service_settings;
mod site;
mod smtp;
mod stopped_daemon;
mod suspect_after;
mod vip_probes;
mod web_site;
