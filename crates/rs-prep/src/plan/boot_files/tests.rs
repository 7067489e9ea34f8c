use super::*;

fn vips() -> Vec<Vip> {
    ["192.168.15.111", "192.168.15.112", "2001:db8::111"].map(|a| Vip::direct(a.parse().unwrap())).to_vec()
}

fn program(file: &str) -> Program<'_> {
    static NO_VIPS: BTreeSet<IpAddr> = BTreeSet::new();
    Program { file: Path::new(file), state_dir: None, host_scoped: &NO_VIPS, removable: &NO_VIPS }
}

fn last(format: Format) -> File {
    let (files, _) = files(format, &vips(), program("/usr/local/sbin/rs-prep"), None).unwrap();
    files.last().unwrap().clone()
}

#[test]
fn settings_precede_addresses() {
    for format in [Format::Networkd, Format::Ifupdown, Format::Netplan, Format::NetworkManager] {
        let (files, _) = files(format, &vips(), program("rs-prep"), None).unwrap();
        assert_eq!(files.len(), 2);
        assert_eq!(files[0].path, SYSCTL);
        assert!(files[0].text.contains("\nnet.ipv4.conf.all.arp_ignore = 1\n"));
    }
    assert_eq!(PATHS.last(), Some(&SYSCTL), "settings are removed last");
}

#[test]
fn every_file_is_marked_and_known_to_unpersist() {
    for format in Format::value_variants() {
        let (files, then) = files(*format, &vips(), program("rs-prep"), None).unwrap();
        assert!(!then.is_empty());
        for file in files {
            assert!(file.text.starts_with(FILE_HEADER), "{format:?}");
            assert!(PATHS.contains(&file.path), "{}", file.path);
            assert!(file.text.ends_with('\n'));
        }
    }
}

#[test]
fn networkd() {
    let text = last(Format::Networkd).text;
    let want = "[Match]\nName=lo\n\n[Address]\nAddress=192.168.15.111/32\nLabel=lo:0\n\n\
                [Route]\nDestination=192.168.15.111/32\nScope=link\nPreferredSource=192.168.15.111\n";
    assert!(text.contains(want), "{text}");
    assert!(text.contains("Address=192.168.15.112/32\nLabel=lo:1\n"), "{text}");
    assert!(text.contains("Address=2001:db8::111/128\n"), "{text}");
}

#[test]
fn ifupdown() {
    let text = last(Format::Ifupdown).text;
    let settings = text.find("pre-up sysctl").unwrap();
    assert!(
        settings < text.find("    address 192.168.15.111\n    netmask 255.255.255.255\n").unwrap(),
        "{text}"
    );
    assert!(text.contains("auto lo:1\niface lo:1 inet static\n"), "{text}");
    assert!(text.contains("iface lo inet6 static\n    address 2001:db8::111\n    netmask 128\n"), "{text}");
}

#[test]
fn netplan_and_networkmanager() {
    let file = last(Format::Netplan);
    assert_eq!(file.mode, 0o600, "netplan warns about other modes");
    assert!(
        file.text.contains("        - \"192.168.15.111/32\":\n            label: \"lo:0\"\n"),
        "{}",
        file.text
    );
    assert!(file.text.contains("        - \"2001:db8::111/128\"\n"), "{}", file.text);
    assert!(
        file.text.contains("    lo:\n      renderer: networkd\n"),
        "the other interfaces keep their renderer"
    );
    let file = last(Format::NetworkManager);
    assert_eq!(file.mode, 0o600, "NetworkManager ignores files with other modes");
    let text = file.text;
    assert!(
        text.contains("address1=127.0.0.1/8\naddress2=192.168.15.111/32\naddress3=192.168.15.112/32\n"),
        "{text}"
    );
    assert!(text.contains("address1=::1/128\naddress2=2001:db8::111/128\n"), "{text}");
}

#[test]
fn tunnel_requires_unit_format() {
    let tunnel = [Vip::tunnel("10.0.0.1".parse().unwrap()), vips()[0]];
    assert!(files(Format::Networkd, &tunnel, program("rs-prep"), None).is_err());
    let (files, _) = files(Format::Unit, &tunnel, program("/sbin/rs-prep"), None).unwrap();
    let text = &files[1].text;
    let want = "ExecStart=/sbin/rs-prep up 192.168.15.111\nExecStart=/sbin/rs-prep up --tunnel 10.0.0.1\n\
                ExecStop=/sbin/rs-prep down 192.168.15.111 10.0.0.1\n";
    assert!(text.contains(want), "{text}");
}

#[test]
fn vips_round_trip_through_every_format() {
    for format in Format::value_variants().iter().filter(|format| **format != Format::Sysctl) {
        assert_eq!(vips_in(&last(*format).text), vips(), "{format:?}");
        assert_eq!(last(*format).path, format.path());
    }
    let both = [vips()[0], Vip::tunnel("10.0.0.1".parse().unwrap())];
    let (files, _) = files(Format::Unit, &both, program("/sbin/rs-prep"), None).unwrap();
    assert_eq!(vips_in(&files[1].text), both);
    assert_eq!((vips_in(&sysctl(None)), sync_mode_in(&sysctl(None))), (vec![], None));
}

#[test]
fn merge_keeps_persisted_vips() {
    let [a, b] = ["10.0.0.1", "10.0.0.2"].map(|addr| addr.parse().unwrap());
    assert_eq!(merge(&[Vip::direct(a)], &[Vip::direct(b)]), [Vip::direct(a), Vip::direct(b)]);
    let requested = [Vip::direct(b), Vip::tunnel(a)];
    assert_eq!(
        merge(&[Vip::direct(a)], &requested),
        [Vip::tunnel(a), Vip::direct(b)],
        "the latest forwarding method wins"
    );
}

#[test]
fn ifup_does_nothing_for_ipv6() {
    let then = |vips: &[Vip]| files(Format::Ifupdown, vips, program("rs-prep"), None).unwrap().1;
    assert_eq!(then(&vips()), "ifup -a; rs-prep up 2001:db8::111");
    assert_eq!(
        (then(&vips()[..2]), then(&vips()[2..])),
        ("ifup -a".into(), "rs-prep up 2001:db8::111".into())
    );
}

#[test]
fn unit_quotes_program_and_state_dir() {
    let file = Path::new("/opt/50% \"new\" up 10.9.9.9 /rs-prep");
    let dir = Some(Path::new("/srv/a$b 1"));
    let (files, _) =
        files(Format::Unit, &vips()[..1], Program { file, state_dir: dir, ..program("") }, None).unwrap();
    let words = r#""/opt/50%% \"new\" up 10.9.9.9 /rs-prep" --state-dir "/srv/a$$b 1""#;
    let text = &files[0].text;
    assert!(text.contains(&format!("\nExecStart={words} up 192.168.15.111\n")), "{text}");
    assert!(text.contains(&format!("\nExecStop={words} down 192.168.15.111\n")), "{text}");
    assert_eq!(vips_in(text), vips()[..1], "the VIPs round-trip");
    assert_eq!(unit_word("/usr/sbin/rs-prep"), "/usr/sbin/rs-prep");
}

/// At boot, the sysctls of ip_vs exist only after the module is loaded.
#[test]
fn backup_only_is_persisted_with_the_module() {
    for (format, sync_mode, line) in [
        (Format::Networkd, SyncMode::AsBackup, "net.ipv4.vs.backup_only = 1\n"),
        (Format::Unit, SyncMode::AsBackup, "net.ipv4.vs.backup_only = 1\n"),
        (Format::Unit, SyncMode::Always, "net.ipv4.vs.backup_only = 0\n"),
    ] {
        let (files, _) = files(format, &vips(), program("rs-prep"), Some(sync_mode)).unwrap();
        assert_eq!(files.iter().map(|file| file.path).collect::<Vec<_>>(), [MODULES, SYSCTL, format.path()]);
        assert!(files[0].text.ends_with("\nip_vs\n") && files[1].text.ends_with(line), "{files:?}");
        assert_eq!(sync_mode_in(&files[1].text), Some(sync_mode), "the setting round-trips");
    }
}

#[test]
fn old_networkmanager_is_detected() {
    let old = |version| outdated_network_manager(version).is_some();
    assert!(old("1.40.16-13.el8") && old("1.36.6\n") && old("0.9"));
    assert!(!old("1.42.4\n") && !old("1.52.0-1.el10") && !old("2.0") && !old(""));
}

#[test]
fn unit_keeps_the_scope_and_the_device_of_each_vip() {
    let [a, b, c, d] = [1, 2, 3, 4].map(|last| IpAddr::from([10, 0, 0, last]));
    let vips = [Vip::direct(a), Vip::direct(b), Vip::tunnel(c), Vip::tunnel(d)];
    let host_scoped = BTreeSet::from([b, d]);
    let text = unit_text(&vips, Program { host_scoped: &host_scoped, ..program("rs-prep") });
    assert_eq!((vips_in(&text), host_scoped_in(&text)), (vips.to_vec(), host_scoped), "{text}");
}
