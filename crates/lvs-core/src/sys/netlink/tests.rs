//! Unprivileged tests of the socket against the running kernel.

use neli::consts::nl::NlmF;
use neli::rtnl::Ifinfomsg;
use nix::errno::Errno;

use super::*;
use crate::nlattr;

const RTM_GETLINK: u16 = 18;
const RTM_NEWLINK: u16 = 16;
const RTM_DELLINK: u16 = 17;
/// struct ifinfomsg.
const IFINFO: usize = 16;

#[test]
fn link_dump_includes_loopback() {
    let mut found = false;
    let mut nl = Netlink::route().unwrap();
    let end = nl.dump(RTM_GETLINK, &[0; IFINFO], |m| {
        assert_eq!(m.kind, RTM_NEWLINK);
        let link: Ifinfomsg = nlattr::parse(m.body).unwrap();
        found |= link.rtattrs().iter().any(|a| nlattr::text(a) == Some("lo"));
    });
    assert_eq!(end, Ok(DumpEnd::Complete));
    assert!(found);
}

#[test]
fn failed_request_returns_errno() {
    let mut nl = Netlink::route().unwrap();
    let mut body = vec![0; IFINFO];
    body[4..8].copy_from_slice(&i32::MAX.to_ne_bytes());
    let error = nl.request(RTM_GETLINK, NlmF::empty(), &body).unwrap_err();
    assert_eq!(error.errno, Errno::ENODEV);
}

#[test]
fn batch_reports_index_of_each_failure() {
    let mut nl = Netlink::route().unwrap();
    let batch = [1i32, i32::MAX, 1, i32::MAX].map(|index| {
        let mut body = vec![0; IFINFO];
        body[4..8].copy_from_slice(&index.to_ne_bytes());
        Request { kind: RTM_GETLINK, flags: NlmF::empty(), body }
    });
    let mut failed = Vec::new();
    nl.send_batch(&batch, |i, e| failed.push((i, e.errno))).unwrap();
    assert_eq!(failed, [(1, Errno::ENODEV), (3, Errno::ENODEV)]);
    // No stale replies remain on the socket.
    assert!(
        nl.request(RTM_GETLINK, NlmF::empty(), &[&[0u8; 4][..], &1i32.to_ne_bytes(), &[0; 8]].concat())
            .is_ok()
    );
}

#[test]
fn rejected_change_returns_an_error() {
    let mut nl = Netlink::route().unwrap();
    let mut body = vec![0; IFINFO];
    body[4..8].copy_from_slice(&i32::MAX.to_ne_bytes());
    let error = nl.request(RTM_DELLINK, NlmF::empty(), &body).unwrap_err();
    assert!([Errno::EPERM, Errno::ENODEV].contains(&error.errno));
}
