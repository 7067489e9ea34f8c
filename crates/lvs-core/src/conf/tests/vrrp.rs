use super::*;

#[test]
fn seed_example_instance() {
    let (config, findings) = read(SEED);
    let warnings: Vec<&str> =
        findings.iter().filter(|d| d.severity > Severity::Note).map(|d| d.code).collect();
    assert_eq!(warnings, ["long-password"]);
    let [i] = &config.instances[..] else { panic!("{:?}", config.instances) };
    assert_eq!((i.name.as_str(), i.vrid.value, i.priority.value), ("VI_1", 51, 100));
    assert_eq!(i.interface.as_ref().map(|i| i.as_str()), Some("ens192"));
    assert_eq!(i.state.value, InitialState::Master);
    assert_eq!(i.advert_interval.value, Duration::from_secs(1));
    assert_eq!(i.authentication.as_ref().map(|a| &a.password.value[..]), Some(&b"your_pas"[..]));
    let vips: Vec<String> =
        i.addresses.iter().map(|a| format!("{} {}", a.prefix.value, a.dev.value)).collect();
    assert_eq!(vips, ["192.168.15.111/32 ens192"]);
    assert_eq!(i.vrid.place, Place { file: 0, line: 4, col: 23, len: 2 });
    assert!(!i.garp.master_delay.is_written());
}

#[test]
fn vips_select_the_family_and_other_peers_are_skipped() {
    let peers = |list: &str| router(&format!("unicast_peer {{\n{list}\n}}\n{VIP}"));
    let (config, findings) = read(&peers("fd00::1\n10.0.0.2"));
    let i = &config.instances[0];
    let left: Vec<String> = i.unicast.iter().flat_map(|u| &u.peers).map(|p| p.addr.to_string()).collect();
    assert_eq!((left, i.addresses.len()), (vec!["10.0.0.2".to_owned()], 1));
    assert_eq!(findings.iter().map(|d| (d.code, d.line())).collect::<Vec<_>>(), [("mixed-families", 6)]);
    let found = codes(&peers("fd00::1")).into_iter().map(|c| c.0).collect::<Vec<_>>();
    assert_eq!(found, ["mixed-families", "no-unicast-peer"]);
}

#[test]
fn strict_mode_overrides_forbidden_settings() {
    let (i, reported) = first_instance("strict_mode\nauthentication {\nauth_type PASS\nauth_pass x\n}");
    assert_eq!((i.unwrap().authentication, reported), (None, vec!["strict-no-accept", "strict-auth"]));
    let (i, reported) =
        first_instance("strict_mode\naccept\nversion 3\nstate MASTER\nnopreempt\npreempt_delay 5");
    let i = i.unwrap();
    assert_eq!((i.state.value, i.preempt.value, i.preempt_delay.value), Default::default());
    assert_eq!(reported, ["strict-state", "strict-preempt-delay"]);
    let (i, reported) = first_instance("strict_mode\naccept");
    assert_eq!((i.unwrap().accept.value, reported), (false, vec!["strict-no-accept", "strict-accept"]));
    let (i, reported) = first_instance(
        "strict_mode\naccept\nversion 3\nuse_vmac\nvmac_xmit_base\nunicast_peer {\n10.0.0.9\n}",
    );
    assert!(!i.unwrap().vmac.unwrap().xmit_base.value);
    assert_eq!(reported, ["strict-xmit-base"]);
}

#[test]
fn v3_checksum_defaults_to_the_global_setting() {
    for (global, own, alone) in [("off", "", false), ("on", "", true), ("on", "v3_checksum_as_v2 off", false)]
    {
        let global = format!("global_defs {{\nv3_checksum_as_v2 {global}\n}}\n");
        let (config, findings) = read(&(global + &router(&format!("version 3\n{own}\n{VIP}"))));
        assert_eq!((config.instances[0].v3_checksum_as_v2.value, findings.len()), (alone, 0), "{own}");
    }
}

/// Matches the packets of keepalived 2.2.7 and 2.3.3, although their manuals say that IPv6 always uses version 3.
#[test]
fn ipv6_uses_version_2_only_if_it_comes_first() {
    for (lines, version, reported) in [
        ("", VrrpVersion::V3, 0),
        ("version 2", VrrpVersion::V2, 1),
        ("mcast_src_ip fe80::1\nversion 2", VrrpVersion::V3, 1),
        ("version 2\nnative_ipv6", VrrpVersion::V3, 1),
        ("native_ipv6\nversion 3", VrrpVersion::V3, 0),
    ] {
        let global = "global_defs {\nvrrp_version 2\n}\n";
        let (config, findings) =
            read(&(global.to_owned() + &router(&format!("{lines}\nvirtual_ipaddress {{\nfe80::5\n}}"))));
        assert_eq!((config.instances[0].version.value, findings.len()), (version, reported), "{lines}");
    }
}

#[test]
fn address_owner_always_preempts() {
    let (i, reported) = first_instance("priority 255\nnopreempt");
    assert_eq!((i.unwrap().preempt.value, reported), (true, vec!["master-nopreempt"]));
    let (i, reported) = first_instance("nopreempt\npreempt_delay 4");
    assert_eq!((i.unwrap().preempt_delay.is_zero(), reported), (true, vec!["no-effect"]));
}

#[test]
fn password_requires_auth_type() {
    for (written, kept) in [
        ("auth_type PASS", true),
        ("auth_type pass", false),
        ("auth_type SIMPLE_PASSWORD", false),
        ("", false),
        ("auth_type PASS\nauth_type simple", true),
    ] {
        let (i, reported) = first_instance(&format!("authentication {{\nauth_pass x\n{written}\n}}"));
        assert_eq!(i.unwrap().authentication.is_some(), kept, "{written}");
        assert_eq!(reported.contains(&"missing-value"), !kept, "{written}: {reported:?}");
    }
}

#[test]
fn peer_prefix_is_ignored_and_unicast_never_falls_back_to_multicast() {
    let (i, reported) =
        first_instance("unicast_src_ip 10.0.0.2/24\nunicast_peer {\n10.0.0.3/24\n10.0.0.4/x min_ttl 3\n}");
    let i = i.unwrap();
    let unicast = i.unicast.unwrap();
    let peers: Vec<String> = unicast.peers.iter().map(|p| p.addr.to_string()).collect();
    assert_eq!(
        (i.source.unwrap().to_string(), peers.join(" ")),
        ("10.0.0.2".into(), "10.0.0.3 10.0.0.4".into())
    );
    assert!(unicast.check_src.value, "a TTL limit on one peer enables check_unicast_src");
    assert_eq!(reported, ["prefix-length"; 3]);
    let (i, reported) = first_instance("unicast_peer {\nhost.example\n}");
    assert!(i.unwrap().unicast.is_none());
    assert_eq!(reported, ["bad-address", "no-unicast-peer"]);
}

#[test]
fn intervals_are_rounded_per_version() {
    for (version, written, millis) in
        [(3, "0.015", 20), (3, "0.0149", 10), (3, "0.999", 1000), (2, "1.5", 2000), (2, "0.4", 1000)]
    {
        let (i, _) = first_instance(&format!("version {version}\nadvert_int {written}"));
        assert_eq!(i.unwrap().advert_interval.as_millis(), millis, "{version} {written}");
    }
}

#[test]
fn inapplicable_address_options_are_dropped() {
    let lines = "10.0.0.1 brd - scope host preferred_lft 0\n10.0.0.2/31 brd +\n10.0.0.3/24 brd +\n10.0.0.4 brd 10.0.0.9";
    let (config, findings) = read(&router(&format!("virtual_ipaddress {{\n{lines}\n}}")));
    let of = |n: usize| &config.instances[0].addresses[n];
    assert!((0..4).all(|n| of(n).preferred_lft.is_none()));
    assert_eq!([0, 1, 2, 3].map(|n| of(n).broadcast.is_some()), [false, false, true, true]);
    let reported: Vec<_> = findings.iter().filter(|d| d.code == "no-effect").map(Diag::line).collect();
    assert_eq!(reported, [6, 7]);
}

#[test]
fn sync_group_ignores_weights_of_scripts_and_files_by_default() {
    let things = "vrrp_script s {\nscript /bin/true\nweight 5\n}\ntrack_file f {\nfile /f\n}\n\
                  track_file g {\nfile /g\nweight 3 reverse\n}\nvrrp_track_process p {\nprocess x\nweight 1\n}\n";
    let tracks = "track_script {\ns\n}\ntrack_file {\nf\ng\n}\ntrack_process {\np\n}\ntrack_interface {\neth1 weight -9\neth2\n}";
    let lines = [VIP, tracks].join("\n");
    let group = |word: &str| format!("vrrp_sync_group G {{\ngroup {{\nV\n}}\n{word}\n}}\n");
    let text = |word: &str| things.to_owned() + &router(&lines) + &group(word);
    let (config, findings) = read(&text("sync_group_tracking_weight"));
    assert!(!findings.iter().any(|d| d.code == "weight-in-group"), "{findings:?}");
    assert_eq!(config.instances[0].track.scripts.len(), 1);
    let (config, findings) = read(&text(""));
    let track = &config.instances[0].track;
    let all = |list: &[Reference]| -> Vec<_> {
        list.iter().map(|r| (r.name.value.clone(), r.weight.value.value, r.weight.reverse)).collect()
    };
    assert!(track.scripts.is_empty());
    assert_eq!(all(&track.processes), [("p".to_owned(), 1, false)]);
    assert_eq!(all(&track.files), [("f".to_owned(), 0, false), ("g".to_owned(), 0, true)]);
    assert_eq!(all(&track.interfaces), [("eth1".to_owned(), -9, false), ("eth2".to_owned(), 0, false)]);
    let reported: Vec<_> = findings.iter().filter(|d| d.code == "weight-in-group").collect();
    assert_eq!(reported.len(), 3, "{reported:?}");
    for words in ["V is in vrrp_sync_group G", "this weight is ignored"] {
        assert!(reported.iter().all(|d| d.message.contains(words)), "{reported:?}");
    }
    assert!(
        reported.iter().all(|d| d.help.as_ref().is_some_and(|h| h.contains("sync_group_tracking_weight")))
    );
}

#[test]
fn priority_255_implies_state_master() {
    let state_and_delay = |state: &str| {
        let instance = first_instance(&format!("{state}\npriority 255\npreempt_delay 5")).0.unwrap();
        (*instance.state, instance.preempt_delay.as_secs())
    };
    assert_eq!(state_and_delay(""), (InitialState::Master, 0));
    assert_eq!(state_and_delay("state BACKUP"), (InitialState::Backup, 5));
}

#[test]
fn garp_repeat_is_at_least_one() {
    let (i, reported) =
        first_instance("garp_master_repeat 0\ngarp_master_refresh_repeat 0\ngarp_lower_prio_repeat 0");
    let garp = i.unwrap().garp;
    let counts = (garp.master_repeat.value, garp.refresh_repeat.value, garp.lower_prio_repeat.value);
    assert_eq!((counts, reported), ((1, 1, 0), vec!["out-of-range"; 2]));
}

#[test]
fn unicast_keywords_imply_vmac_xmit_base() {
    let (i, _) = first_instance("use_vmac\nunicast_src_ip 10.0.0.2");
    assert!(i.unwrap().vmac.unwrap().xmit_base.value);
}
