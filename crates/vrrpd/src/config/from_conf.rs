//! Converts a parsed keepalived.conf into a [`DaemonConfig`].

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::model::{self, Broadcast, InitialState, Reference, Tracking, VrrpVersion};
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{At, Config};
use lvs_core::runtime::daemon::dump_files::DumpFiles;
use lvs_core::runtime::notify::startup_shutdown::LifecycleScripts;
use lvs_core::sys::rtnl::Address;
use lvs_protocol::plan::KnownFindings;

use super::dumped_settings;
use super::routes_and_rules::Gateways;
use super::{Balanced, DaemonConfig, GarpIntervals, IpLine, LinkDelay, Spec, StaticConfig, Vip, Vmac};
use crate::config::RealtimeConfig;
use crate::config::notify::NotifyConfig;
use crate::config::notify::SubjectKind;
use crate::config::split_brain_mode;
use crate::protocol::packet::{AUTH_DATA, Auth, Version};
use crate::protocol::params::{Garp, OwnerElection, Params};
use crate::protocol::validate::{AdvertFilter, Peer};
use crate::script_lookup::Programs;
use crate::track::watch::TrackedBlocks;
use crate::track::{Kind, priority};

/// Extracts the settings that vrrpd uses from a parsed configuration.
pub fn from_keepalived_conf(config: &Config, compatibility: Compatibility) -> DaemonConfig {
    let (global, gateways) = (&config.global, Gateways::of(config));

    DaemonConfig {
        compatibility,
        origin: None,
        findings: KnownFindings::default(),
        dump_files: DumpFiles::default(),
        dumped_settings: config
            .instances
            .iter()
            .map(|i| (i.name.as_str(), dumped_settings::of(config, i)))
            .collect(),
        instances: config.instances.iter().map(|i| spec(config, i, &gateways)).collect(),
        static_config: StaticConfig {
            addresses: config.static_addresses.iter().map(|s| vip_on(&s.address, &s.address.dev)).collect(),
            ip_lines: IpLine::all(&config.static_routes, &config.static_rules, &gateways),
        },
        lifecycle_scripts: if compatibility.daemons_run_lifecycle_scripts() {
            LifecycleScripts::new(config, Tool::Vrrpd)
        } else {
            LifecycleScripts::default()
        },
        tracked: TrackedBlocks { programs: Programs::new(compatibility), ..tracked_blocks(config) },
        notify: NotifyConfig { programs: Programs::new(compatibility), ..scripts(config) },
        realtime: RealtimeConfig {
            priority: global.rt_priority.as_ref().map(|p| p.value),
            max_auto_priority: *global.max_auto_priority,
            min_auto_priority_delay: *global.min_auto_priority_delay,
            no_swap: *global.no_swap,
        },
        safeguards: None,
        sync_daemon: global.sync_daemon.clone().filter(|d| d.instance.is_empty()),
        balanced: Balanced::of(config),
        dynamic_interfaces: *global.dynamic_interfaces,
        link_delays: config.link_delays.iter().map(link_delay).collect(),
        garp_intervals: GarpIntervals {
            default: [*global.garp_interval, *global.gna_interval],
            groups: config.garp_groups.iter().map(garp_group).collect(),
        },
        split_brain: split_brain_mode::Mode::default(),
        no_connection_handover: false,
        no_template_repair: false,
    }
}

fn link_delay(delay: &model::LinkDelay) -> LinkDelay {
    LinkDelay { interface: delay.interface.value.clone(), down: *delay.down, up: *delay.up }
}

fn garp_group(group: &model::GarpGroup) -> (Vec<String>, [Duration; 2]) {
    let names = group.interfaces.iter().map(|name| name.value.clone());
    (names.collect(), [*group.garp_interval, *group.gna_interval])
}

fn scripts(config: &Config) -> NotifyConfig {
    let instances =
        config.instances.iter().map(|i| (SubjectKind::Instance, i.name.value.clone(), i.notify.clone()));
    let groups =
        config.sync_groups.iter().map(|g| (SubjectKind::Group, g.name.value.clone(), g.notify.clone()));
    let mut global = config.global.clone();
    if config.instances.is_empty() && !config.virtual_servers.is_empty() {
        // tcpcheck starts the one reader of the shared FIFO.
        global.notify_fifo = None;
    }
    NotifyConfig { notify: instances.chain(groups).collect(), global, ..NotifyConfig::default() }
}

/// Returns the tracker blocks that at least one instance or sync group references.
fn tracked_blocks(config: &Config) -> TrackedBlocks {
    let instances = config.instances.iter().map(|i| &i.track);
    let all: Vec<&Tracking> = instances.chain(config.sync_groups.iter().map(|g| &g.track)).collect();
    let names = |list: fn(&Tracking) -> &Vec<Reference>| -> Vec<&str> {
        all.iter().flat_map(|t| list(t)).map(|r| r.name.as_str()).collect()
    };
    let (scripts, files, processes) = (names(|t| &t.scripts), names(|t| &t.files), names(|t| &t.processes));
    let bfd = names(|t| &t.bfd);
    TrackedBlocks {
        scripts: config.scripts.iter().filter(|s| scripts.contains(&s.name.as_str())).cloned().collect(),
        files: config.track_files.iter().filter(|f| files.contains(&f.name.as_str())).cloned().collect(),
        processes: config
            .track_processes
            .iter()
            .filter(|p| processes.contains(&p.name.as_str()))
            .cloned()
            .collect(),
        bfd: config.bfd_sessions.iter().filter(|b| bfd.contains(&b.name.as_str())).cloned().collect(),
        global: config.global.clone(),
        ..TrackedBlocks::default()
    }
}

fn owner_election(instance: &model::Instance) -> OwnerElection {
    match *instance.state {
        InitialState::Backup => OwnerElection::AtStartAndAfterFault,
        InitialState::Master => OwnerElection::AfterFault,
    }
}

fn provisional_trackers(own: &Tracking, group: &Tracking) -> Vec<(Kind, String)> {
    let all = priority::references(own).chain(priority::references(group));
    let provisional = all.filter(|(_, tracker)| tracker.is_provisional);
    provisional.map(|(kind, tracker)| (kind, tracker.name.value.clone())).collect()
}

fn spec(config: &Config, instance: &model::Instance, gateways: &Gateways) -> Spec {
    let interface = instance.interface.as_ref().map(|i| i.value.clone()).unwrap_or_default();
    let group = config.sync_groups.iter().find(|g| g.members.iter().any(|m| m.value == instance.name.value));
    let version = version(*instance.version);
    let sync_group_track = group.map(|g| g.track.clone()).unwrap_or_default();

    Spec {
        name: instance.name.value.clone(),
        interface: interface.clone(),
        vrid: *instance.vrid,
        family: *instance.family,
        params: Params {
            version,
            priority: *instance.priority,
            advert_interval: *instance.advert_interval,
            down_timer_adverts: *instance.down_timer_adverts,
            preempt: *instance.preempt,
            preempt_delay: *instance.preempt_delay,
            startup_delay: *config.global.startup_delay,
            delay_after_boot: *config.global.delay_after_boot,
            garp: garp(&instance.garp, *config.global.min_garp),
            lower_prio_no_advert: *instance.lower_prio_no_advert,
            in_sync_group: group.is_some(),
            unicast: instance.unicast.as_ref().is_some_and(|u| !u.peers.is_empty()),
            use_vmac: instance.vmac.is_some(),
            owner_election: owner_election(instance),
        },
        advert_filter: advert_filter(config, instance, version),
        old_checksum: instance.unicast.as_ref().and_then(|u| u.old_checksum).is_some_and(|old| *old),
        pseudo_header: !*instance.v3_checksum_as_v2,
        ah_key: ah(instance).map(|a| a.password.value.clone()),
        auth_hmac: instance.auth_hmac.clone(),
        mcast_group: *instance.mcast_group,
        unicast_ttl: instance.unicast.as_ref().map_or(255, |u| *u.ttl),
        source: instance.source.as_ref().map(|s| s.value),
        track_source: *instance.track_source,
        fault_no_peer: instance.unicast.as_ref().is_some_and(|u| *u.fault_no_peer),
        track: instance.track.clone(),
        follows_checks: false,
        other_links: other_links(config, instance, &interface),
        sync_group: group.map(|g| g.name.value.clone()),
        provisional_trackers: provisional_trackers(&instance.track, &sync_group_track),
        sync_group_track,
        vips: vips(instance, &interface),
        xmit_base: instance.vmac.as_ref().is_some_and(|v| *v.xmit_base),
        vmac: instance.vmac.as_ref().map(|v| Vmac {
            name: v.name.value.clone(),
            mac: *v.mac,
            base: interface.clone(),
            group: v.group.as_ref().map(|g| g.value.clone()),
        }),
        address_vmacs: address_vmacs(instance),
        garp_extra_all: instance.garp.extra_all,
        ip_lines: IpLine::all(&instance.routes, &instance.rules, gateways),
        sync_daemon: config.global.sync_daemon.clone().filter(|d| *d.instance == *instance.name),
        track_primary: *instance.track_primary,
        rx_buffer: instance.rx_buffer.as_ref().and_then(|b| usize::try_from(b.value).ok()),
        promote_secondaries: *instance.promote_secondaries,
        accept: *instance.accept,
    }
}

fn version(version: VrrpVersion) -> Version {
    match version {
        VrrpVersion::V2 => Version::V2,
        VrrpVersion::V3 => Version::V3,
    }
}

fn garp(garp: &model::Garp, is_minimal: bool) -> Garp {
    let zero = Duration::ZERO;
    let full = Garp {
        master_repeat: *garp.master_repeat,
        master_delay: *garp.master_delay,
        refresh: *garp.refresh,
        refresh_repeat: *garp.refresh_repeat,
        lower_prio_repeat: *garp.lower_prio_repeat,
        lower_prio_delay: *garp.lower_prio_delay,
        extra_if: *garp.extra_if,
    };
    if is_minimal {
        Garp { master_repeat: 1, master_delay: zero, lower_prio_repeat: 1, lower_prio_delay: zero, ..full }
    } else {
        full
    }
}

fn advert_filter(config: &Config, instance: &model::Instance, version: Version) -> AdvertFilter {
    let family = *instance.family;
    let peers = instance.unicast.iter().flat_map(|u| &u.peers);
    // The old checksum exists only for IPv4, and always used the global group instead of `mcast_dst_ip`.
    let has_old = version == Version::V3 && family == Family::Inet;
    let never = |u: &model::Unicast| u.old_checksum.is_some_and(|old| !*old);
    let accepts_old = instance.unicast.as_ref().is_some_and(|u| !u.peers.is_empty() && !never(u));
    AdvertFilter {
        version,
        advert_interval: *instance.advert_interval,
        auth: match &instance.authentication {
            Some(_) if version == Version::V2 && family == Family::Inet6 => Auth::Other(1),
            Some(_) if ah(instance).is_some() => Auth::Other(2),
            Some(a) if version == Version::V2 => Auth::Pass(password(&a.password)),
            _ => Auth::None,
        },
        vips: instance.addresses.iter().map(|a| a.prefix.addr).filter(|a| Family::of(*a) == family).collect(),
        peers: peers
            .map(|p| Peer {
                addr: *p.addr,
                min_ttl: p.min_ttl.unwrap_or(0),
                max_ttl: p.max_ttl.unwrap_or(u8::MAX),
            })
            .collect(),
        check_source: instance.unicast.as_ref().is_some_and(|u| *u.check_src),
        old_checksum_group: (has_old && accepts_old).then(|| (*config.global.mcast_group4).into()),
    }
}

/// Returns the authentication block if it selects `auth_type AH`, which exists only for VRRPv2 over IPv4.
fn ah(instance: &model::Instance) -> Option<&model::Authentication> {
    let has_it = *instance.version == VrrpVersion::V2 && *instance.family == Family::Inet;
    instance.authentication.as_ref().filter(|a| a.ah && has_it)
}

/// Truncates or zero-pads a password to the size of the authentication field.
fn password(text: &At<Vec<u8>>) -> [u8; AUTH_DATA] {
    std::array::from_fn(|i| text.get(i).copied().unwrap_or(0))
}

/// Returns the distinct VMACs of addresses with `use_vmac`, except the instance's own VMAC.
fn address_vmacs(instance: &model::Instance) -> Vec<Vmac> {
    let mut vmacs: Vec<Vmac> = Vec::new();
    let own = instance.vmac.as_ref().map(|v| v.name.as_str());
    for address in instance.addresses.iter().chain(&instance.excluded) {
        let Some(v) = address.vmac.as_ref().filter(|v| own != Some(&v.name)) else { continue };
        if !vmacs.iter().any(|known| known.name == v.name) {
            vmacs.push(Vmac {
                name: v.name.clone(),
                mac: v.mac,
                base: address.dev.value.clone(),
                group: None,
            });
        }
    }
    vmacs
}

/// Returns the instance's addresses without duplicates.
fn vips(instance: &model::Instance, interface: &str) -> Vec<Vip> {
    let mut vips: Vec<Vip> = Vec::new();
    for address in instance.addresses.iter().chain(&instance.excluded) {
        let new = vip(address, interface, instance);
        if !vips.iter().any(|v| v.dev == new.dev && v.prefix == new.prefix) {
            vips.push(new);
        }
    }
    vips
}

/// Returns the other interfaces that an instance's addresses, routes and rules use, including the static ones of its
/// `track_group`. `no_track` entries are ignored, and so are multipath routes, as in keepalived. For an address on a
/// VMAC the parent interface is returned.
fn other_links(config: &Config, instance: &model::Instance, own: &str) -> Vec<String> {
    let is_tracked = |name: &Option<At<String>>| {
        let group = config.track_groups.iter().find(|group| Some(&group.name) == name.as_ref());
        group.is_some_and(|group| group.members.contains(&instance.name))
    };
    let static_addresses =
        config.static_addresses.iter().filter(|a| is_tracked(&a.track_group)).map(|a| &a.address);
    let static_routes = config.static_routes.iter().filter(|r| is_tracked(&r.track_group));
    let static_rules = config.static_rules.iter().filter(|r| is_tracked(&r.track_group));
    let addresses =
        instance.addresses.iter().chain(&instance.excluded).chain(static_addresses).filter(|a| !a.no_track);
    let lines = IpLine::all(
        instance.routes.iter().chain(static_routes),
        instance.rules.iter().chain(static_rules),
        &Gateways::default(),
    );
    let vmac = instance.vmac.as_ref().map(|v| v.name.as_str());
    let mut other_links: Vec<String> = addresses
        .map(|a| a.dev.as_str())
        .chain(lines.iter().filter(|line| !line.no_track).flat_map(|line| line.entry.interfaces()))
        .filter(|dev| !dev.is_empty() && *dev != own && Some(*dev) != vmac)
        .map(str::to_owned)
        .collect();
    other_links.sort();
    other_links.dedup();
    other_links
}

fn vip(address: &model::Address, interface: &str, instance: &model::Instance) -> Vip {
    let dev = if address.dev.is_empty() { interface } else { &address.dev };
    // An address on the instance's interface moves to its VMAC, but only if it has the VMAC's address family.
    let moves = dev == interface && Family::of(address.prefix.addr) == *instance.family;
    let dev = instance.vmac.as_ref().filter(|_| moves).map_or(dev, |v| &v.name);
    vip_on(address, address.vmac.as_ref().map_or(dev, |v| &v.name))
}

fn vip_on(address: &model::Address, dev: &str) -> Vip {
    let six = address.prefix.addr.is_ipv6();
    let set = [
        (six, Address::NODAD),
        (address.home, Address::HOME),
        (address.mngtmpaddr, Address::MNGTMPADDR),
        (address.noprefixroute, Address::NOPREFIXROUTE),
        (address.autojoin, Address::AUTOJOIN),
    ];
    Vip {
        dev: dev.to_owned(),
        prefix: *address.prefix,
        broadcast: address.broadcast.as_ref().and_then(|b| broadcast(b.value, *address.prefix)),
        label: address.label.as_ref().map(|l| l.value.clone()),
        scope: *address.scope,
        peer: address.peer.as_ref().map(|p| p.addr),
        flags: set.iter().filter(|(on, _)| *on).map(|(_, bit)| bit).sum(),
        preferred: address.preferred_lft.as_ref().map(|p| p.value),
        no_track: address.no_track,
    }
}

fn broadcast(broadcast: Broadcast, prefix: lvs_core::addr::Prefix) -> Option<Ipv4Addr> {
    let (IpAddr::V4(zeros), IpAddr::V4(ones)) = (prefix.network(), prefix.broadcast()) else { return None };
    Some(match broadcast {
        Broadcast::Address(a) => a,
        Broadcast::Ones => ones,
        Broadcast::Zeros => zeros,
    })
}
