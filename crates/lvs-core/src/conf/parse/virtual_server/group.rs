//! Reads `virtual_server_group` blocks.

use std::net::IpAddr;

use crate::addr::{Family, Prefix};
use crate::conf::At;
use crate::conf::limits::MAX_GROUP_ADDRESSES;
use crate::conf::model::{GroupEntry, ServerGroup};
use crate::conf::parse::context::Context;
use crate::conf::parse::fallback::Fallback;
use crate::conf::parse::values::name;
use crate::conf::syntax::Stmt;

/// Reads `virtual_server_group NAME { }`.
pub(in crate::conf::parse) fn read(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<ServerGroup> {
    let entries: Vec<_> = stmt.children().filter_map(|s| cx.group_entry(s)).collect();
    if entries.is_empty() {
        let message =
            format!("virtual_server_group {} has no entries; it is left out", stmt.get(1).unwrap_or(""));
        cx.block_error(
            "empty-group",
            stmt,
            stmt.place(0),
            message,
            "add lines such as 10.0.0.1 80 or fwmark 1",
        );
        return None;
    }
    let services = entries.iter().fold(0_usize, |sum, e| sum.saturating_add(e.services()));
    if services > MAX_GROUP_ADDRESSES {
        let message = format!(
            "a virtual_server_group may have at most {MAX_GROUP_ADDRESSES} addresses; this one is left out"
        );
        let help = "use a firewall mark to combine any number of addresses into one service: fwmark N";
        cx.block_error("too-large", stmt, stmt.place(0), message, help);
        return None;
    }
    Some(ServerGroup { name: name(stmt), entries })
}

impl Context<'_> {
    /// Parses `IP[-IP|-N|/LEN] [PORT]` or `fwmark N [inet|inet6]`.
    fn group_entry(&mut self, s: Stmt<'_>) -> Option<At<GroupEntry>> {
        let text = s.get(0)?;
        if text == "fwmark" {
            let mark = self.count(s, 1, 1..=u32::MAX, Fallback::SKIPPED)?.value;
            let family = if s.get(2).is_some() {
                let families = [("inet", Family::Inet), ("inet6", Family::Inet6)];
                self.choice(s, 2, &families, Fallback::IGNORED).map(|f| f.value)
            } else {
                None
            };
            return Some(At::new(GroupEntry::Mark { mark, family }, s.place(0)));
        }
        let Some((first, last)) = range(text) else {
            let message = format!("'{text}' is not a valid address or range of addresses");
            let help = "write 10.0.0.1, 10.0.0.1-9 or 10.0.0.0/28, then the port";
            self.findings.line_error("bad-address", s.place(0), &message).help(help);
            return None;
        };
        let one = text.parse::<Prefix>().map_or(first, |written| written.addr);
        if one != first {
            let message = format!("{one} is an address in a network, not a network: the line is skipped");
            let network = text.replacen(&one.to_string(), &first.to_string(), 1);
            let help = format!(
                "write {one} for this address alone, or {network} for every address from {first} to {last}"
            );
            self.findings.warning("host-bits", s.place(0), message).help(help);
            return None;
        }
        let port = self.service_port(s, 1, |findings, place, problem| {
            findings.line_error("bad-port", place, &problem)
        })?;
        Some(At::new(GroupEntry::Range { first, last, port }, s.place(0)))
    }
}

/// Returns the first and last address of `A`, `A-N` (N replaces the last part), `A-B` or `A/LEN`.
fn range(text: &str) -> Option<(IpAddr, IpAddr)> {
    if let Ok(prefix) = text.parse::<Prefix>() {
        return Some((prefix.network(), prefix.broadcast()));
    }
    let (first, end) = text.split_once('-')?;
    let first: IpAddr = first.parse().ok()?;
    let last = match (end.parse::<IpAddr>(), first) {
        (Ok(last), _) => last,
        (Err(_), IpAddr::V4(a)) => {
            let [x, y, z, _] = a.octets();
            IpAddr::from([x, y, z, end.parse().ok()?])
        }
        (Err(_), IpAddr::V6(a)) => {
            let mut parts = a.segments();
            parts[7] = u16::from_str_radix(end, 16).ok()?;
            IpAddr::from(parts)
        }
    };
    (Family::of(first) == Family::of(last) && first <= last).then_some((first, last))
}
