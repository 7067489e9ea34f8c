//! Socket filter that keeps frames of other VLANs away from a packet socket.
//!
//! A packet socket on `eth0` also receives the tagged frames on that port, with the tag removed. Only the packet's metadata tells
//! them apart, and it differs by the kind of socket:
//!
//! * A socket for all protocols sees the frame before VLAN processing, so the tag is still in the metadata.
//! * A socket for one protocol sees it afterwards. The frame then has the index of the VLAN interface or, if there is no such
//!   interface, the type `PACKET_OTHERHOST`.

use nix::libc;
use socket2::SockFilter;

// Opcodes and ancillary data offsets of linux/filter.h.
const LOAD: u16 = 0x20;
const JUMP_IF_EQUAL: u16 = 0x15;
const JUMP_IF_ANY_BIT: u16 = 0x45;
const RETURN: u16 = 0x06;
const PACKET_TYPE: u32 = 0xffff_f004;
const INTERFACE_INDEX: u32 = 0xffff_f008;
const VLAN_TAG: u32 = 0xffff_f02c;
const VLAN_TAG_PRESENT: u32 = 0xffff_f030;
/// VLAN ID 0 marks a priority-tagged frame, which belongs to the untagged network.
const VLAN_ID_MASK: u32 = 0x0fff;

/// Extends `program` so that it sees only frames that were sent to this host on the network of the interface `link`.
pub(super) fn restrict(link: u32, program: impl IntoIterator<Item = SockFilter>) -> Vec<SockFilter> {
    // The last two arguments are the numbers of instructions to skip if the condition is true or false.
    let op = |code, k, if_true, if_false| SockFilter::new(code, if_true, if_false, k);
    let prefix = [
        op(LOAD, PACKET_TYPE, 0, 0),
        op(JUMP_IF_EQUAL, libc::PACKET_OTHERHOST.into(), 6, 0),
        op(LOAD, INTERFACE_INDEX, 0, 0),
        op(JUMP_IF_EQUAL, link, 0, 4),
        op(LOAD, VLAN_TAG_PRESENT, 0, 0),
        op(JUMP_IF_EQUAL, 0, 3, 0),
        op(LOAD, VLAN_TAG, 0, 0),
        op(JUMP_IF_ANY_BIT, VLAN_ID_MASK, 0, 1),
        op(RETURN, 0, 0, 0),
    ];
    prefix.into_iter().chain(program).collect()
}
