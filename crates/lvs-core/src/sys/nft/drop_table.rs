//! An nftables table that drops packets to chosen local addresses.
//!
//! One `inet` table holds an address set per IP family and one chain. The chain drops packets to those addresses except
//! IPv6 neighbour discovery, so that they can still be resolved. It runs after IPVS, whose last LOCAL_IN hook has
//! priority 99 (NF_IP_PRI_NAT_SRC - 1), so traffic that a virtual service forwards is not affected.

use std::io;
use std::net::IpAddr;

use neli::consts::nl::NlmF;

use crate::addr::Family;
use crate::nlattr::{attr, nested};
use crate::sys::netlink::{Netlink, NetlinkError, Request};
use crate::sys::nft::encode::{Attr, body, number};
use crate::sys::nft::expression;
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
    batch: Vec<Request>,
}

impl Filter {
    /// Opens a handle for the table of this name, without creating the table.
    ///
    /// # Errors
    /// The kernel has no netfilter netlink.
    pub fn open(table: &str) -> io::Result<Self> {
        Ok(Self { netlink: Netlink::netfilter()?, table: table.to_owned(), batch: Vec::new() })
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
            self.rule(expression::accept_discovery(kind));
        }
        for family in FAMILIES {
            self.rule(expression::drop_listed(&layout(family)));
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
        self.batch = vec![marker(message::BATCH_BEGIN)];
    }

    fn commit(&mut self) -> Result<(), NetlinkError> {
        self.batch.push(marker(message::BATCH_END));
        self.netlink.transaction(&self.batch)
    }

    /// Appends an nftables message that refers to this table in an attribute of the type `name`.
    fn push(&mut self, kind: u16, flags: NlmF, name: u16, attrs: impl IntoIterator<Item = Attr>) {
        let attrs = [attr(name, self.table.as_str())].into_iter().chain(attrs);
        self.batch.push(Request {
            kind: uapi::SUBSYSTEM << 8 | kind,
            flags,
            body: body(uapi::INET, 0, attrs),
        });
    }

    fn table(&mut self, kind: u16) {
        let flags = if kind == message::NEW_TABLE { NlmF::CREATE } else { NlmF::empty() };
        self.push(kind, flags, table::NAME, []);
    }

    fn set(&mut self, family: Family, id: u32) {
        let layout = layout(family);
        let attrs = [
            attr(set::NAME, layout.set),
            number(set::FLAGS, 0),
            number(set::KEY_TYPE, layout.key_type),
            number(set::KEY_LEN, layout.len),
            number(set::ID, id),
        ];
        self.push(message::NEW_SET, NlmF::CREATE, set::TABLE, attrs);
    }

    fn chain(&mut self) {
        let hook = [number(chain::HOOK_NUMBER, uapi::LOCAL_IN), attr(chain::HOOK_PRIORITY, PRIORITY.to_be())];
        let attrs = [
            attr(chain::NAME, CHAIN),
            nested(chain::HOOK, hook),
            number(chain::POLICY, uapi::ACCEPT),
            attr(chain::TYPE, "filter"),
        ];
        self.push(message::NEW_CHAIN, NlmF::CREATE, chain::TABLE, attrs);
    }

    fn rule(&mut self, expressions: Vec<Attr>) {
        let attrs = [attr(rule::CHAIN, CHAIN), nested(rule::EXPRESSIONS, expressions)];
        self.push(message::NEW_RULE, NlmF::CREATE | NlmF::APPEND, rule::TABLE, attrs);
    }

    fn element(&mut self, kind: u16, addr: IpAddr) {
        let flags = if kind == message::NEW_ELEM { NlmF::CREATE } else { NlmF::empty() };
        let value = match addr {
            IpAddr::V4(a) => attr(uapi::VALUE, a.octets()),
            IpAddr::V6(a) => attr(uapi::VALUE, a.octets()),
        };
        let element = nested(list::ELEM, [nested(elem::KEY, [value])]);
        let attrs = [attr(elem::SET, layout(Family::of(addr)).set), nested(elem::ELEMENTS, [element])];
        self.push(kind, flags, elem::TABLE, attrs);
    }
}

/// Returns the message that begins or ends a transaction.
fn marker(kind: u16) -> Request {
    Request { kind, flags: NlmF::empty(), body: body(0, uapi::SUBSYSTEM, []) }
}
