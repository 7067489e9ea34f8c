//! The arguments that select VIPs, shared by several subcommands.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use lvs_core::conf::Config;
use lvs_core::runtime::config;

use crate::cluster::config_file;
use crate::cluster::role::{self, Role};
use crate::cluster::vip::{self, Vip, VipError};
use crate::error::UsageError;
use crate::host::HostState;
use crate::observe;
use crate::output::print_notice;

/// The heading of the options that read a keepalived.conf.
pub(crate) const KEEPALIVED_CONF: &str = "With a keepalived.conf";

/// VIPs given as addresses or through a configuration file.
#[derive(Debug, clap::Args)]
pub(crate) struct VipArgs {
    /// The VIPs, each a single address (/32 or /128); or a file, which is short for --config FILE
    #[arg(value_name = "VIP", value_parser = address)]
    pub vips: Vec<IpAddr>,
    /// Take the VIPs from the DR and TUN services in this keepalived.conf that list this host as a real server [default
    /// without a VIP: /etc/keepalived/keepalived.conf]
    #[arg(long, short = 'f', value_name = "FILE", conflicts_with = "vips", help_heading = KEEPALIVED_CONF)]
    pub config: Option<PathBuf>,
}

pub(crate) fn address(text: &str) -> Result<IpAddr, VipError> {
    vip::parse(text)
}

/// Returns a parser for the ports 1 to 65535.
pub(crate) fn port() -> clap::builder::RangedI64ValueParser<u16> {
    clap::value_parser!(u16).range(1..)
}

/// Returns the VIP constructor that matches the `--tunnel` flag.
pub(crate) fn vip_constructor(tunnel: bool) -> fn(IpAddr) -> Vip {
    if tunnel { Vip::tunnel } else { Vip::direct }
}

/// Returns a tunnel VIP if `--tunnel` was given, or if the address is on the tunnel device.
pub(crate) fn vip_as_held(host: &HostState, addr: IpAddr, tunnel: bool) -> Vip {
    let is_on_tunnel = host.addresses_of(addr).any(|held| held.device == Vip::tunnel(addr).device());
    vip_constructor(tunnel || is_on_tunnel)(addr)
}

impl VipArgs {
    /// Returns the `--config` file, or the default file if it exists and no VIP was given.
    pub(crate) fn file(&self) -> Option<&Path> {
        let default_file =
            || Some(Path::new(config::DEFAULT_PATH)).filter(|file| self.vips.is_empty() && file.exists());
        self.config.as_deref().or_else(default_file)
    }

    /// Returns the VIPs from the command line or the configuration. For a configuration, `adjust_role` may drop services or
    /// fail.
    pub(crate) fn resolve(
        &self,
        host: impl FnOnce() -> Result<HostState>,
        new_vip: impl Fn(IpAddr) -> Vip,
        adjust_role: impl FnOnce(&mut Role, &HostState) -> Result<()>,
    ) -> Result<Vec<Vip>> {
        if let Some(file) = self.file() {
            let (config, host) = (config_file::read(file, |_| {})?, host()?);
            let mut role = require_role(&config, file, &host)?;
            adjust_role(&mut role, &host)?;
            return Ok(role.vips());
        }
        if self.vips.is_empty() {
            let text = format!(
                "no VIP was given and {} does not exist; specify a VIP or --config FILE",
                config::DEFAULT_PATH
            );
            return Err(UsageError(text).into());
        }
        Ok(vip::dedup(&self.vips.iter().map(|addr| new_vip(*addr)).collect::<Vec<_>>()))
    }
}

/// Skips VIPs whose tunnel is not configured and prints a warning. Fails if that leaves a service without a VIP.
pub(crate) fn skip_unconfigured_tunnels(role: &mut Role, host: &HostState) -> Result<()> {
    // Listing sockets is slow on a busy host, so do it only if needed.
    let listeners = if role.manual_tunnels.is_empty() { Vec::new() } else { observe::listeners() };
    role.skip_unconfigured_tunnels(host, &listeners)?.iter().for_each(print_notice);
    Ok(())
}

/// Returns this host's role in `config`, and fails if it has none. `file` is used in the error message.
pub(crate) fn require_role(config: &Config, file: &Path, host: &HostState) -> Result<Role> {
    let role = role::role(config, host);
    role.notices.iter().for_each(print_notice);
    if role.served.is_empty() {
        bail!(
            "{}: this host has no address of a real server of a DR or TUN service; run it on one, or name the VIP",
            file.display()
        );
    }
    Ok(role)
}
