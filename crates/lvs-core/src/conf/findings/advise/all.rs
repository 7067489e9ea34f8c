//! Runs every kind of advice on a configuration.

use super::email::undeliverable_email;
use super::health_checks::{invalid_regexes, missing_health_check, note_detection_times, port_zero_checks};
use super::scripts::{unrunnable_check_programs, unrunnable_notify_scripts, unrunnable_tracked_scripts};
use super::services::{active_active_scheduler, fwmark_persistence, udp_inhibit, unreachable_quorum};
use super::vrrp::{exposed_passwords, missing_interfaces, strict_drops_packets, vrrp};
use crate::conf::findings::{Findings, both_roles, connection_sync, firewall};
use crate::conf::model::Config;
use crate::conf::syntax::Env;

/// Adds advice about a configuration. Host-specific checks run only if `env` describes a host.
pub(in crate::conf) fn advise(config: &Config, env: &Env, findings: &mut Findings) {
    let host = env.host.as_ref();
    findings.set_block(Some("vrrp_instance"));
    for instance in &config.instances {
        vrrp(config, instance, findings);
        strict_drops_packets(instance, findings);
        if let Some(host) = host {
            missing_interfaces(config, instance, host, findings);
        }
    }
    exposed_passwords(config, host, findings);
    connection_sync::note_missing_sync(config, findings);
    findings.set_block(None);
    undeliverable_email(config, findings);
    findings.set_block(Some("virtual_server"));
    for vs in &config.virtual_servers {
        unreachable_quorum(vs, findings);
        fwmark_persistence(vs, findings);
        missing_health_check(vs, findings);
        port_zero_checks(vs, findings);
        udp_inhibit(vs, findings);
        active_active_scheduler(config, vs, findings);
    }
    findings.set_block(None);
    if let Some(host) = host {
        unrunnable_check_programs(config, host, findings);
        unrunnable_tracked_scripts(config, host, findings);
        unrunnable_notify_scripts(config, host, findings);
        both_roles::warn(config, host, findings);
        findings.set_block(Some("vrrp_instance"));
        firewall::warn(config, host, findings);
        findings.set_block(None);
    }
    if let Some(validate) = env.regex {
        invalid_regexes(config, validate, findings);
    }
    findings.set_block(Some("virtual_server"));
    note_detection_times(config, findings);
    findings.set_block(None);
}
