//! Parses the lines of `virtual_ipaddress` and the other address blocks.

use std::net::{IpAddr, Ipv4Addr};

use super::block::Draft;
use crate::addr::{Family, Prefix};
use crate::conf::At;
use crate::conf::model::{Address, Broadcast};
use crate::conf::parse::context::Context;
use crate::conf::parse::fallback::Fallback;
use crate::conf::parse::values::MAX_INTERFACE_NAME_BYTES;
use crate::conf::syntax::Stmt;

/// Scopes by name, with the kernel's numbers.
const SCOPES: [(&str, u8); 5] =
    [("global", 0), ("site", 200), ("link", 253), ("host", 254), ("nowhere", 255)];

/// The address options that take a value.
const OPTIONS_WITH_VALUE: [&str; 7] = ["dev", "label", "scope", "brd", "broadcast", "peer", "preferred_lft"];

impl Context<'_> {
    /// Parses an address line. `dev` is the default interface. `other` may consume additional options, and returns the
    /// number of words that it used.
    pub(crate) fn vip(
        &mut self,
        s: Stmt<'_>,
        dev: &At<String>,
        mut other: impl FnMut(&str, usize) -> Option<usize>,
    ) -> Option<Address> {
        let prefix = self.prefix(s, 0)?;
        let mut vip = default_address(prefix, dev.clone());
        let mut n = 1;
        while let Some(word) = s.get(n) {
            n += match other(word, n) {
                Some(used) => used,
                None if OPTIONS_WITH_VALUE.contains(&word) && s.get(n + 1).is_none() => {
                    // Without the value, the address could end up on the wrong interface.
                    let message = format!("{word} has no value");
                    let finding = self.findings.line_error("missing-value", s.place(n), &message);
                    finding.help(format!("write {word} VALUE"));
                    return None;
                }
                None => self.option(s, n, &mut vip),
            };
        }
        self.validate_address(vip)
    }

    /// Parses `ADDRESS[/LENGTH]` as keepalived does: it reads the digits after `/`, and uses a host prefix if they are
    /// too large.
    fn prefix(&mut self, s: Stmt<'_>, n: usize) -> Option<At<Prefix>> {
        let (text, place) = (s.get(n)?, s.place(n));
        if let Ok(prefix) = text.parse::<Prefix>() {
            return Some(At::new(prefix, place));
        }
        let parts = text.split_once('/').and_then(|(addr, length)| Some((addr.parse().ok()?, length)));
        let Some((addr, length)): Option<(IpAddr, &str)> = parts else {
            let help = "write ADDRESS or ADDRESS/LENGTH, one per line, with nothing after it";
            self.findings
                .line_error("bad-address", place, &format!("'{text}' is not a valid address"))
                .help(help);
            return None;
        };
        let digits = length.find(|c: char| !c.is_ascii_digit()).map_or(length, |end| &length[..end]);
        let host = Prefix::host(addr);
        let len = digits.parse().ok().filter(|len| *len <= host.len).unwrap_or(host.len);
        let message = format!("'/{length}' is not a valid prefix length: {addr}/{len} is used");
        let mask = length.parse::<Ipv4Addr>().map(|mask| u32::from(mask).leading_ones());
        let help = format!("write {addr}/{}", mask.unwrap_or(len.into()));
        self.findings.warning("prefix-length", place, message).help(help);
        Some(At::new(Prefix { addr, len }, place))
    }

    /// Removes options that the kernel would reject. Returns `None` if the address cannot be assigned to an interface.
    fn validate_address(&mut self, mut vip: Address) -> Option<Address> {
        let (prefix, place) = (*vip.prefix, vip.prefix.place);
        let (addr, group) = (prefix.addr, prefix.addr.is_multicast());
        let is_misplaced_loopback = addr.is_ipv6() && addr.is_loopback() && *vip.dev != "lo";
        if addr.is_unspecified() || is_misplaced_loopback || addr.is_ipv6() && group && !vip.autojoin {
            let message = format!("{addr} cannot be assigned to an interface");
            let help = "write the address that clients connect to";
            self.findings.line_error("bad-address", place, &message).help(help);
            return None;
        }
        if let Some(label) = vip.label.take_if(|label| label.len() > MAX_INTERFACE_NAME_BYTES) {
            let message = format!(
                "the label {} is too long, the kernel takes at most {MAX_INTERFACE_NAME_BYTES} characters: {addr} is set without it",
                label.value
            );
            let help = "shorten it; keepalived leaves out the address";
            self.findings.warning("long-label", label.place, message).help(help);
        }
        if let Some(peer) = vip.peer.take_if(|peer| peer.addr.is_ipv6() != addr.is_ipv6()) {
            let message =
                format!("the peer {} has a different address family; {addr} is set without it", peer.addr);
            self.findings.warning("mixed-families", peer.place, message);
        }
        let invalid = [
            (&mut vip.mngtmpaddr, addr.is_ipv6() && prefix.len != 64, "mngtmpaddr needs an address with /64"),
            (&mut vip.autojoin, !group, "autojoin is for multicast addresses"),
        ];
        for (option, invalid, why) in invalid {
            if *option && invalid {
                *option = false;
                let message = format!("{why}; {prefix} is set without it");
                self.findings.warning("no-effect", place, message).help("remove the option");
            }
        }
        Some(vip)
    }

    /// Parses one address option and returns the number of words that it used.
    fn option(&mut self, s: Stmt<'_>, n: usize, vip: &mut Address) -> usize {
        let value = |n: usize| Context::text(s, n + 1);
        let word = s.get(n).unwrap_or("");
        match word {
            "dev" => vip.dev = value(n).unwrap_or_else(|| vip.dev.clone()),
            "label" => vip.label = value(n),
            "scope" => vip.scope = self.scope(s, n + 1, vip.scope.value).unwrap_or(vip.scope),
            "brd" | "broadcast" => vip.broadcast = self.broadcast(s, n + 1, *vip.prefix),
            "peer" if self.compatibility.ignores_peer_prefix() => self.keepalived_peer(s, n + 1, vip),
            "peer" => vip.peer = self.prefix(s, n + 1),
            // keepalived accepts and ignores this for IPv4.
            "preferred_lft" if Family::of(vip.prefix.addr) == Family::Inet => {}
            "preferred_lft" => vip.preferred_lft = self.lifetime(s, n + 1),
            switch => return self.flag(switch, s, n, vip),
        }
        2
    }

    /// Parses a `peer` as keepalived does, so that the address causes the same routes: only a plain address counts, and it
    /// replaces the VIP's prefix length.
    fn keepalived_peer(&mut self, s: Stmt<'_>, n: usize, vip: &mut Address) {
        if s.get(n).is_some_and(|peer| peer.contains('/')) {
            let message = "a peer with a prefix length is ignored".to_owned();
            self.findings.warning("no-effect", s.place(n), message).help("write only the peer's address");
        } else if let Some(peer) = self.prefix(s, n) {
            if !vip.prefix.is_host() {
                let message =
                    format!("/{} has no effect on an address with a peer, as in keepalived", vip.prefix.len);
                let help = "remove it, and add a route if the peer has a network";
                self.findings.warning("no-effect", vip.prefix.place, message).help(help);
            }
            (vip.prefix.value, vip.peer) = (Prefix::host(vip.prefix.addr), Some(peer));
        }
    }

    fn flag(&mut self, word: &str, s: Stmt<'_>, n: usize, vip: &mut Address) -> usize {
        match word {
            "use_vmac" => vip.use_vmac = true,
            "home" => vip.home = true,
            "-nodad" => {
                // During a failover both directors briefly hold the VIP, so duplicate address detection would fail.
                let message =
                    "-nodad has no effect: VIPs are set without duplicate address detection".to_owned();
                self.findings.warning("no-effect", s.place(n), message).help("remove the option");
            }
            "mngtmpaddr" => vip.mngtmpaddr = true,
            "noprefixroute" => vip.noprefixroute = true,
            "autojoin" => vip.autojoin = true,
            "no_track" => vip.no_track = true,
            other => {
                let message = format!("'{other}' is not an address option; it is skipped");
                let help = if other.parse::<Prefix>().is_ok() {
                    "write one address per line"
                } else {
                    "write dev IF, label L, scope S, brd A, peer A, use_vmac, home, no_track, ..."
                };
                self.findings.warning("unknown-option", s.place(n), message).help(help);
            }
        }
        1
    }

    fn scope(&mut self, s: Stmt<'_>, n: usize, current: u8) -> Option<At<u8>> {
        match s.get(n).and_then(|t| t.parse().ok()) {
            Some(number) => Some(At::new(number, s.place(n))),
            None => self.choice(s, n, &SCOPES, Fallback::among(&SCOPES, &current)),
        }
    }

    fn broadcast(&mut self, s: Stmt<'_>, n: usize, prefix: Prefix) -> Option<At<Broadcast>> {
        let value = match s.get(n)? {
            // Host addresses and /31 networks (RFC 3021) have no broadcast address.
            sign @ ("+" | "-") if prefix.len > 30 => {
                let message = format!("{prefix} has no broadcast address: brd {sign} has no effect");
                self.findings
                    .warning("no-effect", s.place(n), message)
                    .help("write brd ADDRESS, or leave it out");
                return None;
            }
            "+" => Broadcast::Ones,
            "-" => Broadcast::Zeros,
            text => match text.parse() {
                Ok(address) => Broadcast::Address(address),
                Err(_) => {
                    let message =
                        format!("'{text}' is not a valid IPv4 address: {prefix} is set without brd");
                    self.findings
                        .warning("bad-address", s.place(n), message)
                        .help("write brd + or leave it out");
                    return None;
                }
            },
        };
        Some(At::new(value, s.place(n)))
    }

    fn lifetime(&mut self, s: Stmt<'_>, n: usize) -> Option<At<u32>> {
        if s.get(n) == Some("forever") {
            None
        } else {
            self.count(s, n, 0..=u32::MAX, Fallback::Named("forever"))
        }
    }
}

fn default_address(prefix: At<Prefix>, dev: At<String>) -> Address {
    // A /128 VIP must not become the source address of the host's own connections.
    let vip6 = Family::of(prefix.addr) == Family::Inet6 && prefix.is_host();
    Address {
        prefix,
        dev,
        broadcast: None,
        label: None,
        scope: At::default(),
        peer: None,
        use_vmac: false,
        vmac: None,
        home: false,
        mngtmpaddr: false,
        noprefixroute: false,
        autojoin: false,
        no_track: false,
        preferred_lft: vip6.then(|| At::assumed(0)),
    }
}

pub(super) fn read_vips(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    let dev = At::assumed(d.out.interface.as_ref().map(|i| i.value.clone()).unwrap_or_default());
    d.out.addresses = d.vips.iter().filter_map(|s| cx.vip(*s, &dev, |_, _| None)).collect();
    d.out.excluded = d.excluded.iter().filter_map(|s| cx.vip(*s, &dev, |_, _| None)).collect();
    let mut seen = std::collections::HashMap::new();
    for a in &d.out.addresses {
        if let Some(first) = seen.insert(a.prefix.addr, a.prefix.place) {
            // Duplicates are kept, because other routers reject an advertisement whose address list differs from
            // theirs.
            let message = format!("{} is listed twice, and advertised twice", a.prefix.addr);
            let finding = cx.findings.warning("duplicate-vip", a.prefix.place, message);
            finding.related_location("first here", first).help("remove the line on all routers at once");
        }
    }
}
