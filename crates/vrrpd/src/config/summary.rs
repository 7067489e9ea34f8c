//! Summarizes a configuration, so that `vrrpd check --plan` can compare the files with what the daemon has loaded.
//!
//! Whatever is not named goes into a digest, so a new setting is compared without a change here.

use std::collections::{BTreeMap, BTreeSet};

use lvs_core::conf::model::{HmacMode, Reference, Script};
use lvs_protocol::plan::{AdvertRules, Section, Setting, Settings, digest, digest_of_fields};

use super::{Choice, DaemonConfig, Spec, Vip};
use crate::protocol::packet::Version;

/// The member of the global section that exists if connections are synchronized.
pub(crate) const CONNECTION_SYNC: &str = "the connection sync";
/// The advertisement rule that covers the password.
const AUTHENTICATION: &str = "authentication";

/// Returns the summary.
pub(crate) fn summarize(config: &DaemonConfig) -> Settings {
    let scripts = config.tracked.scripts.iter().map(|script| (script.name.as_str(), script)).collect();
    let mut settings = Settings {
        global: global_section(config),
        commands: config.commands().map(digest).collect(),
        findings: config.findings.clone(),
        ..Settings::default()
    };
    for spec in &config.instances {
        let rules = advert_rules(spec);
        let mut section = instance_section(spec, &scripts);
        // `Debug` hides the keys.
        section.rest = digest(&(section.rest, &rules.keys, config.dumped_settings[&spec.name].to_string()));
        settings.sections.insert(spec.name.clone(), section);
        settings.trackers.insert(spec.name.clone(), tracker_digest(config, spec, &scripts));
        settings.advert_rules.insert(spec.name.clone(), rules);
    }
    settings
}

/// Returns true if an instance has another password or other keys than in `loaded`. Their files can change while the
/// options and keepalived.conf stay the same.
pub(crate) fn have_secrets_changed(config: &DaemonConfig, loaded: &Settings) -> bool {
    for spec in &config.instances {
        let Some(old) = loaded.advert_rules.get(&spec.name) else { continue };
        let new = advert_rules(spec);
        if old.keys != new.keys || old.matching.get(AUTHENTICATION) != new.matching.get(AUTHENTICATION) {
            return true;
        }
    }
    false
}

fn global_section(config: &DaemonConfig) -> Section {
    let DaemonConfig {
        // These are in the instances' sections, in `notify.global` or in tcpcheck's plan.
        instances: _,
        dumped_settings: _,
        lifecycle_scripts: _,
        balanced: _,
        // These are options, or no settings.
        compatibility: _,
        split_brain: _,
        no_connection_handover: _,
        no_template_repair: _,
        origin: _,
        findings: _,
        safeguards: _,
        static_config,
        sync_daemon,
        dynamic_interfaces,
        tracked,
        notify,
        realtime,
        link_delays,
        garp_intervals,
        dump_files,
    } = config;
    let of_host = (static_config, dynamic_interfaces, realtime, link_delays, garp_intervals, dump_files);
    let trackers = (&tracked.files, &tracked.processes, &tracked.bfd);

    let mut members = BTreeMap::new();
    let of_instance = config.instances.iter().find_map(|spec| spec.sync_daemon.as_ref());
    let is_default = config.safeguards.is_some_and(|chosen| chosen.sync_connections == Choice::Default);
    let implied = config.instances.first().filter(|_| is_default).map(Spec::implied_sync_daemon);
    if let Some(sync_daemon) = sync_daemon.as_ref().or(of_instance).or(implied.as_ref()) {
        members.insert(CONNECTION_SYNC.to_owned(), digest_of_fields(sync_daemon));
    }
    Section {
        members,
        rest: digest_of_fields(&(of_host, trackers, &notify.notify, &notify.global)),
        ..Section::default()
    }
}

fn instance_section(spec: &Spec, scripts: &BTreeMap<&str, &Script>) -> Section {
    let mut members = BTreeMap::new();
    for vip in &spec.vips {
        // The plan compares the interface with that in the daemon's status.
        members
            .insert(format!("VIP {}", vip.prefix.addr), digest(&Vip { dev: String::new(), ..vip.clone() }));
    }
    let mut tracked = Vec::new();
    for reference in spec.track.scripts.iter().chain(&spec.sync_group_track.scripts) {
        let Some(script) = scripts.get(reference.name.as_str()) else { continue };
        members.insert(format!("script {}", *script.name), digest_of_fields(script));
        tracked.push(describe_script(reference, script));
    }
    let named = BTreeMap::from([
        (Setting::Name, spec.name.clone()),
        (Setting::Vrid, spec.vrid.to_string()),
        (Setting::Interface, spec.interface.clone()),
        (Setting::Priority, spec.params.priority.to_string()),
        (Setting::TrackedScripts, if tracked.is_empty() { "none".to_owned() } else { tracked.join(", ") }),
    ]);
    Section { named, members, rest: digest_of_fields(&without_shown_settings(spec)) }
}

/// Returns a digest of the settings that can put an instance into FAULT.
fn tracker_digest(config: &DaemonConfig, spec: &Spec, scripts: &BTreeMap<&str, &Script>) -> u64 {
    let devices: BTreeSet<_> = spec.vips.iter().map(|vip| &vip.dev).collect();
    let links = (&spec.interface, spec.track_primary, spec.source, spec.track_source, devices);

    let references = spec.track.scripts.iter().chain(&spec.sync_group_track.scripts);
    let scripts: Vec<_> = references.map(|reference| scripts.get(reference.name.as_str())).collect();
    let tracked = &config.tracked;
    let definitions =
        (scripts, &config.notify.global.script_user, &tracked.files, &tracked.processes, &tracked.bfd);

    digest_of_fields(&(links, &spec.track, &spec.sync_group_track, definitions))
}

/// Describes a tracked script without its arguments, which may contain a password.
fn describe_script(reference: &Reference, script: &Script) -> String {
    let reverse = if reference.weight.reverse { " reverse" } else { "" };
    format!("{} ({}, weight {}{reverse})", *script.name, script.command.name(), reference.weight.value.value)
}

fn without_shown_settings(spec: &Spec) -> Spec {
    let mut rest = spec.clone();
    (rest.name, rest.interface, rest.vrid, rest.params.priority) = Default::default();
    (rest.vips, rest.advert_filter.vips, rest.track.scripts, rest.sync_group_track.scripts) =
        Default::default();
    // The global section has this.
    rest.sync_daemon = None;
    // This is an option, which only the daemon has applied.
    rest.follows_checks = false;
    rest
}

fn advert_rules(spec: &Spec) -> AdvertRules {
    let filter = &spec.advert_filter;
    let interval = (filter.version == Version::V2).then_some(filter.advert_interval.as_secs());
    let matching = [
        ("VRRP version or interval", digest_of_fields(&(filter.version, interval))),
        (AUTHENTICATION, digest_of_fields(&(filter.auth, &spec.ah_key))),
        ("multicast group or use of unicast", digest(&filter.peers.is_empty().then_some(spec.mcast_group))),
    ];
    let keys = spec.auth_hmac.iter().flat_map(|hmac| &hmac.keys);
    AdvertRules {
        matching: matching.map(|(name, digest)| (name.to_owned(), digest)).into(),
        keys: keys.map(|(id, key)| digest(&(id, key.expose()))).collect(),
        requires_signature: spec.auth_hmac.as_ref().is_some_and(|hmac| hmac.mode == HmacMode::Enforce),
    }
}
