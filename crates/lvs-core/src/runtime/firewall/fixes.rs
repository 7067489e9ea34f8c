//! The commands that let a dropped packet pass, for the tool that manages the firewall.

use super::{Chain, Dropped, Syntax};
use crate::addr::{Endpoint, Family};
use crate::ipvs::table::Protocol;
use crate::shell::word;

impl Chain {
    /// Returns a command that makes this chain accept an IP protocol, or one destination port of it.
    pub fn accept_command(&self, protocol: u8, port: Option<u16>) -> String {
        let (mut iptables, mut nft) = (format!("-p {protocol}"), format!("meta l4proto {protocol}"));
        if let Some(port) = port {
            iptables += &format!(" --dport {port}");
            nft += &format!(" th dport {port}");
        }
        self.insert_command(&iptables, &nft)
    }

    fn insert_command(&self, iptables: &str, nft: &str) -> String {
        let (table, name) = (&self.table, &self.name);
        let Some(tool) = iptables_program(self) else {
            return format!("nft insert rule {} {table} {name} {nft} accept", self.family);
        };
        let table = if self.table == "filter" { String::new() } else { format!(" -t {table}") };
        format!("{tool}{table} -I {name} {iptables} -j ACCEPT")
    }
}

/// Returns the variant of iptables that edits a base chain, or `None` if that is done with nft.
pub fn iptables_program(chain: &Chain) -> Option<String> {
    let program = if chain.family == "ip6" { "ip6tables" } else { "iptables" };
    let backend = if chain.is_legacy { "-legacy" } else { "" };
    (chain.syntax == Syntax::Iptables).then(|| format!("{program}{backend}"))
}

impl Dropped<'_> {
    /// Returns a command that accepts the packets that meet some conditions, which are given in both syntaxes. The new rule
    /// precedes those of the administrator, so it must be narrow. firewalld would discard it.
    pub fn exception_command(&self, iptables: &str, nft: &str) -> String {
        let family = if self.chain.family == "ip6" { Family::Inet6 } else { Family::Inet };
        match &self.chain.hook {
            Some(hook) if self.is_ufw => ufw_exception(family, hook, iptables),
            _ => self.chain.insert_command(iptables, nft),
        }
    }

    /// Returns a command that opens the port of a service. Port 0 stands for all ports of the service's address.
    pub fn open_command(&self, protocol: Protocol, Endpoint { addr, port }: Endpoint) -> String {
        let name = protocol.to_string().to_lowercase();
        if self.is_firewalld {
            let family = if addr.is_ipv4() { "ipv4" } else { "ipv6" };
            let option = match port {
                0 => format!(
                    "--add-rich-rule='rule family={family} destination address={addr} protocol value={name} accept'"
                ),
                _ => format!("--add-port={port}/{name}"),
            };
            return format!("firewall-cmd --permanent {option} && firewall-cmd --reload");
        }
        // ufw appends the rule, so the clients that it denies stay out. Its commands do not support SCTP.
        if self.reaches_ufw_allow && protocol != Protocol::Sctp {
            return match port {
                0 => format!("ufw allow proto {name} to {addr}"),
                _ => format!("ufw allow {port}/{name}"),
            };
        }
        let number = u8::try_from(protocol.number()).unwrap_or_default();
        if port != 0 {
            return self.chain.accept_command(number, Some(port));
        }
        let header = if addr.is_ipv4() { "ip" } else { "ip6" };
        self.chain.insert_command(
            &format!("-d {addr} -p {number}"),
            &format!("{header} daddr {addr} meta l4proto {number}"),
        )
    }
}

/// Returns a command that permanently accepts packets ahead of ufw's own rules, which no subcommand of ufw can do.
pub(super) fn ufw_exception(family: Family, hook: &str, conditions: &str) -> String {
    format!("{} && ufw reload", UfwLine::new(family, "before", hook, conditions).insert_command())
}

/// A line in one of ufw's rule files that accepts packets.
#[derive(Clone, Debug)]
pub struct UfwLine {
    /// The path of the file.
    pub file: String,
    /// The rule.
    pub text: String,
}

impl UfwLine {
    /// Creates the line for iptables conditions. It applies `before` or `after` the administrator's rules, as `stage` says.
    pub fn new(family: Family, stage: &str, hook: &str, conditions: &str) -> Self {
        let version = if family == Family::Inet { "" } else { "6" };
        Self {
            file: format!("/etc/ufw/{stage}{version}.rules"),
            text: format!("-A ufw{version}-{stage}-{hook} {conditions} -j ACCEPT"),
        }
    }

    /// Returns the command that makes this the first rule of its file.
    pub fn insert_command(&self) -> String {
        format!("sed -i {} {}", word(&format!("/^# End required lines/a {}", self.text)), self.file)
    }
}
