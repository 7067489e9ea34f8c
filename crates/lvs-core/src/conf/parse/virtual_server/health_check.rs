//! Reads health check blocks.

use super::http_check;
use super::real_server::keywords;
use crate::addr::Endpoint;
use crate::conf::At;
use crate::conf::model::{Check, CheckKind, Dns, DnsType, Http, Misc, Probe, ReplyByte, Udp};
use crate::conf::parse::context::Context;
use crate::conf::parse::fallback::Fallback;
use crate::conf::parse::keyword_lookup::Known;
use crate::conf::schema::health_check_keywords::{CHECK_ROWS, MISC_ROWS, UDP_ROWS};
use crate::conf::syntax::Stmt;

/// Returns true if the keyword opens a health check.
pub(super) fn is_check_keyword(key: &str) -> bool {
    key.ends_with("_CHECK") || key.ends_with("_GET")
}

/// Reads one health check. `defaults` and `virtualhost` supply the defaults.
pub(super) fn read(
    cx: &mut Context<'_>,
    key: &str,
    stmt: Stmt<'_>,
    defaults: &Check,
    virtualhost: Option<&At<String>>,
) -> Option<Check> {
    let keywords = keywords().find(key).and_then(|k| k.block)?;
    let kind = kind(key, virtualhost);
    let mut out = Check { place: At::new((), stmt.place(0)), kind, ..defaults.clone() };
    let lines = cx.statements(stmt, keywords);
    for &Known { key, stmt: s } in &lines {
        let read = cx.row(CHECK_ROWS, key, s, &mut out)
            || connect(cx, key, s, &mut out.probe)
            || of_kind(cx, key, s, &mut out.kind);
        if !read {
            cx.assert_unused(key, keywords);
        }
    }
    if let (CheckKind::Misc(misc), Some(user)) = (&mut out.kind, lines.iter().rfind(|s| s.key == "user")) {
        // `user` overrides a user after the command, regardless of their order.
        (misc.command.user, misc.command.group) = (Context::text(user.stmt, 1), Context::text(user.stmt, 2));
    }
    cx.has_required_settings(&out.kind, stmt).then_some(())?;
    out.apply_defaults();
    Some(out)
}

/// Returns one copy of `check` per `host` block of an `SMTP_CHECK`, each with that block's connection settings.
pub(super) fn hosts(cx: &mut Context<'_>, stmt: Stmt<'_>, check: &Check, target: Endpoint) -> Vec<Check> {
    if !matches!(check.kind, CheckKind::Smtp(_)) {
        return Vec::new();
    }
    let Some(keywords) =
        keywords().find("SMTP_CHECK").and_then(|k| k.block?.find("host")).and_then(|k| k.block)
    else {
        return Vec::new();
    };
    let blocks = stmt.children().filter(|s| s.key() == "host" && s.has_block());
    let read = |host: Stmt<'_>| {
        let mut out = Check { probe: Check::new(target).probe, ..check.clone() };
        for Known { key, stmt: s } in cx.statements(host, keywords) {
            if !cx.row(CHECK_ROWS, key, s, &mut out) && !connect(cx, key, s, &mut out.probe) {
                cx.assert_unused(key, keywords);
            }
        }
        out
    };
    blocks.map(read).collect()
}

/// Returns a check type with its default settings.
fn kind(key: &str, virtualhost: Option<&At<String>>) -> CheckKind {
    let http = || Box::new(Http::new(virtualhost.cloned()));
    match key {
        "HTTP_GET" => CheckKind::Http(http()),
        "SSL_GET" => CheckKind::Ssl(http()),
        "MISC_CHECK" => CheckKind::Misc(Box::default()),
        "SMTP_CHECK" => CheckKind::Smtp(None),
        "DNS_CHECK" => CheckKind::Dns(Box::default()),
        "UDP_CHECK" => CheckKind::Udp(Box::default()),
        "PING_CHECK" => CheckKind::Ping,
        "BFD_CHECK" => CheckKind::Bfd(At::default()),
        "FILE_CHECK" => CheckKind::File(Box::default()),
        _ => CheckKind::Tcp,
    }
}

fn connect(cx: &mut Context<'_>, key: &str, s: Stmt<'_>, to: &mut Probe) -> bool {
    match key {
        "connect_ip" => {
            if let Some(addr) = cx.address(s, 1) {
                (to.connect_to.value.addr, to.connect_to.place) = (addr.value, addr.place);
            }
        }
        "connect_port" => {
            if let Some(port) = cx.port(s, 1, Fallback::Number(to.connect_to.port.into())) {
                (to.connect_to.value.port, to.connect_to.place) = (port.value, port.place);
            }
        }
        "bind_port" => to.bind_port = cx.port(s, 1, Fallback::Named("any free port")),
        _ => return false,
    }
    true
}

/// Reads a keyword that is specific to one check type.
fn of_kind(cx: &mut Context<'_>, key: &str, s: Stmt<'_>, kind: &mut CheckKind) -> bool {
    match (kind, key) {
        (CheckKind::Http(http) | CheckKind::Ssl(http), _) => http_check::line(cx, key, s, http),
        (CheckKind::Misc(misc), _) => misc_line(cx, key, s, misc),
        (CheckKind::Udp(udp), _) => udp_line(cx, key, s, udp),
        (CheckKind::Dns(dns), _) => dns_line(cx, key, s, dns),
        (CheckKind::Smtp(helo), "helo_name") => {
            *helo = Context::text(s, 1);
            true
        }
        // See [`hosts`].
        (CheckKind::Smtp(_), "host") => true,
        (CheckKind::Bfd(session), "name") => {
            *session = Context::text(s, 1).unwrap_or_default();
            true
        }
        (CheckKind::File(check), "track_file") => {
            check.file = Context::text(s, 1).unwrap_or_default();
            true
        }
        (CheckKind::File(check), "weight") => {
            let fallback = Fallback::Named("the weight of the track_file");
            check.weight = cx.weight(s, 1, i64::from(i32::MAX), fallback);
            true
        }
        _ => false,
    }
}

fn misc_line(cx: &mut Context<'_>, key: &str, s: Stmt<'_>, misc: &mut Misc) -> bool {
    match key {
        "misc_path" => misc.command = cx.command(s, 1).unwrap_or_default(),
        "user" => {}
        _ => return cx.row(MISC_ROWS, key, s, misc),
    }
    true
}

impl Context<'_> {
    /// Returns true if the check has its required settings, and reports it otherwise.
    fn has_required_settings(&mut self, kind: &CheckKind, stmt: Stmt<'_>) -> bool {
        let key = stmt.key();
        match kind {
            CheckKind::Http(http) | CheckKind::Ssl(http) if http.urls.is_empty() => {
                let message = format!("{key} has no url; it is skipped");
                let help = "add a block: url { path / }";
                self.findings.recoverable_error("missing-url", stmt.place(0), message).help(help);
            }
            CheckKind::Misc(misc) if misc.command.argv.is_empty() => {
                let message = format!("{key} has no misc_path; it is skipped");
                let help = "add a line: misc_path \"/path/of/a/program ARGUMENTS\"";
                self.findings.recoverable_error("missing-script", stmt.place(0), message).help(help);
            }
            CheckKind::File(check) if !check.file.is_written() => {
                let message = format!("{key} has no track_file; it is skipped");
                let finding = self.findings.warning("missing-file", stmt.place(0), message);
                finding.help("add a line: track_file NAME");
            }
            CheckKind::Bfd(session) if !session.is_written() => {
                let message = format!("{key} has no name; it is skipped");
                let finding = self.findings.warning("missing-name", stmt.place(0), message);
                finding.help("add a line: name BFD_INSTANCE");
            }
            _ => return true,
        }
        false
    }
}

/// Reads a `DNS_CHECK` keyword. Returns false for any other keyword.
fn dns_line(cx: &mut Context<'_>, key: &str, s: Stmt<'_>, to: &mut Dns) -> bool {
    match key {
        "type" => {
            // The type is case-insensitive.
            let known = DnsType::ALL.map(|kind| (kind.name(), kind));
            let typed = s.get(1).and_then(DnsType::named);
            let kind = typed.map(|kind| At::new(kind, s.place(1)));
            match kind {
                Some(kind) => to.kind = kind,
                None => cx.set_choice(s, &known, &mut to.kind),
            }
        }
        "name" if to.name.is_written() => cx.warn_repeated(s),
        "name" => {
            if let Some(name) = cx.domain(s) {
                to.name = name;
            }
        }
        _ => return false,
    }
    true
}

impl Context<'_> {
    /// Parses a domain name within the limits of RFC 1035 section 2.3.4.
    fn domain(&mut self, s: Stmt<'_>) -> Option<At<String>> {
        let name = Self::text(s, 1)?;
        let relative = name.strip_suffix('.').unwrap_or(&name);
        let fits = |part: &str| (1..=63).contains(&part.len());
        if *name == "." || relative.len() <= 253 && relative.split('.').all(fits) {
            return Some(name);
        }
        let message = format!("'{}' is not a valid domain name; the root zone is queried instead", *name);
        let help = "write labels of 1 to 63 characters separated by dots, at most 253 characters in total";
        self.findings.warning("bad-name", s.place(1), message).help(help);
        None
    }
}

/// Reads a `UDP_CHECK` keyword. Returns false for any other keyword.
fn udp_line(cx: &mut Context<'_>, key: &str, s: Stmt<'_>, to: &mut Udp) -> bool {
    match key {
        "payload" => {
            let bytes = cx.bytes(s, "random bytes are sent", false);
            to.payload = bytes.map(|b| At::new(b.iter().map(|b| b.value).collect(), s.place(1)));
        }
        "require_reply" => {
            let bytes = cx.bytes(s, "any reply is accepted", true).unwrap_or_default();
            to.reply = Some(At::new(bytes, s.place(0)));
        }
        _ => return cx.row(UDP_ROWS, key, s, to),
    }
    true
}

impl Context<'_> {
    /// Parses all arguments as hexadecimal bytes. Reports invalid digits and returns `None`.
    fn bytes(&mut self, s: Stmt<'_>, otherwise: &str, any: bool) -> Option<Vec<ReplyByte>> {
        let mut all = Vec::new();
        for n in 1..s.len() {
            for word in s.get(n).unwrap_or_default().split_ascii_whitespace() {
                let Some(bytes) = hex(word, any) else {
                    let message = format!("{}: '{word}' is not hexadecimal; {otherwise}", s.key());
                    let help =
                        if any { "write digits 0-9 a-f, and x for any" } else { "write digits 0-9 a-f" };
                    self.findings.warning("bad-hex", s.place(n), message).help(help);
                    return None;
                };
                all.extend(bytes);
            }
        }
        Some(all)
    }
}

/// Parses two digits per byte; a trailing single digit is a byte of its own. With `any`, `x` matches any digit.
fn hex(word: &str, any: bool) -> Option<Vec<ReplyByte>> {
    let digit = |c: &u8| match c {
        b'x' | b'X' if any => Some((0, 0)),
        c => char::from(*c).to_digit(16).map(|value| (value as u8, 0xf)),
    };
    let byte = |digits: &[u8]| {
        let high = if digits.len() == 1 { 0xf } else { 0 };
        digits.iter().try_fold(ReplyByte { value: 0, mask: high }, |byte, c| {
            let (value, mask) = digit(c)?;
            Some(ReplyByte { value: byte.value << 4 | value, mask: byte.mask << 4 | mask })
        })
    };
    word.as_bytes().chunks(2).map(byte).collect()
}
