//! Tests of the encoding. The lab tests the filter against a real kernel.

use nix::errno::Errno;

use super::family::layout;
use super::query::is_built_in;
use super::*;
use crate::addr::Family;
use crate::nlattr::text;
use crate::sys::nft::uapi::expr;

#[test]
fn drop_rule_uses_the_set_of_its_family() {
    let names: Vec<_> = expression::drop_listed(&layout(Family::Inet6))
        .iter()
        .filter_map(|e| e.get_attr_handle().ok()?.get_attribute(expr::NAME).and_then(text).map(str::to_owned))
        .collect();
    assert_eq!(names, ["meta", "cmp", "payload", "lookup", "immediate"]);
    assert_eq!(layout(Family::of("10.0.0.1".parse().unwrap())).set, "vips4");
    assert_eq!(layout(Family::of("2001:db8::1".parse().unwrap())).set, "vips6");
}

#[test]
fn empty_change_sends_no_request() {
    // The table does not exist, so any request would fail.
    let mut filter = Filter::open("lvs-test-nothing").unwrap();
    assert_eq!(filter.change(&[], &[]), Ok(()));
}

#[test]
fn table_query_succeeds_or_needs_privileges() {
    let is_privileged =
        caps::has_cap(None, caps::CapSet::Effective, caps::Capability::CAP_NET_ADMIN).unwrap();
    match tables() {
        Ok(_) => {}
        Err(e) => assert!(e.errno == Errno::EPERM && !is_privileged, "{e}"),
    }
}

#[test]
fn module_symbols_do_not_count_as_built_in() {
    assert!(is_built_in("0 T nft_do_chain_inet\n0 T nft_do_chain\n".as_bytes()));
    assert!(!is_built_in("0 T nft_do_chain_inet\n0 T nft_do_chain\t[nf_tables]\n".as_bytes()));
}
