use super::*;

#[test]
fn settings_lost_at_reboot_are_reported() {
    let codes = |settings: &[(&str, &str)], network: &[(&str, &str)]| {
        let observed = Observed { boot: BootConfig::of(settings, network), ..Observed::default() };
        let found = run_all(&good(), &expected(), &observed);
        assert!(ready(&found), "{found:?}");
        found.into_iter().map(|f| (f.code, f.subject)).collect::<Vec<_>>()
    };
    let ours = ("90", "net.ipv4.conf.all.arp_announce = 2\nnet.ipv4.conf.all.arp_ignore = 1\n");
    let tuned = ("99", "net.ipv4.conf.all.arp_ignore = 0\n");
    let ifcfg = ("ifcfg-lo:0", "IPADDR=192.168.15.111\n");
    assert_eq!(codes(&[], &[]), [], "nothing brings the VIP back");
    assert_eq!(codes(&[ours], &[ifcfg]), []);
    assert_eq!(codes(&[ours, tuned], &[ifcfg]), [("next-boot", "arp_ignore".to_owned())]);
    assert_eq!(codes(&[ours, tuned, ("99-z", "net.ipv4.conf.ens192.arp_ignore=1")], &[ifcfg]), []);
    assert_eq!(codes(&[], &[ifcfg]).len(), 2, "no settings at all");
    let unit = ("rs-prep.service", "ExecStart=/usr/sbin/rs-prep up 192.168.15.111\n");
    assert_eq!(codes(&[tuned], &[unit]), [], "the unit applies the settings");
    let netplan = ("50.yaml", "nameservers:\n  addresses: [192.168.15.111]\n");
    assert_eq!(codes(&[tuned], &[netplan, unit]), [], "other files that mention the VIP do not matter");
    let (program, dir) = (Path::new("/usr/sbin/rs-prep"), Some(Path::new("/srv/lvs")));
    let program = Program { file: program, state_dir: dir, host_scoped: &[].into(), removable: &[].into() };
    let (files, _) = boot_files::files(Format::Unit, &expected().vips, program, None).unwrap();
    assert_eq!(
        codes(&[tuned], &[("rs-prep.service", &files[0].text)]),
        [],
        "a unit with options is recognized"
    );
    let (files, _) = boot_files::files(Format::Networkd, &expected().vips, program, None).unwrap();
    assert_eq!(
        codes(&[], &[("90.network", &files[1].text)]).len(),
        2,
        "the network file alone applies no settings"
    );
}
