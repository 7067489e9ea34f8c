//! Adds, lists and removes the routes and rules of [`crate::routing`].

use neli::consts::nl::NlmF;
use neli::consts::rtnl::{RtAddrFamily, RtScope, RtTable, Rtm, RtmF, Rtn, Rtprot};
use neli::genl::AttrType;
use neli::rtnl::{Rtmsg, RtmsgBuilder};
use nix::errno::Errno;

use super::{Rtnl, header};
use crate::addr::Family;
use crate::nlattr::{parse, payload};
use crate::routing::uapi::{FIB_RULE_INVERT, RTNH_F_ONLINK, fra, rta};
use crate::routing::{Object, Placement, Resolved};
use crate::sys::netlink::NetlinkError;

/// In a request to delete a route, this scope matches all.
const RT_SCOPE_NOWHERE: u8 = 255;

impl Rtnl {
    /// Adds a route or rule, and never replaces one. Returns false if it exists already or, with `exclusive`, if the
    /// table has any route with the same destination and metric.
    ///
    /// A rule that exists already may be added a second time: look for it in [`Rtnl::rules`] first.
    pub fn add_entry(&mut self, entry: &Resolved, exclusive: bool) -> Result<bool, NetlinkError> {
        let kind = if entry.object == Object::Route { Rtm::Newroute } else { Rtm::Newrule };
        let placement = match if exclusive { Placement::Exclusive } else { entry.placement } {
            Placement::Exclusive => NlmF::EXCL,
            Placement::Append => NlmF::APPEND,
            Placement::Prepend => NlmF::empty(),
        };
        match self.netlink.request(kind.into(), NlmF::CREATE | placement, &encode(entry)) {
            Err(e) if e.errno == Errno::EEXIST => Ok(false),
            Ok(_) if entry.object == Object::Rule && entry.attributes.contains_key(&fra::DSCP) => {
                // Before Linux 6.12 the kernel ignores this selector, and the rule would match all packets.
                if self.rules()?.iter().any(|found| entry.is_rule(found)) {
                    return Ok(true);
                }
                self.remove_entry(entry)?;
                Err(NetlinkError { errno: Errno::EOPNOTSUPP, text: Some("dscp needs Linux 6.12".to_owned()) })
            }
            result => result.map(|_| true),
        }
    }

    /// Removes exactly this route or rule. Returns false if it does not exist.
    ///
    /// The kernel deletes the first entry that has the given attributes, even if that one has more. Such an entry is put
    /// back at once. Listing the routes first would avoid that, but takes seconds on a BGP router.
    pub fn remove_entry(&mut self, entry: &Resolved) -> Result<bool, NetlinkError> {
        let mut request = entry.clone();
        if entry.object == Object::Route {
            // The kernel adjusts some of these when it adds the route, and then would not recognize them.
            request.attributes.retain(|kind, _| ![rta::METRICS, rta::ENCAP, rta::ENCAP_TYPE].contains(kind));
            request.scope = RT_SCOPE_NOWHERE;
        }
        let kind = if entry.object == Object::Route { Rtm::Delroute } else { Rtm::Delrule };
        let mut others = Vec::new();
        let result = loop {
            match self.netlink.request(kind.into(), NlmF::ECHO, &encode(&request)) {
                Ok(echo) => match echo.and_then(|body| decode(entry.object, &body)) {
                    Some(deleted) if entry.is_less_specific_than(&deleted) => others.push(deleted),
                    _ => break Ok(true),
                },
                Err(e) if matches!(e.errno, Errno::ESRCH | Errno::ENOENT) || e.is_unsupported() => {
                    break Ok(false);
                }
                Err(e) => break Err(e),
            }
        };
        // Routes are prepended and rules appended, so this restores their order.
        if entry.object == Object::Route {
            others.reverse();
        }
        others
            .iter()
            .map(|other| self.add_entry(other, false))
            .fold(result, |result, added| added.and(result))
    }

    /// Returns the IPv4 and IPv6 policy routing rules.
    pub fn rules(&mut self) -> Result<Vec<Resolved>, NetlinkError> {
        let query = super::route::empty_header(Family::Inet).rtm_family(RtAddrFamily::Unspecified);
        self.list(Rtm::Getrule, &header::encode(query.build()), |m| decode(Object::Rule, m.body))
    }
}

/// Encodes a message body. The header of a rule has the same layout as that of a route.
fn encode(entry: &Resolved) -> Vec<u8> {
    let message = RtmsgBuilder::default()
        .rtm_family(header::encode_family(entry.family))
        .rtm_dst_len(entry.to_len)
        .rtm_src_len(entry.from_len)
        .rtm_tos(entry.tos)
        .rtm_table(RtTable::Unspec)
        .rtm_protocol(Rtprot::from(entry.protocol))
        .rtm_scope(RtScope::from(entry.scope))
        .rtm_type(Rtn::from(entry.kind))
        .rtm_flags(RtmF::from_bits_retain(entry.flags.into()))
        .rtattrs(entry.rtattrs());
    header::encode(message.build())
}

fn decode(object: Object, body: &[u8]) -> Option<Resolved> {
    let message: Rtmsg = parse(body)?;
    let without_flags = |kind| *AttrType::<u16>::from(u16::from(kind)).nla_type();
    // The other flags report a state, and the kernel rejects them in a request.
    let configurable = if object == Object::Route { RTNH_F_ONLINK } else { FIB_RULE_INVERT };
    Some(Resolved {
        object,
        family: header::decode_family(*message.rtm_family())?,
        to_len: *message.rtm_dst_len(),
        from_len: *message.rtm_src_len(),
        kind: (*message.rtm_type()).into(),
        tos: *message.rtm_tos(),
        scope: (*message.rtm_scope()).into(),
        protocol: (*message.rtm_protocol()).into(),
        flags: message.rtm_flags().bits() as u8 & configurable,
        placement: Placement::Prepend,
        attributes: message
            .rtattrs()
            .iter()
            .map(|a| (without_flags(*a.rta_type()), payload(a).to_vec()))
            .collect(),
    })
}
