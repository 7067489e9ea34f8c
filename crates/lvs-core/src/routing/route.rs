//! The syntax of `ip route`.

use std::net::IpAddr;

use super::encap;
use super::entry::{Attributes, Entry, Hop, Id, Namespace, Placement, Value};
use super::uapi::{
    FLOW, PRIORITY, RT_SCOPE_HOST, RT_SCOPE_LINK, RT_TABLE_LOCAL, RT_TABLE_MAIN, RTNH_F_ONLINK, TABLE, rta,
    rtn,
};
use super::words::{self, Result, Words, octets};
use crate::addr::Family;
use crate::text::integer::c_unsigned;

/// The TCP metrics. The first has the attribute type [`RTAX_MTU`], and the others follow in the kernel's order.
const METRICS: [&str; 16] = [
    "mtu",
    "window",
    "rtt",
    "rttvar",
    "ssthresh",
    "cwnd",
    "advmss",
    "reordering",
    "hoplimit",
    "initcwnd",
    "features",
    "rto_min",
    "initrwnd",
    "quickack",
    "congctl",
    "fastopen_no_cookie",
];
const RTAX_LOCK: u16 = 1;
const RTAX_MTU: u16 = 2;
/// The metric that the kernel gives to an IPv6 route with none or 0.
const IPV6_DEFAULT_METRIC: u32 = 1024;

/// The parts of a route that are complete only at the end of the line.
#[derive(Default)]
struct Draft {
    has_destination: bool,
    scope: Option<Id>,
    metrics: Attributes,
    locked_metrics: u32,
    /// The next hop options in front of the first `nexthop`.
    first: DraftHop,
    hops: Vec<DraftHop>,
}

#[derive(Default)]
struct DraftHop {
    hop: Hop,
    gateway: Option<IpAddr>,
}

pub(super) fn parse(route: &mut Entry, words: &mut Words<'_>) -> Result<()> {
    let mut draft = Draft::default();
    route.kind = rtn::UNICAST;
    while let Some(word) = words.next() {
        let is_multipath = !draft.hops.is_empty();
        let hop = draft.hops.last_mut().unwrap_or(&mut draft.first);
        if word == "weight" && is_multipath {
            let weight = |word| c_unsigned::<u16>(word)?.checked_sub(1)?.try_into().ok();
            hop.hop.extra_weight = words.value("a number from 1 to 256", weight)?;
        } else if !hop.option(word, words)? && !draft.metric(word, words)? {
            draft.option(route, word, words)?;
        }
    }
    if !draft.has_destination {
        return Err(words.error("bad-address", "the route has no destination"));
    }
    let gateway = draft.hops.iter().chain([&draft.first]).find_map(|hop| hop.gateway);
    route.family = words.family.or(gateway.map(Family::of)).unwrap_or(Family::Inet);
    draft.finish(route);
    Ok(())
}

/// Returns the number of a route type.
pub(super) fn kind(word: &str) -> Option<u8> {
    Some(match word {
        "unicast" => rtn::UNICAST,
        "local" => rtn::LOCAL,
        "broadcast" => rtn::BROADCAST,
        "anycast" => rtn::ANYCAST,
        "multicast" => rtn::MULTICAST,
        "blackhole" => rtn::BLACKHOLE,
        "unreachable" => rtn::UNREACHABLE,
        "prohibit" => rtn::PROHIBIT,
        "throw" => rtn::THROW,
        _ => return None,
    })
}

impl Draft {
    fn option(&mut self, route: &mut Entry, word: &str, words: &mut Words<'_>) -> Result<()> {
        let mut set = |kind, value| drop(route.attributes.insert(kind, value));

        match word {
            "table" => set(TABLE, Value::U32(words.id(Namespace::Table)?)),
            "vrf" => set(TABLE, Value::U32(Id::Name(Namespace::Vrf, words.interface()?))),
            "metric" | "preference" | "priority" => {
                let decimal = |word: &str| word.parse().ok().or_else(|| c_unsigned(word));
                set(PRIORITY, Value::number(words.value("a number in the valid range", decimal)?));
            }
            "src" => {
                let source = words.address()?;
                words.require_family(source)?;
                set(rta::PREFSRC, Value::Bytes(octets(source)));
            }
            "expires" => set(rta::EXPIRES, Value::number(words.number(u32::MAX)?)),
            "pref" => {
                let names = [("medium", 0), ("high", 1), ("low", 3)];
                let named = |word| names.iter().find(|(name, _)| *name == word).map(|(_, number)| *number);
                let pref = words.value("low, medium or high", |word| named(word).or(c_unsigned(word)))?;
                set(rta::PREF, Value::Bytes(vec![pref]));
            }
            "from" => route.from = words.prefix()?.map(words::network),
            "tos" | "dsfield" => route.tos = words.id(Namespace::Tos)?,
            "proto" | "protocol" => route.protocol = words.id(Namespace::Protocol)?,
            "scope" => self.scope = Some(words.id(Namespace::Scope)?),
            "add" => route.placement = Placement::Exclusive,
            "append" => route.placement = Placement::Append,
            "prepend" => route.placement = Placement::Prepend,
            "nexthop" => self.hops.push(DraftHop::default()),
            "to" => {}
            // These apply only to MPLS routes.
            "as" | "ttl-propagate" => {
                words.accept("to");
                words.value("valid", Some)?;
            }
            _ => match (kind(word), words::prefix(word)) {
                (Some(kind), _) => route.kind = kind,
                (None, Some(prefix)) if !self.has_destination => {
                    (route.to, self.has_destination) = (words.of_family(prefix)?.map(words::network), true);
                }
                _ if self.has_destination => {
                    return Err(words.error("unknown-option", format!("'{word}' is not a route option")));
                }
                _ => {
                    return Err(
                        words.error("bad-address", format!("'{word}' is not a valid route destination"))
                    );
                }
            },
        }
        Ok(())
    }

    /// Reads a TCP metric. Returns false if `word` is not one.
    fn metric(&mut self, word: &str, words: &mut Words<'_>) -> Result<bool> {
        let Some((kind, _)) = (RTAX_MTU..).zip(METRICS).find(|(_, name)| *name == word) else {
            return Ok(false);
        };
        self.locked_metrics |= u32::from(words.accept("lock")) << kind;
        let value = match word {
            "rtt" | "rttvar" | "rto_min" => {
                Value::number(words.value("a time such as 300ms", |time| words::time(word, time))?.0)
            }
            "hoplimit" => Value::number(words.number(u8::MAX.into())?),
            "quickack" | "fastopen_no_cookie" => Value::number(words.number(1)?),
            "features" => words.value("ecn", |word| (word == "ecn").then(|| Value::number(1)))?,
            "congctl" => {
                Value::Bytes(words.value("a name", |w| words::is_name(w).then(|| format!("{w}\0")))?.into())
            }
            _ => Value::number(words.number(u32::MAX)?),
        };
        self.metrics.insert(kind, value);
        Ok(true)
    }

    /// Completes the route, with the defaults of `ip` and the kernel.
    fn finish(mut self, route: &mut Entry) {
        let is_direct = self.first.gateway.is_none() && self.hops.is_empty();
        route.scope = self.scope.unwrap_or(Id::Number(match route.kind {
            _ if route.family == Family::Inet6 => 0,
            rtn::LOCAL => RT_SCOPE_HOST,
            rtn::BROADCAST | rtn::ANYCAST | rtn::MULTICAST => RT_SCOPE_LINK,
            rtn::UNICAST if is_direct => RT_SCOPE_LINK,
            _ => 0,
        }));
        let Hop { flags, attributes, .. } = self.first.finish(route.family);
        route.flags = flags;
        route.attributes.extend(attributes);
        route.hops = self.hops.into_iter().map(|hop| hop.finish(route.family)).collect();
        if self.locked_metrics != 0 {
            self.metrics.insert(RTAX_LOCK, Value::number(self.locked_metrics));
        }
        if !self.metrics.is_empty() {
            route.attributes.insert(rta::METRICS, Value::Nested(self.metrics));
        }
        route
            .attributes
            .retain(|kind, value| ![PRIORITY, TABLE].contains(kind) || *value != Value::number(0));
        let is_local = matches!(route.kind, rtn::LOCAL | rtn::BROADCAST | rtn::ANYCAST);
        route.attributes.entry(TABLE).or_insert(Value::number(if is_local {
            RT_TABLE_LOCAL
        } else {
            RT_TABLE_MAIN
        }));
        if route.family == Family::Inet6 {
            route.attributes.entry(PRIORITY).or_insert(Value::number(IPV6_DEFAULT_METRIC));
        }
    }
}

impl DraftHop {
    /// Reads an option of a next hop. Returns false if `word` is not one.
    fn option(&mut self, word: &str, words: &mut Words<'_>) -> Result<bool> {
        let mut set = |kind, value| drop(self.hop.attributes.insert(kind, value));
        match word {
            "via" => {
                // An IPv4 route may have an IPv6 gateway if the line says so.
                let may_differ = !words.accept("inet") && words.accept("inet6");
                let gateway = words.address()?;
                if !may_differ || gateway.is_ipv4() {
                    words.require_family(gateway)?;
                }
                self.gateway = Some(gateway).filter(|gateway| !gateway.is_unspecified());
            }
            "dev" | "oif" => set(rta::OIF, words.interface_index()?),
            "realms" => set(FLOW, words.realms()?),
            "encap" => {
                let (kind, attributes) = encap::parse(words)?;
                set(rta::ENCAP_TYPE, Value::Bytes(kind.to_ne_bytes().to_vec()));
                set(rta::ENCAP, Value::Nested(attributes));
            }
            "onlink" => self.hop.flags |= RTNH_F_ONLINK,
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn finish(mut self, family: Family) -> Hop {
        self.hop.attributes.extend(self.gateway.map(|gateway| match Family::of(gateway) {
            same if same == family => (rta::GATEWAY, Value::Bytes(octets(gateway))),
            other => (rta::VIA, Value::Bytes([&other.number().to_ne_bytes()[..], &octets(gateway)].concat())),
        }));
        self.hop
    }
}

impl Entry {
    /// Returns the reason if this route is well-formed, but can never be installed as it is written.
    pub(crate) fn route_defect(&self) -> Option<&'static str> {
        let has_gateway = self.has(rta::GATEWAY) || self.has(rta::VIA) || !self.hops.is_empty();
        let (is_ipv4, has_next_hop) = (self.family == Family::Inet, has_gateway || self.has(rta::OIF));
        if is_ipv4 && self.from.is_some() {
            Some("only an IPv6 route can have from")
        } else if self.kind >= rtn::BLACKHOLE {
            (is_ipv4 && has_next_hop).then_some("this type of route takes neither via nor dev")
        } else if !has_next_hop {
            Some("the route has neither via nor dev")
        } else {
            let has_host_scope = is_ipv4 && self.scope == Id::Number(RT_SCOPE_HOST);
            (has_gateway && has_host_scope).then_some("a route with scope host cannot have a gateway")
        }
    }
}
