//! An nftables table that drops packets to chosen local addresses.
//!
//! One `inet` table holds an address set per IP family and one chain. The chain drops packets to those addresses except
//! IPv6 neighbour discovery, so that they can still be resolved. It runs after IPVS, whose last LOCAL_IN hook has
//! priority 99 (NF_IP_PRI_NAT_SRC - 1), so traffic that a virtual service forwards is not affected.

use std::io;
use std::net::IpAddr;

use crate::addr::Family;
use crate::nlattr::{nest, put, put_str};
use crate::sys::netlink::{Batch, CREATE, Netlink, NetlinkError};

use crate::sys::nft::expression::{self, number};
use crate::sys::nft::family::layout;
use crate::sys::nft::uapi::{self, chain, elem, list, message, rule, set, table};

/// The chain's hook priority. It runs after the IPVS hooks, so traffic that IPVS forwards is not dropped.
const PRIORITY: i32 = 110;
const FAMILIES: [Family; 2] = [Family::Inet, Family::Inet6];
pub(super) const CHAIN: &str = "in";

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
pub(super) fn header(b: &mut Vec<u8>, family: u8, resource: u16) {
    b.extend_from_slice(&[family, 0]);
    b.extend_from_slice(&resource.to_be_bytes());
}
