//! The commands that let a dropped packet pass, for the tool that manages the firewall.

use super::placement::{Position, end_of_specific_rules};
use super::{Chain, Dropped, Ruleset, Syntax};
use crate::addr::Family;
use crate::ipvs::table::Protocol;
use crate::shell::word;

impl Chain {
    /// Returns a command that makes this chain accept an IP protocol.
    pub fn accept_command(&self, protocol: u8) -> String {
        let start = Position { chain: self, index: 0 };
        start.accept_command(&format!("-p {protocol}"), &format!("meta l4proto {protocol}"))
    }

    /// Returns the family, the table and the chain as arguments of nft.
    pub fn nft_name(&self) -> String {
        format!("{} {} {}", self.family, word(&self.table), word(&self.name))
    }
}

impl Position<'_> {
    /// Returns the arguments of nft that put a rule here.
    pub fn nft_insertion(self, rule: &str) -> String {
        let name = self.chain.nft_name();
        match self.chain.rules.get(self.index).and_then(|next| next.rsplit_once("# handle ")) {
            _ if self.index == 0 => format!("insert rule {name} {rule}"),
            Some((_, handle)) => format!("insert rule {name} position {} {rule}", word(handle)),
            None => format!("add rule {name} {rule}"),
        }
    }

    fn accept_command(self, iptables: &str, nft: &str) -> String {
        let Self { chain, index } = self;
        let Some(tool) = iptables_program(chain) else {
            return format!("nft {}", self.nft_insertion(&format!("{nft} accept")));
        };
        let table = if chain.table == "filter" { String::new() } else { format!(" -t {}", chain.table) };
        let number = if index == 0 { String::new() } else { format!(" {}", index + 1) };
        format!("{tool}{table} -I {}{number} {iptables} -j ACCEPT", word(&chain.name))
    }
}

/// Returns the variant of iptables that edits a chain, or `None` if that is done with nft.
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
            _ => Position { chain: self.chain, index: 0 }.accept_command(iptables, nft),
        }
    }

    /// Returns the name that `lvs-doctor firewall` has for the tool that manages the chain.
    pub fn tool(&self) -> &'static str {
        match self.chain.syntax {
            _ if self.is_firewalld => "firewalld",
            _ if self.is_ufw => "ufw",
            Syntax::Iptables => "iptables",
            Syntax::Nft => "nftables",
        }
    }

    /// Returns a command that opens the port of a local program, except to the clients that earlier `rules` deny.
    pub fn open_command(&self, rules: &Ruleset, protocol: Protocol, port: u16) -> String {
        let name = protocol.to_string().to_lowercase();
        if self.is_firewalld {
            return format!("firewall-cmd --permanent --add-port={port}/{name} && firewall-cmd --reload");
        }
        // ufw appends the rule, so the clients that it denies stay out. Its commands do not support SCTP.
        if self.reaches_ufw_allow && protocol != Protocol::Sctp {
            return format!("ufw allow {port}/{name}");
        }
        let number = protocol.number();
        self.opening(rules).accept_command(
            &format!("-p {number} --dport {port}"),
            &format!("meta l4proto {number} th dport {port}"),
        )
    }

    /// Returns the last place at which a new rule can accept the packet: before the rule that names its port, or else
    /// before the final rules.
    fn opening<'a>(&'a self, rules: &'a Ruleset) -> Position<'a> {
        let end = end_of_specific_rules(rules, self.chain);
        let Some(cause) = self.cause else { return end };
        for chain in rules.chains().iter().filter(|chain| chain.shares_table(self.chain)) {
            // Denials may share a chain that only logs and drops, so no rule may be added to that.
            let is_safe = chain.name == self.chain.name || !cause.matches.is_empty();
            match chain.rules.iter().position(|text| *text == cause.text) {
                Some(index) if is_safe && (chain.name != end.chain.name || index < end.index) => {
                    return Position { chain, index };
                }
                _ => {}
            }
        }
        end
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
            file: Self::file(family, stage),
            text: format!("-A ufw{version}-{stage}-{hook} {conditions} -j ACCEPT"),
        }
    }

    /// Returns the path of the file whose rules apply `before` or `after` the administrator's, as `stage` says.
    pub fn file(family: Family, stage: &str) -> String {
        format!("/etc/ufw/{stage}{}.rules", if family == Family::Inet { "" } else { "6" })
    }

    /// Returns the command that makes this the first rule of its file.
    pub fn insert_command(&self) -> String {
        format!("sed -i {} {}", word(&format!("/^# End required lines/a {}", self.text)), self.file)
    }
}
