//! Reads `DNS_CHECK` blocks.

use crate::conf::At;
use crate::conf::model::{Dns, DnsType};
use crate::conf::parse::context::Context;
use crate::conf::syntax::Stmt;

/// Reads a `DNS_CHECK` keyword. Returns false for any other keyword.
pub(super) fn line(cx: &mut Context<'_>, key: &str, s: Stmt<'_>, to: &mut Dns) -> bool {
    match key {
        "type" => {
            // The type is case-insensitive.
            let known = DnsType::ALL.map(|kind| (kind.name(), kind));
            let typed = s.get(1).and_then(DnsType::named);
            let kind = typed.map(|kind| At::new(kind, s.place(1)));
            to.kind = kind.or_else(|| cx.choice(s, 1, &known)).unwrap_or(to.kind);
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
