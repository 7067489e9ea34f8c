//! Read-only queries: whether nftables is loaded, and which tables and input chains exist.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::sync::OnceLock;

use neli::types::{Buffer, GenlBuffer};
use nix::errno::Errno;

use super::drop_table::CHAIN;
use super::encode::{self, HEADER_BYTES};
use super::uapi::{self, chain, message};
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

/// Returns true if this network namespace has any nftables table. Returns false if nftables is not loaded.
///
/// # Errors
/// `EPERM` without CAP_NET_ADMIN.
pub(crate) fn any_table() -> Result<bool, NetlinkError> {
    // A read-only query must not make the kernel load the module.
    if !is_loaded() {
        return Ok(false);
    }
    let body = encode::body(0, 0, []);
    let mut any = false;
    let result = Netlink::netfilter().map_err(NetlinkError::from).and_then(|mut netlink| {
        netlink.dump(uapi::SUBSYSTEM << 8 | message::GET_TABLE, &body, |_| any = true)
    });
    match result {
        Ok(_) => Ok(any),
        // The kernel lacks nfnetlink or its nftables subsystem. Outside a batch, the latter is EINVAL.
        Err(e) if e.is_unsupported() || e.errno == Errno::EINVAL => Ok(false),
        Err(e) => Err(e),
    }
}

/// An nftables base chain on the input hook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InputChain {
    family: u8,
    /// The name of the chain's table.
    pub table: String,
    /// The name of the chain.
    pub name: String,
}

impl InputChain {
    /// Returns the table's family as nft prints it.
    pub(crate) fn family_name(&self) -> &'static str {
        match self.family {
            uapi::IPV4 => "ip",
            uapi::IPV6 => "ip6",
            _ => "inet",
        }
    }

    /// Returns true if the chain processes packets of this family.
    pub(crate) fn handles_family(&self, family: Family) -> bool {
        self.family == uapi::INET
            || self.family == if family == Family::Inet { uapi::IPV4 } else { uapi::IPV6 }
    }
}

/// Returns all base chains on the input hook, except those of [`Filter`](super::Filter).
///
/// # Errors
/// `EPERM` without CAP_NET_ADMIN.
pub(crate) fn input_chains() -> Result<Vec<InputChain>, NetlinkError> {
    let mut found = Vec::new();
    if any_table()? {
        let body = encode::body(0, 0, []);
        let mut netlink = Netlink::netfilter()?;
        netlink
            .dump(uapi::SUBSYSTEM << 8 | message::GET_CHAIN, &body, |m| found.extend(input_chain(m.body)))?;
    }
    Ok(found)
}

fn input_chain(body: &[u8]) -> Option<InputChain> {
    let attrs: GenlBuffer<u16, Buffer> = parse(body.get(HEADER_BYTES..)?)?;
    let attrs = attrs.get_attr_handle();
    let hook = attrs.get_nested_attributes(chain::HOOK).ok()?.get_attr_payload_as(chain::HOOK_NUMBER).ok()?;
    let name = |kind| attrs.get_attribute(kind).and_then(text).map(str::to_owned);
    let found = InputChain { family: *body.first()?, table: name(chain::TABLE)?, name: name(chain::NAME)? };
    let is_input = u32::from_be(hook) == uapi::LOCAL_IN;
    (is_input && [uapi::INET, uapi::IPV4, uapi::IPV6].contains(&found.family) && found.name != CHAIN)
        .then_some(found)
}
