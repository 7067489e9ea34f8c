use super::*;

/// Several combinations look correct but leak.
#[test]
fn larger_of_all_and_interface_applies() {
    // all.ignore, all.announce, ens192.ignore, ens192.announce, lo.ignore, lo.announce: findings
    let table: &[([i32; 6], &[&str])] = &[
        ([0, 0, 0, 0, 0, 0], &["arp-ignore", "arp-announce"]),
        ([1, 0, 0, 0, 0, 0], &["arp-announce"]),
        ([0, 2, 0, 0, 0, 0], &["arp-ignore"]),
        ([1, 2, 0, 0, 0, 0], &[]),
        ([0, 0, 0, 0, 1, 2], &["arp-ignore", "arp-announce"]),
        ([0, 0, 1, 2, 0, 0], &[]),
        ([1, 1, 0, 0, 0, 0], &["arp-announce"]),
        ([2, 2, 0, 0, 0, 0], &[]),
        ([3, 2, 0, 0, 0, 0], &["arp-ignore"]),
        ([8, 2, 0, 0, 0, 0], &["arp-mute"]),
        ([1, 2, 2, 0, 0, 0], &[]),
        ([1, 2, 3, 0, 0, 0], &["arp-ignore"]),
        ([1, 2, 7, 0, 0, 0], &["arp-ignore"]),
        ([1, 2, 8, 0, 0, 0], &["arp-mute"]),
        ([1, 2, 0, 3, 0, 0], &["arp-announce"]),
        ([0, 2, 1, 0, 0, 0], &[]),
        ([1, 0, 0, 0, 0, 2], &["arp-announce"]),
    ];
    for (values, want) in table {
        let [ignore, announce, own_ignore, own_announce, lo_ignore, lo_announce] = *values;
        let set = |arp_ignore, arp_announce| Settings { arp_ignore, arp_announce, ..Settings::default() };
        let mut host = good();
        host.all = set(ignore, announce);
        host.nics[0].settings = set(lo_ignore, lo_announce);
        host.nics[1].settings = set(own_ignore, own_announce);
        assert_eq!(codes(&host, &expected(), &Observed::default()), *want, "{values:?}");
    }
}

#[test]
fn arp_ignore_3_hides_only_host_scope() {
    let mut host = good();
    host.all.arp_ignore = 3;
    assert_eq!(codes(&host, &expected(), &Observed::default()), ["arp-ignore"]);
    host.addresses.last_mut().unwrap().host_scope = true;
    assert_eq!(codes(&host, &expected(), &Observed::default()), [""; 0]);
    host.all.arp_ignore = 4;
    assert_eq!(codes(&host, &expected(), &Observed::default()), ["arp-ignore"]);
    host.all.arp_ignore = 3;
    let both = Expected { vips: vec![vip(), Vip::direct("10.0.0.1".parse().unwrap())], ..expected() };
    assert_eq!(
        codes(&host, &both, &Observed::default()),
        ["vip-missing", "arp-ignore"],
        "up makes it global"
    );
}

#[test]
fn message_explains_effective_value() {
    let mut host = good();
    host.all = Settings::default();
    host.nics[1].settings = Settings::default();
    host.nics[0].settings = Settings { arp_ignore: 1, ..Settings::default() };
    let found = run_all(&host, &expected(), &Observed::default());
    assert_eq!(
        found[0].sentence,
        "ens192 answers ARP for the VIP: arp_ignore in effect is 0 (the larger of all 0 and ens192 0); the value of lo \
         has no effect, so set it for all"
    );
    assert_eq!(found[0].commands, ["sysctl -w net.ipv4.conf.all.arp_ignore=1"]);
}

/// Some hosts hide the VIP with ARP rules instead of sysctls.
#[test]
fn arp_rules_yield_only_a_warning() {
    let arp = |rules: &[(&str, &str)]| {
        let text = rules.iter().map(|(hook, rule)| {
            format!("table arp f {{\n chain c {{\n type filter hook {hook} priority 0; policy accept;\n {rule}\n }}\n}}\n")
        });
        Observed { rules: Some(Rules::from_nft(&text.collect::<String>())), ..Observed::default() }
    };
    let mut host = good();
    (host.all, host.nics[1].settings) = (Settings::default(), Settings::default());
    let (drop, set) = (
        ("input", "arp daddr ip 192.168.15.111 drop # handle 3"),
        ("output", "arp saddr ip 192.168.15.111 arp saddr ip set 192.168.15.102 # handle 4"),
    );
    let found = run_all(&host, &expected(), &arp(&[drop, set]));
    assert_eq!(found.iter().map(|f| f.code).collect::<Vec<_>>(), ["arp-rules"]);
    assert!(ready(&found) && found[0].steps.is_empty() && !found[0].fixed_by_up, "{found:?}");
    assert_eq!(codes(&host, &expected(), &arp(&[drop])), ["arp-announce", "arp-rules"]);
    assert_eq!(codes(&host, &expected(), &arp(&[])), ["arp-ignore", "arp-announce"]);
    let both = Expected { vips: vec![vip(), Vip::direct("10.0.0.1".parse().unwrap())], ..expected() };
    assert_eq!(codes(&host, &both, &arp(&[drop, set])), ["vip-missing", "arp-ignore", "arp-announce"]);
}

#[test]
fn bridge_ports_and_down_interfaces_are_skipped() {
    let mut host = good();
    host.all = Settings::default();
    host.nics.push(nic("ens224", true, Settings::default()));
    assert_eq!(codes(&host, &expected(), &Observed::default()), ["arp-ignore", "arp-announce"]);
    host.nics[2].enslaved = true;
    assert_eq!(codes(&host, &expected(), &Observed::default()), [""; 0]);
    host.nics[2].enslaved = false;
    host.nics[2].up = false;
    assert_eq!(codes(&host, &expected(), &Observed::default()), [""; 0]);
}

#[test]
fn proxy_arp_and_proxy_entries_are_reported() {
    let mut host = good();
    host.nics[1].settings.proxy_arp = 1;
    host.all.proxy_arp = 1;
    host.proxies.push((VIP.parse().unwrap(), "ens192".to_owned()));
    host.proxies.push(("192.168.15.50".parse().unwrap(), "ens192".to_owned()));
    let found = run_all(&host, &expected(), &Observed::default());
    assert_eq!(found.iter().map(|f| f.code).collect::<Vec<_>>(), ["proxy-arp", "proxy-entry"]);
    assert_eq!((found[0].commands.len(), &found[0].steps), (2, &vec![]), "warnings are not fixed by default");
    let mut pvlan = good();
    pvlan.nics[1].settings.proxy_arp_pvlan = 1;
    let pvlan_only = run_all(&pvlan, &expected(), &Observed::default());
    assert_eq!(pvlan_only[0].commands, ["sysctl -qw net.ipv4.conf.ens192.proxy_arp_pvlan=0"]);
    assert!(pvlan_only[0].sentence.contains("(proxy_arp_pvlan)"), "{pvlan_only:?}");
    let named = Expected { fix_codes: vec!["proxy-arp".to_owned()], ..expected() };
    assert_eq!(run_all(&host, &named, &Observed::default())[0].steps.len(), 2);
    assert_eq!(found[1].commands, ["ip neighbour del proxy 192.168.15.111 dev ens192"]);
}
