use crate::conf::model::{Config, SyncDaemon};
use crate::conf::{Env, NoFiles, parse};

/// Returns the parsed configuration and the codes of its findings.
fn read(text: &str) -> (Config, Vec<&'static str>) {
    let (config, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
    (config, findings.iter().map(|d| d.code).collect())
}

fn router(name: &str, lines: &str) -> String {
    format!(
        "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id 7\npriority 9\n\
         virtual_ipaddress {{\n10.0.0.9\n}}\n{lines}\n}}\n"
    )
}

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

#[test]
fn weight_override_inherits_reverse() {
    for (own, line, reverse) in [
        ("10 reverse", "", true),
        ("10 reverse", "weight 20", true),
        ("10 reverse", "weight -20 noreverse", false),
        ("10", "weight -20", false),
        ("10", "weight 20 reverse", true),
    ] {
        let script = format!("vrrp_script S {{\nscript /bin/true\nweight {own}\n}}\n");
        let track = format!("track_script {{\nS {line}\n}}\ntrack_interface {{\neth1 {line}\n}}");
        let (config, reported) = read(&(script + &router("A", &track)));
        let track = &config.instances[0].track;
        let weight = track.scripts[0].weight.value;
        let number = line.split(' ').nth(1).unwrap_or("10").parse().unwrap();
        assert_eq!((weight.value, weight.reverse), (number, reverse), "{own}, {line}");
        assert_eq!(track.interfaces[0].weight.reverse, line.ends_with(" reverse"), "{line}");
        assert!(reported.is_empty(), "{reported:?}");
    }
}

fn daemon(text: &str) -> (Option<SyncDaemon>, Vec<&'static str>) {
    let (config, reported) = read(text);
    (config.global.sync_daemon, reported)
}

#[test]
fn lvs_sync_daemon_is_read_in_every_documented_form() {
    for (words, instance, id) in [
        ("", "", 0),
        ("id 5", "", 5),
        ("A", "A", 7),
        ("A 5", "A", 5),
        ("A id 5", "A", 5),
        ("inst A", "A", 7),
        ("inst A id 5 maxlen 1400 port 8849 ttl 2 group 224.0.0.82", "A", 5),
    ] {
        let global = format!("global_defs {{\nlvs_sync_daemon eth1 {words}\n}}\n");
        let (found, reported) = daemon(&(global + &router("A", "")));
        let found = found.unwrap();
        let found = (found.interface.value.as_str(), found.instance.value.as_str(), found.id.value);
        assert_eq!((found, reported.len()), (("eth1", instance, id), 0), "{words}: {reported:?}");
    }
}

#[test]
fn old_sync_daemon_keywords_work_and_the_first_line_wins() {
    for old in ["lvs_sync_daemon_interface", "lvs_sync_daemon_inteface"] {
        let (found, reported) = daemon(&router("A", &format!("{old} eth1")));
        let found = found.unwrap();
        let found = (found.interface.value.as_str(), found.instance.value.as_str(), found.id.value);
        assert_eq!((found, reported), (("eth1", "A", 0), vec!["old-keyword"]));
    }
    let global = "global_defs {\nlvs_sync_daemon eth1 A id 3\nlvs_sync_daemon eth2 A id 4\n}\n";
    let (found, reported) = daemon(&(global.to_owned() + &router("A", "lvs_sync_daemon_interface eth3")));
    assert_eq!((found.unwrap().id.value, reported), (3, vec!["no-effect", "old-keyword", "no-effect"]));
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

/// keepalived silently ignores the duplicate.
#[test]
fn duplicate_tracked_item_is_only_a_warning() {
    let text =
        "vrrp_script S {\nscript /bin/true\nweight 1\n}\nvrrp_script S {\nscript /bin/false\nweight 2\n}\n";
    let (config, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
    assert_eq!((config.scripts.len(), config.scripts[0].weight.value.value), (1, 1));
    assert_eq!(findings.iter().map(|d| d.severity).collect::<Vec<_>>(), [crate::conf::Severity::Warning]);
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

#[test]
fn first_notify_line_wins() {
    for key in ["notify_master", "notify_backup", "notify_fault", "notify_stop", "notify_deleted", "notify"] {
        let lines = format!("{key} /bin/first\n{key} /bin/second");
        let group = format!("vrrp_sync_group G {{\ngroup {{\nA\n}}\n{lines}\n}}\n");
        let (config, codes) = read(&(router("A", &lines) + &group));
        for notify in [&config.instances[0].notify, &config.sync_groups[0].notify] {
            let programs: Vec<&str> = notify.commands().map(|c| c.argv[0].as_str()).collect();
            assert_eq!(programs, ["/bin/first"], "{key}");
        }
        assert_eq!(codes, ["written-twice"; 2], "{key}");
    }
}
