//! nftables over netlink: a table that drops packets to chosen addresses, and queries about the host's other tables.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::net::IpAddr;
use std::path::Path;
use std::sync::OnceLock;

use expression::number;
use nix::errno::Errno;
use uapi::{chain, elem, list, message, rule, set, table};

use crate::addr::Family;
use crate::nlattr::{attrs, nest, put, put_str};
use crate::sys::netlink::{Batch, CREATE, Netlink, NetlinkError};

mod expression;
mod uapi;

// The nftables constants that differ between IPv4 and IPv6.

struct FamilyLayout {
    /// The name of the set that holds the family's addresses.
    set: &'static str,
    /// NFPROTO_IPV4 or NFPROTO_IPV6.
    number: u8,
    /// The length of an address in bytes.
    len: u32,
    /// The offset of the destination address in the IP header.
    destination: u32,
    /// nft's type number for `ipv4_addr` or `ipv6_addr`, which it needs to list the set.
    key_type: u32,
}

fn layout(family: Family) -> FamilyLayout {
    match family {
        Family::Inet => FamilyLayout { set: "vips4", number: 2, len: 4, destination: 16, key_type: 7 },
        Family::Inet6 => FamilyLayout { set: "vips6", number: 10, len: 16, destination: 24, key_type: 8 },
    }
}

// Read-only queries: whether nftables is loaded, and which tables and input chains exist.

/// Returns true if nftables is loaded or built in. Does not trigger loading the module.
pub fn is_loaded() -> bool {
    // Cached, because listing the kernel's symbols takes about 50 ms. /lib/modules is no alternative: it is missing in
    // containers and under ProtectKernelModules.
    static BUILT_IN: OnceLock<bool> = OnceLock::new();
    let built_in = || File::open("/proc/kallsyms").is_ok_and(|list| is_built_in(BufReader::new(list)));
    Path::new("/sys/module/nf_tables").exists() || *BUILT_IN.get_or_init(built_in)
}

/// Returns true if nftables is among the built-in symbols. The lines of a module's symbols end with its name.
fn is_built_in(symbols: impl BufRead) -> bool {
    symbols.lines().map_while(Result::ok).any(|line| line.ends_with(" nft_do_chain"))
}

/// Returns true if this network namespace has any nftables table. Returns false if nftables is not loaded.
///
/// # Errors
/// `EPERM` without CAP_NET_ADMIN.
pub fn any_table() -> Result<bool, NetlinkError> {
    // A read-only query must not make the kernel load the module.
    if !is_loaded() {
        return Ok(false);
    }
    let mut body = Vec::new();
    header(&mut body, 0, 0);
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
pub struct InputChain {
    family: u8,
    /// The name of the chain's table.
    pub table: String,
    /// The name of the chain.
    pub name: String,
}

impl InputChain {
    /// Returns the table's family as nft prints it.
    pub fn family_name(&self) -> &'static str {
        match self.family {
            uapi::IPV4 => "ip",
            uapi::IPV6 => "ip6",
            _ => "inet",
        }
    }

    /// Returns true if the chain processes packets of this family.
    pub fn handles_family(&self, family: Family) -> bool {
        self.family == uapi::INET
            || self.family == if family == Family::Inet { uapi::IPV4 } else { uapi::IPV6 }
    }
}

/// Returns all base chains on the input hook, except those of [`Filter`].
///
/// # Errors
/// `EPERM` without CAP_NET_ADMIN.
pub fn input_chains() -> Result<Vec<InputChain>, NetlinkError> {
    let mut found = Vec::new();
    if any_table()? {
        let mut body = Vec::new();
        header(&mut body, 0, 0);
        let mut netlink = Netlink::netfilter()?;
        netlink
            .dump(uapi::SUBSYSTEM << 8 | message::GET_CHAIN, &body, |m| found.extend(input_chain(m.body)))?;
    }
    Ok(found)
}

fn input_chain(body: &[u8]) -> Option<InputChain> {
    let attr = |kind| attrs(body.get(4..)?).find(|a| a.kind == kind);
    let hook = attr(chain::HOOK)?.nested().find(|a| a.kind == chain::HOOK_NUMBER)?;
    let text = |kind| attr(kind).and_then(|a| a.text()).map(str::to_owned);
    let found = InputChain { family: *body.first()?, table: text(chain::TABLE)?, name: text(chain::NAME)? };
    let is_input = hook.payload == uapi::LOCAL_IN.to_be_bytes();
    (is_input && [uapi::INET, uapi::IPV4, uapi::IPV6].contains(&found.family) && found.name != CHAIN)
        .then_some(found)
}

// An nftables table that drops packets to chosen local addresses.
//
// One `inet` table holds an address set per IP family and one chain. The chain drops packets to those addresses except
// IPv6 neighbour discovery, so that they can still be resolved. It runs after IPVS, whose last LOCAL_IN hook has
// priority 99 (NF_IP_PRI_NAT_SRC - 1), so traffic that a virtual service forwards is not affected.

/// The chain's hook priority. It runs after the IPVS hooks, so traffic that IPVS forwards is not dropped.
const PRIORITY: i32 = 110;
const FAMILIES: [Family; 2] = [Family::Inet, Family::Inet6];
const CHAIN: &str = "in";

/// An nftables table that drops packets to a set of local addresses.
pub struct Filter {
    netlink: Netlink,
    table: String,
    batch: Batch,
}

impl Filter {
    /// Opens a handle for the table of this name, without creating the table.
    ///
    /// # Errors
    /// The kernel has no netfilter netlink.
    pub fn open(table: &str) -> io::Result<Self> {
        Ok(Self { netlink: Netlink::netfilter()?, table: table.to_owned(), batch: Batch::default() })
    }

    /// Creates the table with empty sets, replacing one that an earlier run left behind.
    ///
    /// # Errors
    /// The kernel has no nftables, or CAP_NET_ADMIN is missing.
    pub fn install(&mut self) -> Result<(), NetlinkError> {
        self.begin();
        self.table(message::NEW_TABLE);
        self.table(message::DEL_TABLE);
        self.table(message::NEW_TABLE);
        for (id, family) in (1..).zip(FAMILIES) {
            self.set(family, id);
        }
        self.chain();
        for kind in [uapi::ND_SOLICIT, uapi::ND_ADVERT] {
            self.rule(|b| expression::accept_discovery(b, kind));
        }
        for family in FAMILIES {
            self.rule(|b| expression::drop_listed(b, &layout(family)));
        }
        self.commit()
    }

    /// Removes the table, if there is one.
    ///
    /// # Errors
    /// As [`Filter::install`].
    pub fn remove(&mut self) -> Result<(), NetlinkError> {
        self.begin();
        self.table(message::NEW_TABLE);
        self.table(message::DEL_TABLE);
        self.commit()
    }

    /// Adds and removes addresses in one transaction.
    ///
    /// # Errors
    /// As [`Filter::install`]; nothing is changed then.
    pub fn change(&mut self, add: &[IpAddr], remove: &[IpAddr]) -> Result<(), NetlinkError> {
        self.begin();
        for (kind, addresses) in [(message::NEW_ELEM, add), (message::DEL_ELEM, remove)] {
            for addr in addresses {
                self.element(kind, *addr);
            }
        }
        if self.batch.len() == 1 { Ok(()) } else { self.commit() }
    }

    fn begin(&mut self) {
        self.batch.clear();
        self.batch.push(message::BATCH_BEGIN, 0, |b| header(b, 0, uapi::SUBSYSTEM));
    }

    fn commit(&mut self) -> Result<(), NetlinkError> {
        self.batch.push(message::BATCH_END, 0, |b| header(b, 0, uapi::SUBSYSTEM));
        self.netlink.transaction(&mut self.batch)
    }

    /// Appends an nftables message that refers to this table.
    fn push(&mut self, kind: u16, flags: u16, name: u16, fill: impl FnOnce(&mut Vec<u8>)) {
        let table = &self.table;
        self.batch.push(uapi::SUBSYSTEM << 8 | kind, flags, |b| {
            header(b, uapi::INET, 0);
            put_str(b, name, table);
            fill(b);
        });
    }

    fn table(&mut self, kind: u16) {
        let flags = if kind == message::NEW_TABLE { CREATE } else { 0 };
        self.push(kind, flags, table::NAME, |_| ());
    }

    fn set(&mut self, family: Family, id: u32) {
        let layout = layout(family);
        self.push(message::NEW_SET, CREATE, set::TABLE, |b| {
            put_str(b, set::NAME, layout.set);
            number(b, set::FLAGS, 0);
            number(b, set::KEY_TYPE, layout.key_type);
            number(b, set::KEY_LEN, layout.len);
            number(b, set::ID, id);
        });
    }

    fn chain(&mut self) {
        self.push(message::NEW_CHAIN, CREATE, chain::TABLE, |b| {
            put_str(b, chain::NAME, CHAIN);
            nest(b, chain::HOOK, |b| {
                number(b, chain::HOOK_NUMBER, uapi::LOCAL_IN);
                put(b, chain::HOOK_PRIORITY, &PRIORITY.to_be_bytes());
            });
            number(b, chain::POLICY, uapi::ACCEPT);
            put_str(b, chain::TYPE, "filter");
        });
    }

    fn rule(&mut self, expressions: impl FnOnce(&mut Vec<u8>)) {
        self.push(message::NEW_RULE, CREATE | APPEND, rule::TABLE, |b| {
            put_str(b, rule::CHAIN, CHAIN);
            nest(b, rule::EXPRESSIONS, expressions);
        });
    }

    fn element(&mut self, kind: u16, addr: IpAddr) {
        let flags = if kind == message::NEW_ELEM { CREATE } else { 0 };
        self.push(kind, flags, elem::TABLE, |b| {
            put_str(b, elem::SET, layout(Family::of(addr)).set);
            nest(b, elem::ELEMENTS, |b| {
                nest(b, list::ELEM, |b| {
                    nest(b, elem::KEY, |b| match addr {
                        IpAddr::V4(a) => put(b, uapi::VALUE, &a.octets()),
                        IpAddr::V6(a) => put(b, uapi::VALUE, &a.octets()),
                    });
                });
            });
        });
    }
}

/// NLM_F_APPEND: adds a rule at the end of its chain.
const APPEND: u16 = 0x800;

/// struct nfgenmsg.
fn header(b: &mut Vec<u8>, family: u8, resource: u16) {
    b.extend_from_slice(&[family, 0]);
    b.extend_from_slice(&resource.to_be_bytes());
}

#[cfg(test)]
mod tests;
