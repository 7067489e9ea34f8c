//! Tests of the VRID, interface and authentication of advertisements.

use super::{read, router};

/// The expectations match what keepalived 2.2.7 and 2.3.3 accept.
#[test]
fn distinguishable_instances_may_share_a_vrid() {
    let peers = |list: &str| format!("unicast_peer {{\n{}\n}}", list.replace(' ', "\n"));
    for (first, second, kept) in [
        (peers("10.0.0.3"), peers("10.0.0.4"), 2),
        (peers("10.0.0.3 10.0.0.4"), peers("10.0.0.4 10.0.0.5"), 1),
        (
            format!("unicast_src_ip 10.0.0.1\n{}", peers("10.0.0.3")),
            format!("unicast_src_ip 10.0.0.2\n{}", peers("10.0.0.3")),
            2,
        ),
        (peers("10.0.0.3"), String::new(), 2),
        ("mcast_dst_ip 224.0.0.77".to_owned(), String::new(), 2),
        ("mcast_src_ip 10.0.0.1".to_owned(), "mcast_src_ip 10.0.0.2".to_owned(), 1),
    ] {
        let (config, reported) = read(&(router("A", &first) + &router("B", &second)));
        assert_eq!(config.instances.len(), kept, "{first}\n{second}");
        assert_eq!(reported.contains(&"duplicate-vrid"), kept == 1, "{reported:?}");
    }
}

#[test]
fn unknown_authentication_invalidates_the_instance() {
    for (lines, code, kept) in [
        ("auth_hmac {\nkey 1 hex:00\n}", "auth-hmac", 1),
        ("auth_future on", "unknown-authentication", 1),
        // In the wrong block, keepalived skips the keyword too.
        ("auth_type PASS", "unknown-keyword", 2),
        ("colour blue", "unknown-keyword", 2),
    ] {
        let other = router("B", "").replace("id 7", "id 8");
        let (config, reported) = read(&(router("A", lines) + &other));
        assert_eq!((config.instances.len(), reported), (kept, vec![code]), "{lines}");
    }
}

/// keepalived 2.3.3 accepts this configuration; 2.2.7 does not.
#[test]
fn unicast_interface_defaults_to_the_vip_device() {
    let text = |peers| {
        format!(
            "vrrp_instance A {{\nvirtual_router_id 7\npriority 9\n{peers}\n\
             virtual_ipaddress {{\n10.0.0.9 dev eth1\n}}\n}}\n"
        )
    };
    let (config, reported) = read(&text("unicast_peer {\n10.0.0.3\n}"));
    assert_eq!(config.instances[0].interface.as_ref().unwrap().value, "eth1");
    assert_eq!(reported, ["no-interface"]);
    assert_eq!(read(&text("")).1, ["missing-interface"]);
}
