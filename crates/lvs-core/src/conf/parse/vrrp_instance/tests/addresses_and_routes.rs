//! Tests of VIPs, VMACs, routes and rules.

use super::{read, router};

/// The names match keepalived 2.3.3; 2.2.7 creates an interface called `name`.
#[test]
fn use_vmac_takes_its_words_in_every_documented_form() {
    for (words, want) in [
        ("", "vrrp.7 00:00:5e:00:01:07"),
        ("v1", "v1 00:00:5e:00:01:07"),
        ("name v1", "v1 00:00:5e:00:01:07"),
        ("name group", "group 00:00:5e:00:01:07"),
        ("02:00:00:00:00:33", "vrrp.7 02:00:00:00:00:33"),
        ("02:00:00:00:00", "vrrp.7 02:00:00:00:00:07"),
        ("v1 02:00:00:00:00:33", "v1 02:00:00:00:00:33"),
        ("netlink_notify_msg", "vrrp.7 00:00:5e:00:01:07"),
        ("v1 group lan 02:00:00:00:00:33 netlink_notify_msg", "v1 02:00:00:00:00:33 lan"),
    ] {
        let (config, reported) = read(&router("A", &format!("use_vmac {words}")));
        let vmac = config.instances[0].vmac.as_ref().unwrap();
        let group = vmac.group.as_ref().map_or(String::new(), |g| format!(" {}", g.value));
        assert_eq!(format!("{} {}{group}", vmac.name.value, vmac.mac.value), want, "{words}");
        assert!(reported.is_empty(), "{words}: {reported:?}");
    }
}

/// Matches keepalived 2.2.7, except that it drops an address with a long label and reads `/` without digits as /0.
#[test]
fn invalid_address_options_are_reported() {
    let host = "192.0.2.11/32";
    for (line, want, reported) in [
        ("192.0.2.11/24;", "192.0.2.11/24", "prefix-length"),
        ("192.0.2.11/24,", "192.0.2.11/24", "prefix-length"),
        ("192.0.2.11/255.255.255.0", host, "prefix-length"),
        ("192.0.2.11/33", host, "prefix-length"),
        ("192.0.2.11/", host, "prefix-length"),
        ("2001:db8::1/129", "2001:db8::1/128", "prefix-length"),
        ("192.0.2.11;", "", "bad-address"),
        ("192.0.2.11-192.0.2.12", "", "bad-address"),
        ("192.0.2.11 dev", "", "missing-value"),
        ("0.0.0.0", "", "bad-address"),
        ("::1", "", "bad-address"),
        ("ff02::5", "", "bad-address"),
        ("ff02::5 autojoin", "ff02::5/128", ""),
        ("192.0.2.11 label enp65s0f0np0:vip", host, "long-label"),
        ("192.0.2.11 label enp65s0f0np0:v1", host, ""),
        ("192.0.2.11 peer 2001:db8::1", host, "mixed-families"),
        ("192.0.2.11 brd 1.2.3", host, "bad-address"),
        ("192.0.2.11 autojoin", host, "no-effect"),
        ("2001:db8::1 mngtmpaddr", "2001:db8::1/128", "no-effect"),
    ] {
        let block = format!("virtual_ipaddress_excluded {{\n{line}\n}}");
        let (config, codes) = read(&router("A", &block));
        let instance =
            config.instances.first().unwrap_or_else(|| panic!("{line}: the instance must stay valid"));
        let excluded: Vec<String> = instance.excluded.iter().map(|a| a.prefix.to_string()).collect();
        assert_eq!((excluded.concat(), codes.concat()), (want.to_owned(), reported.to_owned()), "{line}");
        assert!(reported != "long-label" || instance.excluded[0].label.is_none(), "{line}");
    }
    let (config, codes) = read(&router("A", "").replace("10.0.0.9", "10.0.0.9;"));
    assert_eq!((config.instances.len(), codes), (0, vec!["bad-address", "no-address"]));
}

#[test]
fn an_instance_without_a_valid_address_runs_if_more_depends_on_it() {
    let group = "vrrp_sync_group G {\ngroup {\nA\n}\n}\n";
    let lines = ["notify_master /bin/true", "virtual_routes {\n10.1.0.0/16 dev eth0\n}"];
    for text in [router("A", "") + group, router("A", lines[0]), router("A", lines[1])] {
        let (config, codes) = read(&text.replace("10.0.0.9", "XXXX"));
        assert_eq!(config.instances.len(), 1, "{text}: {codes:?}");
        assert!(codes.contains(&"bad-address"), "{codes:?}");
    }
}

#[test]
fn native_ipv6_before_the_addresses_makes_an_ipv6_router() {
    let addresses = "10.0.0.9\nfe80::9\n2001:db8::9";
    let text = router("A", "").replace("10.0.0.9", addresses);
    for (text, first) in [
        (text.replace("priority 9", "native_ipv6"), "fe80::9/128"),
        (text.replace("2001:db8::9\n}", "2001:db8::9\n}\nnative_ipv6"), "10.0.0.9/32"),
    ] {
        let (config, codes) = read(&text);
        assert_eq!(config.instances[0].addresses[0].prefix.to_string(), first, "{codes:?}");
        assert!(codes.contains(&"mixed-families"), "{codes:?}");
    }
}

/// The expectations match the responses of `ip` and the kernel.
#[test]
fn invalid_routes_and_rules_are_skipped() {
    for (route, kept) in [
        ("10.9.0.1/24 dev eth0", Some("10.9.0.0/24 dev eth0")),
        ("10.9.0.0/24 via inet6 fe80::1 dev eth0", Some("10.9.0.0/24 via inet6 fe80::1 dev eth0")),
        (
            "10.9.0.0/24 via 10.0.0.1 src 10.0.0.9 dev eth0",
            Some("10.9.0.0/24 via 10.0.0.1 src 10.0.0.9 dev eth0"),
        ),
        ("10.9.0.1/255.255.255.255 dev eth0", Some("10.9.0.1 dev eth0")),
        ("blackhole 10.9.0.0/24", Some("blackhole 10.9.0.0/24")),
        ("10.9.0.0/24 via 2001:db8::1 dev eth0", None),
        ("2001:db8::/32 via 10.0.0.1 dev eth0", None),
        ("blackhole 10.9.0.0/24 dev eth0", None),
        ("10.9.0.0/24 metric 5", None),
        ("10.9.0.0/24 dev eth0 metric -1", None),
        ("10.9.0.0/24 dev eth0 quickack 7", None),
        ("10.9.0.0/24 dev enp65s0f0np0.1234", None),
        ("10.9.0.0/24 via 10.0.0.1 dev eth0 scope host", None),
    ] {
        let (config, codes) = read(&router("A", &format!("virtual_routes {{\n{route}\n}}")));
        let words = |r: &crate::conf::model::Route| {
            r.words.iter().map(|w| w.value.clone()).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(config.instances[0].routes.first().map(words).as_deref(), kept, "{route}: {codes:?}");
        assert!(kept.is_some() || codes.contains(&"never-accepted"), "{route}: {codes:?}");
    }
    for (rule, kept) in [
        ("from 10.9.0.1/24 table 5", true),
        ("fwmark 0x10/0xff sport 80-90 table 5", true),
        ("from 10.0.0.0/8 to 2001:db8::/32 table 5", false),
        ("iif enp65s0f0np0.1234 table 5", false),
        ("fwmark zz table 5", false),
        ("sport 90-80 table 5", false),
    ] {
        let (config, codes) = read(&router("A", &format!("virtual_rules {{\n{rule} preference 7\n}}")));
        assert_eq!(
            (config.instances[0].rules.len() == 1, codes.is_empty()),
            (kept, kept),
            "{rule}: {codes:?}"
        );
    }
}
