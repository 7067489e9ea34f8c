//! The default values of configuration keywords. The descriptions in `schema` quote them for the manual.

use std::net::{Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use super::{
    Check, CheckKind, Command, Dns, DnsType, Garp, Global, Http, Instance, Mail, Notify, Probe, RealServer,
    Script, SyncDaemon, Target, TrackFile, TrackProcess, Tracking, Udp, Url, VirtualServer, Weight,
};
use crate::addr::{Endpoint, Family};
use crate::conf::At;
use crate::ipvs::scheduler;
use crate::ipvs::table::{Forward, Protocol, Service};

/// The default `priority` of an instance.
pub(crate) const DEFAULT_PRIORITY: u8 = 100;
/// The default `unicast_ttl` of an instance.
pub(crate) const DEFAULT_UNICAST_TTL: u8 = 255;
/// The interface of a static address if there is neither `dev` nor `default_interface`.
pub(crate) const DEFAULT_STATIC_INTERFACE: &str = "eth0";
/// The persistence timeout if persistence is enabled without one.
pub(crate) const DEFAULT_PERSISTENCE_SECS: u32 = 360;
/// The default `weight` of a real server.
pub(crate) const DEFAULT_WEIGHT: u32 = 1;

impl Default for Global {
    fn default() -> Self {
        let (off, zero) = (At::assumed(false), At::assumed(Duration::ZERO));
        let ten = At::assumed(Duration::from_secs(10));
        Self {
            vmac_prefix: None,
            vmac_addr_prefix: None,
            router_id: None,
            script_user: None,
            script_group: None,
            script_security: off,
            all_groups: off,
            version: At::default(),
            v3_checksum_as_v2: off,
            strict: off,
            mcast_group4: At::assumed(Ipv4Addr::new(224, 0, 0, 18)),
            mcast_group6: At::assumed(Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x12)),
            skip_check_adv_addr: off,
            check_unicast_src: off,
            garp: Garp::default(),
            garp_interval: zero,
            gna_interval: zero,
            min_garp: off,
            lower_prio_no_advert: off,
            higher_prio_send_advert: off,
            down_timer_adverts: At::assumed(3),
            startup_delay: zero,
            delay_after_boot: zero,
            notify_priority_changes: off,
            dynamic_interfaces: off,
            default_interface: None,
            rt_priority: None,
            no_swap: off,
            max_auto_priority: At::assumed(0),
            min_auto_priority_delay: At::assumed(Duration::from_secs(1)),
            checker_rt_priority: None,
            checker_no_swap: off,
            notify_fifo: None,
            states_on_reload: off,
            vrrp_fifo: None,
            lvs_fifo: None,
            mail: Mail::default(),
            startup_script: None,
            shutdown_script: None,
            startup_timeout: ten,
            shutdown_timeout: ten,
            net_namespace: None,
            instance: None,
            use_pid_dir: off,
            data_use_instance: off,
            state_file_location: None,
            stats_file_location: None,
            json_file_location: None,
            umask: None,
            sync_daemon: None,
            timeouts: None,
            flush: off,
            flush_on_stop: At::default(),
            log_all_failures: off,
            rs_init_notifies: off,
        }
    }
}

impl Default for Garp {
    fn default() -> Self {
        let five = At::assumed(Duration::from_secs(5));
        let zero = At::assumed(Duration::ZERO);
        Self {
            master_delay: five,
            master_repeat: At::assumed(5),
            refresh: zero,
            refresh_repeat: At::assumed(1),
            lower_prio_delay: five,
            lower_prio_repeat: At::assumed(5),
            extra_if: zero,
            extra_all: false,
        }
    }
}

impl Garp {
    /// Returns a copy with every value marked as a default, for an instance to inherit.
    pub(crate) fn assumed(&self) -> Self {
        Self {
            master_delay: At::assumed(*self.master_delay),
            master_repeat: At::assumed(*self.master_repeat),
            refresh: At::assumed(*self.refresh),
            refresh_repeat: At::assumed(*self.refresh_repeat),
            lower_prio_delay: At::assumed(*self.lower_prio_delay),
            lower_prio_repeat: At::assumed(*self.lower_prio_repeat),
            extra_if: At::assumed(*self.extra_if),
            extra_all: self.extra_all,
        }
    }
}

impl SyncDaemon {
    /// Creates sync daemon settings with default options.
    pub(crate) fn new(interface: At<String>, instance: At<String>) -> Self {
        let (id, zero) = (At::assumed(Self::VRID), At::assumed(0));
        Self { interface, instance, id, max_len: zero, port: zero, ttl: At::assumed(0), group: None }
    }
}

impl Default for Mail {
    fn default() -> Self {
        Self {
            to: Vec::new(),
            from: None,
            server: None,
            port: At::assumed(25),
            timeout: At::assumed(Duration::from_secs(30)),
            helo: None,
            any: None,
            vrrp: None,
            checker: None,
            no_faults: At::default(),
        }
    }
}

impl Instance {
    pub(crate) fn new(name: At<String>, g: &Global) -> Self {
        Self {
            name,
            state: At::default(),
            interface: None,
            vrf: None,
            vrid: At::default(),
            version: At::default(),
            family: At::assumed(Family::Inet),
            v3_checksum_as_v2: At::assumed(*g.v3_checksum_as_v2),
            priority: At::assumed(DEFAULT_PRIORITY),
            advert_interval: At::assumed(Duration::from_secs(1)),
            authentication: None,
            auth_hmac: None,
            addresses: Vec::new(),
            excluded: Vec::new(),
            routes: Vec::new(),
            rules: Vec::new(),
            preempt: At::assumed(true),
            preempt_delay: At::default(),
            unicast: None,
            source: None,
            track_source: At::default(),
            mcast_group: At::assumed(g.mcast_group4.value.into()),
            garp: g.garp.assumed(),
            vmac: None,
            vmac_addresses: At::default(),
            accept: At::assumed(true),
            strict: At::assumed(*g.strict),
            track_primary: At::assumed(true),
            track: Tracking::default(),
            notify: Notify::new(g),
            lower_prio_no_advert: At::assumed(*g.lower_prio_no_advert),
            higher_prio_send_advert: At::assumed(*g.higher_prio_send_advert),
            down_timer_adverts: At::assumed(*g.down_timer_adverts),
            skip_check_adv_addr: At::assumed(*g.skip_check_adv_addr),
            promote_secondaries: At::default(),
            rx_buffer: None,
            debug: At::default(),
        }
    }
}

impl Notify {
    pub(crate) fn new(g: &Global) -> Self {
        Self { priority_changes: At::assumed(*g.notify_priority_changes), ..Self::default() }
    }
}

impl Script {
    pub(crate) fn new(name: At<String>) -> Self {
        let second = At::assumed(Duration::from_secs(1));
        Self {
            name,
            command: Command::default(),
            interval: second,
            timeout: second,
            weight: At::default(),
            rise: At::assumed(1),
            fall: At::assumed(1),
            init_fail: At::default(),
        }
    }
}

impl TrackFile {
    pub(crate) fn new(name: At<String>) -> Self {
        let weight = At::assumed(Weight { value: 1, reverse: false });
        Self { name, path: At::default(), weight, init: None }
    }
}

impl TrackProcess {
    pub(crate) fn new(name: At<String>) -> Self {
        Self {
            name,
            process: At::default(),
            param_match: None,
            weight: At::default(),
            quorum: At::assumed(1),
            quorum_max: None,
            fork_delay: At::default(),
            terminate_delay: At::default(),
            full_command: At::default(),
        }
    }
}

impl VirtualServer {
    /// Creates a virtual server for `target` with default settings and no real servers.
    pub(crate) fn new(target: At<Target>) -> Self {
        let family = match &target.value {
            Target::Addr(e) => Family::of(e.addr),
            _ => Family::Inet,
        };
        Self {
            target,
            family,
            mark_family: family,
            protocol: At::assumed(Protocol::Udp),
            delay_loop: At::assumed(Duration::from_secs(60)),
            scheduler: At::assumed(scheduler::DEFAULT.to_owned()),
            flags: At::default(),
            forward: At::assumed(Forward::Masq),
            persistence: None,
            granularity: At::assumed(Service::default_netmask(family)),
            engine: None,
            sorry: None,
            alpha: At::default(),
            omega: At::default(),
            quorum: At::assumed(1),
            hysteresis: At::default(),
            quorum_up: None,
            quorum_down: None,
            mail: None,
            ha_suspend: At::default(),
            virtualhost: None,
            real_servers: Vec::new(),
        }
    }
}

impl RealServer {
    /// Creates a real server with default settings and no health checks.
    pub(crate) fn new(endpoint: Endpoint, forward: Forward) -> Self {
        Self {
            endpoint: At::assumed(endpoint),
            written_port: endpoint.port,
            weight: At::assumed(DEFAULT_WEIGHT),
            forward: At::assumed(forward),
            upper: At::default(),
            lower: At::default(),
            inhibit_on_failure: At::default(),
            alpha: At::default(),
            notify_up: None,
            notify_down: None,
            mail: None,
            checks: Vec::new(),
        }
    }
}

impl Check {
    /// Creates a `TCP_CHECK` with default settings.
    pub(crate) fn new(target: Endpoint) -> Self {
        let minute = At::assumed(Duration::from_secs(60));
        Self {
            place: At::default(),
            kind: CheckKind::Tcp,
            probe: Probe {
                connect_to: At::assumed(target),
                bind_addr: None,
                bind_port: None,
                bind_if: None,
                mark: At::default(),
                timeout: At::assumed(Duration::from_secs(5)),
            },
            retry: At::assumed(1),
            retry_delay: At::assumed(Duration::from_secs(1)),
            interval: minute,
            warmup: minute,
            alpha: At::default(),
            log_all_failures: At::default(),
        }
    }

    /// Applies the defaults that depend on the check's type and interval.
    pub(crate) fn apply_defaults(&mut self) {
        let second = Duration::from_secs(1);
        let (retry, delay) = match self.kind {
            CheckKind::Misc(_) | CheckKind::File(_) | CheckKind::Bfd(_) => (0, second),
            CheckKind::Http(_) | CheckKind::Ssl(_) => (1, Duration::from_secs(3)),
            CheckKind::Dns(_) => (3, *self.interval),
            _ => (1, second),
        };
        let interval = *self.interval;
        let defaults = |at: &mut At<Duration>, value| {
            if !at.is_written() {
                *at = At::assumed(value);
            }
        };
        defaults(&mut self.retry_delay, delay);
        defaults(&mut self.warmup, interval);
        if !self.retry.is_written() {
            self.retry = At::assumed(retry);
        }
        if let CheckKind::Misc(misc) = &mut self.kind {
            defaults(&mut misc.timeout, interval);
        }
    }
}

impl Http {
    /// Creates HTTP settings without URLs and with the inherited `virtualhost`.
    pub fn new(virtualhost: Option<At<String>>) -> Self {
        let (version, off) = (At::default(), At::default());
        Self { version, virtualhost, sni: off, sni_name: None, fast_recovery: off, urls: Vec::new() }
    }
}

impl Default for Url {
    fn default() -> Self {
        Self {
            path: At::assumed("/".to_owned()),
            digest: None,
            status: Vec::new(),
            virtualhost: None,
            regex: None,
            regex_no_match: At::default(),
            regex_options: Vec::new(),
            regex_min_offset: At::default(),
            regex_max_offset: None,
        }
    }
}

impl Default for Udp {
    fn default() -> Self {
        Self { payload: None, reply: None, min_reply: At::default(), max_reply: At::assumed(255) }
    }
}

impl Default for Dns {
    fn default() -> Self {
        Self { kind: At::assumed(DnsType::Soa), name: At::assumed(".".to_owned()) }
    }
}
