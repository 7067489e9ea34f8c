//! Runs the rules that need the whole configuration, in order.

use super::duplicate_blocks::{drop_duplicates, reject_duplicate_vrids};
use super::email::undeliverable_email;
use super::health_checks::{invalid_regexes, missing_health_check, note_detection_times, port_zero_checks};
use super::ineffective_trackers::{ineffective_weights, untracked_scripts};
use super::lvs_sync_daemon::sync_daemon;
use super::missing_on_host::{
    missing_interfaces, unrunnable_check_programs, unrunnable_notify_scripts, unrunnable_tracked_scripts,
};
use super::persistence::fwmark_persistence;
use super::priority_and_preempt::default_priority;
use super::protocol_and_scheduler::{active_active_scheduler, udp_inhibit};
use super::quorum::unreachable_quorum;
use super::readable_password::exposed_passwords;
use super::strict_mode::strict_drops_packets;
use super::sync_group_members::{groups_of_one, members};
use super::sync_group_weights::ignore_weights;
use super::vips::{missing_vips, too_many_vips, vip_placement};
use super::{
    director_as_real_server, firewall_drops_vrrp, health_checks, lvs_sync_daemon, track_references,
    virtual_servers, vmac_names,
};
use crate::compatibility::Compatibility;
use crate::conf::Env;
use crate::conf::findings::Findings;
use crate::conf::model::Config;
use crate::conf::schema::block_names::{
    BFD, INSTANCE, SCRIPT, SERVER, SERVER_GROUP, SYNC_GROUP, TRACK_FILE, TRACK_PROCESS,
};

/// Validates and resolves all references between blocks.
pub(in crate::conf) fn resolve(findings: &mut Findings, config: &mut Config, compatibility: Compatibility) {
    let left = &mut config.left_out;
    drop_duplicates(findings, INSTANCE, &mut config.instances, left, |i| &i.name);
    drop_duplicates(findings, SCRIPT, &mut config.scripts, left, |s| &s.name);
    drop_duplicates(findings, TRACK_FILE, &mut config.track_files, left, |f| &f.name);
    drop_duplicates(findings, TRACK_PROCESS, &mut config.track_processes, left, |p| &p.name);
    drop_duplicates(findings, BFD, &mut config.bfd_sessions, left, |b| &b.name);
    drop_duplicates(findings, SYNC_GROUP, &mut config.sync_groups, left, |g| &g.name);
    drop_duplicates(findings, SERVER_GROUP, &mut config.server_groups, left, |g| &g.name);
    findings.set_block(Some(INSTANCE));
    too_many_vips(findings, &mut config.instances, &mut config.left_out);
    reject_duplicate_vrids(findings, &mut config.instances, &mut config.left_out);
    vmac_names::leave_out_shared(findings, &mut config.instances, &mut config.left_out);
    vmac_names::drop_duplicate_names(findings, &mut config.instances);
    vmac_names::set_names(config);
    track_references::resolve(findings, config, compatibility);
    members(findings, config);
    groups_of_one(findings, config);
    ignore_weights(findings, config);
    sync_daemon(findings, config);
    findings.set_block(Some(SERVER));
    health_checks::drop_undefined_references(findings, config);
    virtual_servers::resolve_virtual_servers(findings, config);
}

/// Adds advice about a configuration. Host-specific checks run only if `env` describes a host.
pub(in crate::conf) fn advise(config: &Config, env: &Env, findings: &mut Findings) {
    let host = env.host.as_ref();
    findings.set_block(Some("vrrp_instance"));
    for instance in &config.instances {
        missing_vips(config, instance, findings);
        default_priority(instance, findings);
        vip_placement(instance, findings);
        ineffective_weights(config, instance, findings);
        strict_drops_packets(instance, findings);
        if let Some(host) = host {
            missing_interfaces(config, instance, host, findings);
        }
    }

    untracked_scripts(config, findings);
    exposed_passwords(config, host, findings);
    lvs_sync_daemon::note_missing_sync(config, findings);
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
        director_as_real_server::warn(config, host, findings);
        findings.set_block(Some("vrrp_instance"));
        firewall_drops_vrrp::warn(config, host, findings);
        findings.set_block(None);
    }
    if let Some(validate) = env.regex {
        invalid_regexes(config, validate, findings);
    }

    findings.set_block(Some("virtual_server"));
    note_detection_times(config, findings);
    findings.set_block(None);
}
