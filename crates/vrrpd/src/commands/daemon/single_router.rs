//! Configures one virtual router from command-line options instead of a file.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::Args;
use lvs_core::addr::{Family, Prefix};
use lvs_core::conf::At;
use lvs_core::conf::model::{Reference, Tracking, Weight};
use lvs_core::runtime::cli::{dynamic_candidates, interfaces};
use lvs_core::sys::file;
use lvs_core::time::parse_duration;

use super::validate_options::read_host;
use crate::config::{Choice, DaemonConfig, Safeguards, Spec, Vip};
use crate::host::vip_subnets;
use crate::protocol::packet::{Auth, Version};
use crate::protocol::params::Params;
use crate::protocol::validate::AdvertFilter;

const MAX_PASSWORD_FILE_BYTES: usize = 4096;
const PASSWORD_BYTES: usize = 8;

// The headings of the help.
pub(in crate::commands) const ROUTER: &str = "Options of the daemon";
const PROTOCOL: &str = "VRRP protocol";

/// The options that configure one virtual router without a file.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = ROUTER)]
pub(in crate::commands) struct RouterArgs {
    /// Run one virtual router on this interface, without a configuration file
    #[arg(long, value_name = "IFACE", conflicts_with = "config", requires_all = ["vrid", "vip"], add = dynamic_candidates(interfaces))]
    pub(in crate::commands) interface: Option<String>,
    /// The virtual router ID: the same on all hosts that share the VIPs, and unique on the LAN
    #[arg(long, value_name = "1-255", value_parser = clap::value_parser!(u8).range(1..), requires = "interface")]
    vrid: Option<u8>,
    /// The priority of this host; the highest one becomes master
    #[arg(long, value_name = "1-255", default_value_t = 100, value_parser = clap::value_parser!(u8).range(1..))]
    priority: u8,
    /// An address to hold while master (repeatable); one in the subnet of another interface goes there. The first one selects VRRP over IPv4 or IPv6, so its family must be
    /// the same on all hosts
    #[arg(long, value_name = "ADDR/32", requires = "interface")]
    pub(in crate::commands) vip: Vec<Prefix>,
    /// Seconds between advertisements, such as 1 or 0.1s; version 2 takes whole seconds
    #[arg(long, value_name = "TIME", default_value = "1", value_parser = interval, help_heading = PROTOCOL)]
    #[arg(hide_short_help = true)]
    interval: Duration,
    /// Use VRRP version 3 over IPv4 (IPv6 always uses it)
    #[arg(long, help_heading = PROTOCOL, hide_short_help = true)]
    v3: bool,
    /// The VRRP version 2 password; only the first 8 bytes count
    #[arg(long, value_name = "TEXT", help_heading = PROTOCOL, hide_short_help = true)]
    password: Option<String>,
    /// Read the password from the first line of this file, to keep it out of the process list
    #[arg(long, value_name = "FILE", requires = "interface", conflicts_with = "password", help_heading = PROTOCOL)]
    #[arg(hide_short_help = true)]
    password_file: Option<PathBuf>,
    /// Do not take the VIPs from a master with a lower priority
    #[arg(long)]
    nopreempt: bool,
    /// Keep a copy of the IPVS connections on the backup, so that they survive a crash of the master [default: while a
    /// VIP has a service, and no other program runs a sync daemon]
    #[arg(long, requires = "interface", conflicts_with = "config", hide_short_help = true)]
    sync_connections: bool,
    /// Keep no such copy
    #[arg(long, requires = "interface", conflicts_with_all = ["config", "sync_connections"], hide_short_help = true)]
    no_sync_connections: bool,
}

/// Why options that the parser has accepted describe no virtual router.
#[derive(Debug, thiserror::Error)]
pub(in crate::commands) enum InvalidRouter {
    #[error("--vip {0}: a VIP is a single address: write {host}", host = Prefix::host(.0.addr))]
    Subnet(Prefix),
    #[error("--password: version 3 has none, and IPv6 is always version 3: leave it out")]
    Password,
    #[error("--interval: version 2 supports whole seconds only; use --v3")]
    Interval,
}

impl InvalidRouter {
    /// Returns the option or value that must change.
    pub(in crate::commands) fn word(&self) -> String {
        match self {
            Self::Subnet(vip) => vip.to_string(),
            Self::Password => "--password".to_owned(),
            Self::Interval => "--interval".to_owned(),
        }
    }
}

/// Parses an interval within the range that an advertisement can encode.
fn interval(text: &str) -> Result<Duration> {
    let duration = parse_duration(text).map_err(|e| anyhow!("{e}"))?;
    let fits = (10..=40_950).contains(&duration.as_millis());
    ensure!(fits, "an interval is 10 ms to 40.95 s");
    Ok(duration)
}

impl RouterArgs {
    pub(in crate::commands) fn config(&self) -> Result<DaemonConfig> {
        let (Some(interface), Some(vrid)) = (&self.interface, self.vrid) else {
            bail!("--interface, --vrid and --vip are needed without --config");
        };
        self.validate()?;
        Ok(DaemonConfig {
            instances: vec![self.spec(interface, vrid, self.auth()?)],
            safeguards: Some(Safeguards {
                sync_connections: self.sync_choice(),
                follow_checks: Choice::Default,
            }),
            ..DaemonConfig::default()
        })
    }

    pub(super) fn sync_choice(&self) -> Choice {
        Choice::of(self.sync_connections, self.no_sync_connections)
    }

    pub(in crate::commands) fn validate(&self) -> Result<(), InvalidRouter> {
        if let Some(subnet) = self.vip.iter().find(|vip| !vip.is_host()) {
            return Err(InvalidRouter::Subnet(*subnet));
        }
        match self.version() {
            Version::V3 if self.password.is_some() || self.password_file.is_some() => {
                Err(InvalidRouter::Password)
            }
            Version::V2 if self.interval.subsec_nanos() != 0 => Err(InvalidRouter::Interval),
            _ => Ok(()),
        }
    }

    /// Returns the address family of the advertisements.
    pub(super) fn family(&self) -> Family {
        self.vip.first().map_or(Family::Inet, |vip| Family::of(vip.addr))
    }

    fn version(&self) -> Version {
        if self.v3 || self.family() == Family::Inet6 { Version::V3 } else { Version::V2 }
    }

    pub(in crate::commands) fn auth(&self) -> Result<Auth> {
        let password = match (&self.password, &self.password_file) {
            (Some(text), _) => text.as_bytes().to_vec(),
            (None, Some(path)) => {
                let option = format!("--password-file {}", path.display());
                let bytes = file::read_input(path, MAX_PASSWORD_FILE_BYTES).context(option.clone())?;
                let line: Vec<u8> = bytes.into_iter().take_while(|byte| !b"\r\n".contains(byte)).collect();
                ensure!(!line.is_empty(), "{option}: its first line is empty; write the password there");
                // Trimming the line would split a pair whose other host runs an earlier release.
                if let Some(what) = invisible_part(&line) {
                    log::warn!("{option}: {what} is part of the password; use the same bytes on all routers");
                }
                line
            }
            (None, None) => return Ok(Auth::None),
        };
        Ok(Auth::Pass(std::array::from_fn(|i| password.get(i).copied().unwrap_or(0))))
    }

    fn spec(&self, interface: &str, vrid: u8, auth: Auth) -> Spec {
        let (family, version) = (self.family(), self.version());
        let group: IpAddr = match family {
            Family::Inet => [224, 0, 0, 18].into(),
            Family::Inet6 => [0xff02, 0, 0, 0, 0, 0, 0, 0x12].into(),
        };
        let params = Params {
            version,
            priority: self.priority,
            advert_interval: self.interval,
            preempt: !self.nopreempt,
            ..Params::default()
        };
        let vips: Vec<IpAddr> =
            self.vip.iter().map(|v| v.addr).filter(|a| Family::of(*a) == family).collect();
        let advert_filter = AdvertFilter {
            version,
            advert_interval: self.interval,
            auth,
            vips,
            peers: Vec::new(),
            check_source: false,
            old_checksum_group: None,
        };
        let host = read_host();
        let home = |vip: &Prefix| host.as_ref().and_then(|host| vip_subnets::home(vip.addr, interface, host));
        let vips = self.vip.iter().map(|vip| Vip::plain(home(vip).unwrap_or(interface), *vip)).collect();
        let interfaces = self.vip.iter().filter_map(home).map(demoting_interface).collect();
        let spec = Spec::new(&format!("vrid-{vrid}"), interface, vrid, group, params, advert_filter, vips);
        Spec {
            sync_daemon: self.sync_connections.then(|| spec.implied_sync_daemon()),
            track: Tracking { interfaces, ..Tracking::default() },
            ..spec
        }
    }
}

/// Tracks the interface of a VIP, so that its loss gives priority 1. A fault would take all VIPs off both directors if
/// they lose the same switch.
fn demoting_interface(name: &str) -> Reference {
    let weight = Weight { value: -253, reverse: false };
    Reference { name: At::assumed(name.to_owned()), weight: At::assumed(weight), is_provisional: false }
}

/// Names what an editor may have added to the part of a password that is sent.
fn invisible_part(password: &[u8]) -> Option<&'static str> {
    if password.starts_with("\u{feff}".as_bytes()) {
        return Some("a byte order mark");
    }
    (password.trim_ascii_end().len() < password.len().min(PASSWORD_BYTES)).then_some("trailing white space")
}
