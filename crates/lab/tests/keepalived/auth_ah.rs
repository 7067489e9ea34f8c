//! `auth_type AH` between vrrpd and keepalived.

use lab::fixtures::vrrp_routers::{file, holds, routers, wait_for_master};
use lab::{SECONDS, wait};

#[test]
fn ah_authentication_interoperates_in_both_roles() {
    let ah = |priority: u8, password: &str| {
        let auth = format!("authentication {{\n auth_type AH\n auth_pass {password}\n }}");
        file(priority, &auth).replace("version 3\n advert_int 0.1", "advert_int 1")
    };
    let [ours, theirs] = routers([&ah(100, "secret"), &ah(150, "secret")]);
    let peer = "keepalived -G -n -l -P -f /etc/vrrp.conf -p /run/p -r /run/r";
    let vrrpd = ours.spawn("vrrpd -f /etc/vrrp.conf");
    wait(20 * SECONDS, "vrrpd to be master", || holds(&ours));
    let keepalived = theirs.spawn(peer);
    wait_for_master([&theirs, &ours], 0);
    assert!(!keepalived.log().contains("already processed"), "{}", keepalived.log());
    assert_eq!(keepalived.stop(20 * SECONDS), 0);
    wait(20 * SECONDS, "takeover after the priority-0 advertisement", || holds(&ours));
    theirs.write("/etc/vrrp.conf", &ah(150, "other"));
    let _wrong_password = theirs.spawn(peer);
    vrrpd.wait_for_line("its authentication header is invalid", 20 * SECONDS);
}
