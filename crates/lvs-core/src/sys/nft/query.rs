//! Read-only queries: whether nftables is loaded, and which tables and input chains exist.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::sync::OnceLock;

use neli::types::{Buffer, GenlBuffer};
use nix::errno::Errno;

use super::drop_table::CHAIN;
use super::encode::{self, HEADER_BYTES};
use super::uapi::{self, chain, message, set, table};
use crate::addr::Family;
use crate::nlattr::{parse, text};
use crate::sys::netlink::{Netlink, NetlinkError};

/// Returns true if nftables is loaded or built in. Does not trigger loading the module.
pub fn is_loaded() -> bool {
    // Cached, because listing the kernel's symbols takes about 50 ms. /lib/modules is no alternative: it is missing in
    // containers and under ProtectKernelModules.
    static BUILT_IN: OnceLock<bool> = OnceLock::new();
    let built_in = || File::open("/proc/kallsyms").is_ok_and(|list| is_built_in(BufReader::new(list)));
    Path::new("/sys/module/nf_tables").exists() || *BUILT_IN.get_or_init(built_in)
}

/// Returns true if nftables is among the built-in symbols. The lines of a module's symbols end with its name.
pub(super) fn is_built_in(symbols: impl BufRead) -> bool {
    symbols.lines().map_while(Result::ok).any(|line| line.ends_with(" nft_do_chain"))
}

/// An nftables table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Table {
    /// The table's family as nft prints it.
    pub family: &'static str,
    /// The name of the table.
    pub name: String,
    /// True if the table has a set or a map, even an anonymous one.
    pub has_sets: bool,
    /// True if the table has the chain of a [`Filter`](super::Filter).
    pub is_own: bool,
}

/// Returns the tables of this network namespace. There are none if nftables is not loaded.
///
/// # Errors
/// `EPERM` without CAP_NET_ADMIN.
pub(crate) fn tables() -> Result<Vec<Table>, NetlinkError> {
    let names = dump(message::GET_TABLE, |body| name_in(body, table::NAME))?;
    if names.is_empty() {
        return Ok(Vec::new());
    }

    let with_sets = dump(message::GET_SET, |body| name_in(body, set::TABLE))?;
    let own = dump(message::GET_CHAIN, |body| {
        name_in(body, chain::TABLE)
            .filter(|_| name_in(body, chain::NAME).is_some_and(|(_, name)| name == CHAIN))
    })?;
    let tables = names.into_iter().map(|key| Table {
        has_sets: with_sets.contains(&key),
        is_own: own.contains(&key),
        family: key.0,
        name: key.1,
    });
    Ok(tables.collect())
}

/// Requests all objects of one kind, and returns what `read` makes of their messages.
fn dump<T>(request: u16, read: impl Fn(&[u8]) -> Option<T>) -> Result<Vec<T>, NetlinkError> {
    // A read-only query must not make the kernel load the module.
    if !is_loaded() {
        return Ok(Vec::new());
    }
    let body = encode::body(0, 0, []);
    let mut found = Vec::new();
    let result = Netlink::netfilter().map_err(NetlinkError::from).and_then(|mut netlink| {
        netlink.dump(uapi::SUBSYSTEM << 8 | request, &body, |message| found.extend(read(message.body)))
    });
    match result {
        Ok(_) => Ok(found),
        // The kernel lacks nfnetlink or its nftables subsystem. Outside a batch, the latter is EINVAL.
        Err(e) if e.is_unsupported() || e.errno == Errno::EINVAL => Ok(Vec::new()),
        Err(e) => Err(e),
    }
}

/// Returns the family of a message as nft prints it, and the text of one attribute.
fn name_in(body: &[u8], attribute: u16) -> Option<(&'static str, String)> {
    let family = match *body.first()? {
        uapi::INET => "inet",
        uapi::IPV4 => "ip",
        uapi::IPV6 => "ip6",
        uapi::ARP => "arp",
        uapi::NETDEV => "netdev",
        uapi::BRIDGE => "bridge",
        _ => return None,
    };
    let attrs: GenlBuffer<u16, Buffer> = parse(body.get(HEADER_BYTES..)?)?;
    Some((family, text(attrs.get_attr_handle().get_attribute(attribute)?)?.to_owned()))
}

/// An nftables base chain on the input hook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InputChain {
    /// The table's family as nft prints it.
    pub family: &'static str,
    /// The name of the chain's table.
    pub table: String,
    /// The name of the chain.
    pub name: String,
}

impl InputChain {
    /// Returns true if the chain processes packets of this family.
    pub(crate) fn handles_family(&self, family: Family) -> bool {
        ["inet", if family == Family::Inet { "ip" } else { "ip6" }].contains(&self.family)
    }
}

/// Returns all base chains on the input hook, except those of [`Filter`](super::Filter).
///
/// # Errors
/// `EPERM` without CAP_NET_ADMIN.
pub(crate) fn input_chains() -> Result<Vec<InputChain>, NetlinkError> {
    dump(message::GET_CHAIN, input_chain)
}

fn input_chain(body: &[u8]) -> Option<InputChain> {
    let attrs: GenlBuffer<u16, Buffer> = parse(body.get(HEADER_BYTES..)?)?;
    let attrs = attrs.get_attr_handle();
    let hook = attrs.get_nested_attributes(chain::HOOK).ok()?.get_attr_payload_as(chain::HOOK_NUMBER).ok()?;
    let ((family, table), (_, name)) = (name_in(body, chain::TABLE)?, name_in(body, chain::NAME)?);
    (u32::from_be(hook) == uapi::LOCAL_IN && name != CHAIN).then_some(InputChain { family, table, name })
}
