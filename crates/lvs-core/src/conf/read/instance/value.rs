//! Parses instance settings: authentication, advertisement interval, peers and MAC addresses.

use std::time::Duration;

use super::{Draft, byte};
use crate::addr::{Family, Mac};
use crate::conf::model::{Authentication, Garp, Peer, Vmac, VrrpVersion};
use crate::conf::read::{At, Context, blocks};
use crate::conf::schema::TOP;
use crate::conf::syntax::Stmt;

pub(super) fn authentication(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    let Some(stmt) = d.auth else { return };
    let keywords =
        blocks::keywords(blocks::INSTANCE).find("authentication").and_then(|k| k.block).unwrap_or(&TOP);
    let (mut pass, mut password) = (None, None);
    for s in cx.statements(stmt, keywords) {
        match s.key {
            // An unknown type does not undo an earlier line.
            "auth_type" => pass = cx.auth_type(s.stmt).or(pass),
            "auth_pass" => password = Context::text(s.stmt, 1),
            other => cx.assert_unused(other, keywords),
        }
    }
    d.out.authentication = if d.out.strict.value {
        let message =
            format!("strict mode does not allow authentication: {} runs without it", d.out.name.value);
        let help = "remove the block, or vrrp_strict on all routers";
        cx.findings.warning("strict-auth", stmt.place(0), message).help(help);
        None
    } else {
        cx.password(d.out.version.value, stmt, pass, password)
    };
}

impl Context<'_> {
    /// `auth_type`: true for PASS, false for AH. As keepalived does, a line with any other word is ignored.
    fn auth_type(&mut self, s: Stmt<'_>) -> Option<At<bool>> {
        let text = s.get(1)?;
        let known = [("PASS", true), ("AH", false)].into_iter().find(|(name, _)| *name == text);
        if known.is_none() {
            let message = format!("auth_type cannot be '{text}'; the line is skipped");
            self.findings.warning("bad-choice", s.place(1), message).help("write PASS, in capitals");
        }
        known.map(|(_, pass)| At::new(pass, s.place(1)))
    }

    fn password(
        &mut self,
        version: VrrpVersion,
        stmt: Stmt<'_>,
        pass: Option<At<bool>>,
        password: Option<At<String>>,
    ) -> Option<Authentication> {
        if version == VrrpVersion::V3 {
            let message = "version 3 has no authentication; it is left out".to_owned();
            self.findings
                .warning("v3-authentication", stmt.place(0), message)
                .help("remove the block, or write version 2");
            return None;
        }
        let Some(pass) = pass else {
            // Assuming PASS would cause a split brain, because keepalived sends no password in this case.
            let message =
                "authentication without a valid auth_type has no effect: advertisements have no password";
            self.findings
                .warning("missing-value", stmt.place(0), message.to_owned())
                .help("write auth_type PASS on all routers at once, or remove the block");
            return None;
        };
        let Some(password) = password else {
            let message = "authentication without auth_pass has no effect".to_owned();
            self.findings
                .warning("missing-value", stmt.place(0), message)
                .help("add auth_pass PASSWORD, or remove the block");
            return None;
        };
        let mut bytes = password.value.into_bytes();
        if bytes.len() > 8 {
            let message = "auth_pass is longer than 8 characters: only the first 8 are used".to_owned();
            self.findings
                .warning("long-password", password.place, message)
                .help("VRRP carries only 8 bytes; shorten the password to the 8 that are used");
            bytes.truncate(8);
        }
        Some(Authentication { password: At::new(bytes, password.place), ah: !pass.value })
    }

    /// Parses `advert_int`. It is rounded later, once the version is known.
    pub(super) fn advert_interval(&mut self, s: Stmt<'_>, to: &mut At<Duration>) {
        if let Some(value) = self.seconds(s, 1, Duration::from_millis(10), Duration::from_secs(255)) {
            *to = value;
        }
    }

    /// Rounds the interval: whole seconds for version 2, and centiseconds up to 40.95 s for version 3.
    pub(super) fn round_advert_interval(&mut self, version: VrrpVersion, at: &mut At<Duration>) {
        let fitted = match version {
            VrrpVersion::V2 => Duration::from_secs((at.as_secs_f64().round() as u64).max(1)),
            VrrpVersion::V3 => {
                Duration::from_millis(((at.as_micros() as u64 + 5_000) / 10_000 * 10).min(40_950))
            }
        };
        if fitted == at.value {
            return;
        }
        let message = format!("advert_int {} becomes {} s", at.as_secs_f64(), fitted.as_secs_f64());
        let help = match version {
            VrrpVersion::V2 => {
                "version 2 supports only whole seconds; write a whole number, or use version 3"
            }
            VrrpVersion::V3 => "version 3 supports steps of 0.01 s up to 40.95 s",
        };
        self.findings.warning("advert-interval", at.place, message).help(help);
        at.value = fitted;
    }

    /// Parses the number of gratuitous ARP packets per burst. 0 becomes 1, as in keepalived.
    pub(crate) fn set_garp_repeat(&mut self, s: Stmt<'_>, to: &mut At<u32>) {
        let Some(mut count) = self.count(s, 1, 0..=255) else { return };
        if count.value == 0 {
            let message = format!("{} 0 becomes 1", s.key());
            self.findings.warning("out-of-range", count.place, message).help("write a number from 1 to 255");
            count.value = 1;
        }
        *to = count;
    }

    /// Parses the `[all] SECONDS` of `garp_extra_if`.
    pub(crate) fn extra_if(&mut self, s: Stmt<'_>, to: &mut Garp) {
        let all = s.get(1) == Some("all");
        let day = Duration::from_secs(86_400);
        if let Some(value) = self.seconds(s, if all { 2 } else { 1 }, Duration::ZERO, day) {
            (to.extra_if, to.extra_all) = (value, all);
        }
    }

    /// Parses a line of `unicast_peer`.
    pub(super) fn peer(&mut self, s: Stmt<'_>) -> Option<Peer> {
        let mut peer = Peer { addr: self.address(s, 0)?, min_ttl: None, max_ttl: None };
        let mut n = 1;
        while let Some(word) = s.get(n) {
            let slot = match word {
                "min_ttl" => &mut peer.min_ttl,
                "max_ttl" => &mut peer.max_ttl,
                other => {
                    let message = format!("'{other}' after a peer has no effect");
                    let help = "write one address per line, with min_ttl N and max_ttl N after it";
                    self.findings.warning("unknown-option", s.place(n), message).help(help);
                    n += 1;
                    continue;
                }
            };
            *slot = self.count(s, n + 1, 0..=255).map(|v| byte(v).value);
            n += 2;
        }
        Some(peer)
    }

    /// Parses the `[[name] NAME] [MAC] [netlink_notify_msg] [group GROUP]` of `use_vmac`. keepalived before 2.3 treats
    /// `name` and `group` as interface names.
    pub(super) fn vmac(&mut self, s: Stmt<'_>, family: Family, vrid: u8) -> Vmac {
        let mac = At::assumed(Mac::virtual_router(family, vrid));
        let mut out = Vmac { name: At::default(), mac, group: None, xmit_base: At::default() };
        let mut n = 1;
        while let Some(word) = s.get(n) {
            let place = s.place(n);
            match (word, parse_mac(word, vrid)) {
                ("name", _) => (out.name, n) = (Self::text(s, n + 1).unwrap_or_default(), n + 1),
                ("group", _) => (out.group, n) = (Self::text(s, n + 1), n + 1),
                // This option is meant for programs that monitor the parent interface.
                ("netlink_notify_msg", _) => {}
                (_, Some(found)) => out.mac = At::new(found, place),
                (_, None) if !out.name.is_written() => out.name = At::new(word.to_owned(), place),
                (_, None) => {
                    let message = format!("'{word}' is not a valid MAC address; the standard one is used");
                    let help =
                        "write six bytes such as 02:00:00:00:00:33, or five, to which the VRID is added";
                    self.findings.warning("bad-address", place, message).help(help);
                }
            }
            n += 1;
        }
        out
    }
}

/// Parses a MAC address of six bytes, or of five to which the VRID is appended.
fn parse_mac(text: &str, vrid: u8) -> Option<Mac> {
    let mut bytes: Vec<u8> =
        text.split(':').map(|p| u8::from_str_radix(p, 16).ok()).collect::<Option<_>>()?;
    if bytes.len() == 5 {
        bytes.push(vrid);
    }
    bytes.try_into().ok().map(Mac)
}
