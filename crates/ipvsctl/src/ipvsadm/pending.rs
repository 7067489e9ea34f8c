//! The rules that `-R` has read and not sent yet, in little memory.
//!
//! The best order for the kernel is known only when all additions are read, and to touch new memory for them costs more than to
//! parse them. Most of a rule repeats the rule before it, and is kept once.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::load::Ops;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Server, Service, ServiceKey};

/// Operations with the numbers of their lines.
#[derive(Default)]
pub(super) struct Pending {
    rules: Vec<Rule>,
    keys: Vec<ServiceKey>,
    services: Vec<Service>,
    servers: Vec<Server>,
    addresses: Vec<Ipv6Addr>,
    others: Vec<Op>,
    /// The place and the line of each rule that does not follow another one in the input.
    jumps: Vec<(usize, usize)>,
}

/// An operation in 16 bytes; each `u32` is a place in the lists of [`Pending`].
#[derive(Clone, Copy)]
enum Rule {
    AddService { key: u32, service: u32 },
    AddServer4 { key: u32, addr: Ipv4Addr, port: u16, server: u32 },
    AddServer6 { key: u32, addr: u32, port: u16, server: u32 },
    Other(u32),
}

impl Pending {
    /// With room for so many rules. Memory that is not touched costs nothing, and a list that grows is moved again and again.
    pub(super) fn with_capacity(rules: usize) -> Self {
        Self { rules: Vec::with_capacity(rules), ..Self::default() }
    }

    /// Appends the operation of a line.
    pub(super) fn push(&mut self, op: Op, line: usize) {
        let place = self.rules.len();
        if self.jumps.last().is_none_or(|(first, its_line)| its_line + (place - first) != line) {
            self.jumps.push((place, line));
        }
        self.rules.push(match op {
            Op::AddService(key, service) => Rule::AddService {
                key: keep(&mut self.keys, key),
                service: keep(&mut self.services, service),
            },
            Op::AddServer(key, Endpoint { addr, port }, server) => {
                let (key, server) = (keep(&mut self.keys, key), keep(&mut self.servers, server));
                match addr {
                    IpAddr::V4(addr) => Rule::AddServer4 { key, addr, port, server },
                    IpAddr::V6(addr) => {
                        Rule::AddServer6 { key, addr: keep(&mut self.addresses, addr), port, server }
                    }
                }
            }
            other => Rule::Other(keep(&mut self.others, other)),
        });
    }

    /// The line of the operation at this place.
    pub(super) fn line(&self, place: usize) -> usize {
        let (first, line) = self.jumps[self.jumps.partition_point(|(first, _)| *first <= place) - 1];
        line + (place - first)
    }

    /// Forgets all rules, and keeps the room for them.
    pub(super) fn clear(&mut self) {
        self.rules.clear();
        *self = Self { rules: std::mem::take(&mut self.rules), ..Self::default() };
    }
}

/// Appends a value unless the list ends with it; its place.
fn keep<T: PartialEq>(list: &mut Vec<T>, value: T) -> u32 {
    if list.last() != Some(&value) {
        list.push(value);
    }
    list.len() as u32 - 1
}

impl Ops for Pending {
    fn count(&self) -> usize {
        self.rules.len()
    }

    fn at(&self, place: usize) -> Op {
        let add_server = |key: u32, endpoint, server: u32| {
            Op::AddServer(self.keys[key as usize], endpoint, self.servers[server as usize])
        };
        match self.rules[place] {
            Rule::AddService { key, service } => {
                Op::AddService(self.keys[key as usize], self.services[service as usize].clone())
            }
            Rule::AddServer4 { key, addr, port, server } => {
                add_server(key, Endpoint::new(addr, port), server)
            }
            Rule::AddServer6 { key, addr, port, server } => {
                add_server(key, Endpoint::new(self.addresses[addr as usize], port), server)
            }
            Rule::Other(op) => self.others[op as usize].clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::rule::{self, Command, NoNames};
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    const RULE: &str =
        r"-C|-[AE] -f [12] -s (rr|mh)|-[ae] -f [12] -r (10\.0\.0\.[12]|\[fd00::[12]\]):8[01] -i -w [12]";

    proptest! {
        #[test]
        fn each_rule_comes_back_with_its_line(loads in vec(vec((RULE, 1usize..3), 0..30), 2)) {
            let (mut pending, mut line) = (Pending::default(), 0);
            for rules in loads {
                let mut read = Vec::new();
                for (text, further) in rules {
                    let Ok(Command::Op(op)) = rule::parse(text.split(' '), &NoNames) else { panic!("{text}") };
                    line += further;
                    pending.push(op.clone(), line);
                    read.push((op, line));
                }
                let kept: Vec<_> = (0..pending.count()).map(|i| (pending.at(i), pending.line(i))).collect();
                prop_assert_eq!(kept, read);
                pending.clear();
            }
        }
    }
}
