//! `lvs-doctor firewall`: prints the commands that open a director's firewall for its site.
//!
//! `site` reads the configuration, and `traffic` decides which packets it needs. `clients` compares the services' `ports` with
//! the present rules. The other modules write the commands for one tool each or for `nat`, without I/O. `notes` names what
//! remains for the administrator. The script ends by calling `check`.

mod check;
mod clients;
mod firewalld;
mod iptables;
mod nat;
mod nftables;
mod notes;
mod ports;
mod rules;
mod site;
#[cfg(test)]
mod tests;
mod traffic;
mod ufw;

use std::net::{IpAddr, Ipv4Addr};
use std::{env, fmt, path};

use anyhow::{Context, Result, bail};
use clap::ValueEnum;
use lvs_core::runtime::firewall::{Ruleset, drops_unlisted_traffic, rulesets};
use lvs_core::shell::{self, word};
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

use self::site::Site;
use self::traffic::Traffic;

/// A program that manages a firewall.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Tool {
    Firewalld,
    Ufw,
    Nftables,
    Iptables,
}

impl fmt::Display for Tool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

/// Parses the address of a director.
pub(crate) fn parse_director(text: &str) -> Result<IpAddr, &'static str> {
    let address: IpAddr = text.parse().map_err(|_| "expected one IP address, such as 192.168.15.100")?;
    let address = address.to_canonical();
    if address.is_unspecified()
        || address.is_loopback()
        || address.is_multicast()
        || address == Ipv4Addr::BROADCAST
    {
        return Err("no director can send from this address");
    }
    Ok(address)
}

/// The arguments of the subcommand.
pub(crate) struct Request<'a> {
    pub tool: Tool,
    pub directors: &'a [IpAddr],
    /// The file that replaces this host's configuration.
    pub file: Option<&'a str>,
    pub config_id: Option<&'a str>,
}

impl Request<'_> {
    /// Returns the shell script that opens the firewall.
    ///
    /// # Errors
    /// The configuration or the present rules cannot be read, or the directors do not fit this host.
    pub(crate) fn script(&self) -> Result<String> {
        let (site, traffic, present) = self.read()?;
        script(self.tool, &site, traffic, &present, &self.check_command()?)
    }

    /// Returns what the present rules do to the packets that the script should have admitted.
    ///
    /// # Errors
    /// The same as for the script.
    pub(crate) fn check(&self) -> Result<check::Outcome> {
        let (site, mut traffic, present) = self.read()?;
        clients::restrict(self.tool, &site, &mut traffic, &present)?;
        Ok(check::evaluate(&site, &traffic, &present, IpvsSysctl::Conntrack.is_on()))
    }

    fn read(&self) -> Result<(Site, Traffic, Ruleset)> {
        let site = Site::read(self.file)?;
        let traffic = Traffic::of(&site, self.directors)?;
        let listings = rulesets().context(
            "cannot list the present firewall rules\nrun this as root, and install nft, or iptables for its own rules",
        )?;
        Ok((site, traffic, Ruleset::parse(&listings)))
    }

    /// Names this program by its path, because sudo does not search /usr/local/sbin on every system.
    fn check_command(&self) -> Result<String> {
        let mut command = format!("{} firewall --check {}", shell::path(env::current_exe()?), self.tool);
        for director in self.directors {
            command += &format!(" {director}");
        }
        if let Some(file) = self.file {
            command += &format!(" -f {}", shell::path(path::absolute(file)?));
        }
        if let Some(id) = self.config_id {
            command += &format!(" {}", word(&format!("--config-id={id}")));
        }
        Ok(command)
    }
}

/// Returns the commands in a subshell, so that a failure stops them without ending the shell into which they were pasted.
fn script(
    tool: Tool,
    site: &Site,
    mut traffic: Traffic,
    present: &Ruleset,
    check_command: &str,
) -> Result<String> {
    if let Some(manager) = manager(present).filter(|_| matches!(tool, Tool::Nftables | Tool::Iptables)) {
        bail!(
            "{manager} manages this firewall, and would discard other rules\nrun 'lvs-doctor firewall {manager}' instead"
        );
    }

    if tool == Tool::Iptables
        && nftables::filters(present, "input").any(|base| drops_unlisted_traffic(present, base))
    {
        bail!(
            "a table of nftables filters this host, and iptables cannot open it\nrun 'lvs-doctor firewall nftables' instead"
        );
    }

    let warnings = clients::restrict(tool, site, &mut traffic, present)?;
    let mut outputs = present.chains().iter().filter(|chain| chain.hook.as_deref() == Some("output"));
    traffic.is_output_filtered = outputs.any(|base| drops_unlisted_traffic(present, base));
    let traffic = &traffic;
    let mut lines = vec![
        format!(
            "# Opens this director's firewall for the configuration in {}.",
            site.files.join(" and ").escape_debug()
        ),
        "(".to_owned(),
        "set -e".to_owned(),
    ];
    lines.extend(match tool {
        Tool::Firewalld => firewalld::commands(site, traffic, present),
        Tool::Ufw => ufw::commands(&rules::of(traffic)),
        Tool::Iptables => iptables::commands(&rules::of(traffic), present),
        Tool::Nftables => nftables::commands(&rules::of(traffic), present).context(
            "nftables has no input chain that filters packets\nload your own rules first, or name the tool that manages them",
        )?,
    });
    lines.extend(nat::commands(tool, site, traffic, present));
    for warning in warnings {
        lines.push(format!("printf 'warning: %s\\n' {} >&2", word(&warning)));
    }
    lines.extend(["# Fails if a rule is still in the way.", check_command, ")"].map(str::to_owned));

    lines.extend(notes::of(tool, site, traffic));
    Ok(lines.join("\n") + "\n")
}

/// Returns the tool that generates the present rules.
fn manager(present: &Ruleset) -> Option<Tool> {
    // A disabled ufw leaves empty chains behind.
    for chain in present.chains().iter().filter(|chain| !chain.rules.is_empty()) {
        if chain.table == "firewalld" || ["INPUT_ZONES", "INPUT_POLICIES"].contains(&chain.name.as_str()) {
            return Some(Tool::Firewalld);
        }
        if chain.name == "ufw-before-input" {
            return Some(Tool::Ufw);
        }
    }
    None
}
