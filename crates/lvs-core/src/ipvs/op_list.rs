//! Many operations in little memory.
//!
//! The best order for the kernel is known only when all operations are, and to touch new memory for them costs more than to make
//! them. Most of an operation repeats the one before it, and is kept once.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::addr::Endpoint;
use crate::ipvs::IpvsError;
use crate::ipvs::load::Ops;
use crate::ipvs::plan::Op;
use crate::ipvs::table::{Server, Service, ServiceKey};

/// A list of operations, in which one that adds a real server mostly takes 16 bytes.
#[derive(Default, PartialEq, Eq)]
pub struct OpList {
    ops: Vec<Packed>,
    keys: Vec<ServiceKey>,
    services: Vec<Service>,
    servers: Vec<Server>,
    addresses: Vec<Ipv6Addr>,
    others: Vec<Op>,
}

/// An operation in 16 bytes; each `u32` is a place in the lists of [`OpList`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Packed {
    AddService { key: u32, service: u32 },
    AddServer4 { key: u32, addr: Ipv4Addr, port: u16, server: u32 },
    AddServer6 { key: u32, addr: u32, port: u16, server: u32 },
    Other(u32),
}

impl OpList {
    /// With room for so many operations. Memory that is not touched costs nothing, and a list that grows is moved again and again.
    pub fn with_capacity(ops: usize) -> Self {
        Self { ops: Vec::with_capacity(ops), ..Self::default() }
    }

    /// Appends an operation.
    pub fn push(&mut self, op: Op) {
        self.ops.push(match op {
            Op::AddService(key, service) => Packed::AddService {
                key: keep(&mut self.keys, key),
                service: keep(&mut self.services, service),
            },
            Op::AddServer(key, Endpoint { addr, port }, server) => {
                let (key, server) = (keep(&mut self.keys, key), keep(&mut self.servers, server));
                match addr {
                    IpAddr::V4(addr) => Packed::AddServer4 { key, addr, port, server },
                    IpAddr::V6(addr) => {
                        Packed::AddServer6 { key, addr: keep(&mut self.addresses, addr), port, server }
                    }
                }
            }
            other => Packed::Other(keep(&mut self.others, other)),
        });
    }

    /// Whether there is no operation.
    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    /// The operations in their order.
    pub fn iter(&self) -> impl Iterator<Item = Op> {
        (0..self.count()).map(|place| self.at(place))
    }

    /// The operations that were not [`refused`](crate::ipvs::load::Loaded::refused), in their order.
    pub fn without(&self, refused: &[(usize, IpvsError)]) -> Vec<Op> {
        let is_done = |place: &usize| refused.binary_search_by_key(place, |(i, _)| *i).is_err();
        (0..self.count()).filter(is_done).map(|place| self.at(place)).collect()
    }

    /// Forgets all operations, and keeps the room for them.
    pub fn clear(&mut self) {
        self.ops.clear();
        *self = Self { ops: std::mem::take(&mut self.ops), ..Self::default() };
    }
}

/// Appends a value unless the list ends with it; its place.
fn keep<T: PartialEq>(list: &mut Vec<T>, value: T) -> u32 {
    if list.last() != Some(&value) {
        list.push(value);
    }
    list.len() as u32 - 1
}

impl Ops for OpList {
    fn count(&self) -> usize {
        self.ops.len()
    }

    fn at(&self, place: usize) -> Op {
        let add_server = |key: u32, endpoint, server: u32| {
            Op::AddServer(self.keys[key as usize], endpoint, self.servers[server as usize])
        };
        match self.ops[place] {
            Packed::AddService { key, service } => {
                Op::AddService(self.keys[key as usize], self.services[service as usize].clone())
            }
            Packed::AddServer4 { key, addr, port, server } => {
                add_server(key, Endpoint::new(addr, port), server)
            }
            Packed::AddServer6 { key, addr, port, server } => {
                add_server(key, Endpoint::new(self.addresses[addr as usize], port), server)
            }
            Packed::Other(op) => self.others[op as usize].clone(),
        }
    }
}

impl FromIterator<Op> for OpList {
    fn from_iter<I: IntoIterator<Item = Op>>(ops: I) -> Self {
        let mut list = Self::default();
        ops.into_iter().for_each(|op| list.push(op));
        list
    }
}

impl fmt::Debug for OpList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}
