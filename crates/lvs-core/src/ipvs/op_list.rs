//! A compact list of operations for bulk loads.
//!
//! A load must hold all operations before it can order them, and faulting in memory for them costs more than parsing
//! them. Fields that repeat those of the previous operation are therefore stored once.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::addr::Endpoint;
use crate::ipvs::IpvsError;
use crate::ipvs::load::Ops;
use crate::ipvs::plan::Op;
use crate::ipvs::table::{Server, Service, ServiceKey};

/// A list of operations that typically needs 16 bytes per added real server.
#[derive(Default, PartialEq, Eq)]
pub struct OpList {
    ops: Vec<Packed>,
    keys: Vec<ServiceKey>,
    services: Vec<Service>,
    servers: Vec<Server>,
    addresses: Vec<Ipv6Addr>,
    others: Vec<Op>,
}

/// An operation in 16 bytes. Each `u32` is an index into one of the vectors of [`OpList`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Packed {
    AddService { key: u32, service: u32 },
    AddServer4 { key: u32, addr: Ipv4Addr, port: u16, server: u32 },
    AddServer6 { key: u32, addr: u32, port: u16, server: u32 },
    Other(u32),
}

impl OpList {
    /// Creates a list with capacity for `ops` operations. Unused capacity is never touched, so a generous value is
    /// cheap.
    pub fn with_capacity(ops: usize) -> Self {
        Self { ops: Vec::with_capacity(ops), ..Self::default() }
    }

    /// Appends an operation.
    pub fn push(&mut self, op: Op) {
        self.ops.push(match op {
            Op::AddService(key, service) => Packed::AddService {
                key: intern(&mut self.keys, key),
                service: intern(&mut self.services, service),
            },
            Op::AddServer(key, Endpoint { addr, port }, server) => {
                let (key, server) = (intern(&mut self.keys, key), intern(&mut self.servers, server));
                match addr {
                    IpAddr::V4(addr) => Packed::AddServer4 { key, addr, port, server },
                    IpAddr::V6(addr) => {
                        Packed::AddServer6 { key, addr: intern(&mut self.addresses, addr), port, server }
                    }
                }
            }
            other => Packed::Other(intern(&mut self.others, other)),
        });
    }

    /// Returns true if the list is empty.
    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    /// Iterates over the operations in order.
    pub fn iter(&self) -> impl Iterator<Item = Op> {
        (0..self.count()).map(|index| self.at(index))
    }

    /// Returns the operations that are not in [`refused`](crate::ipvs::load::Loaded::refused), in their original order.
    pub fn without(&self, refused: &[(usize, IpvsError)]) -> Vec<Op> {
        let is_done = |index: &usize| refused.binary_search_by_key(index, |(i, _)| *i).is_err();
        (0..self.count()).filter(is_done).map(|index| self.at(index)).collect()
    }

    /// Removes all operations and keeps the capacity.
    pub fn clear(&mut self) {
        self.ops.clear();
        *self = Self { ops: std::mem::take(&mut self.ops), ..Self::default() };
    }
}

/// Appends `value` unless it equals the last element, and returns its index.
fn intern<T: PartialEq>(list: &mut Vec<T>, value: T) -> u32 {
    if list.last() != Some(&value) {
        list.push(value);
    }
    list.len() as u32 - 1
}

impl Ops for OpList {
    fn count(&self) -> usize {
        self.ops.len()
    }

    fn at(&self, index: usize) -> Op {
        let add_server = |key: u32, endpoint, server: u32| {
            Op::AddServer(self.keys[key as usize], endpoint, self.servers[server as usize])
        };
        match self.ops[index] {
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
