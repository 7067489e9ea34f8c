use super::*;

#[test]
fn tunnel_vip_requires_tunnel_device() {
    let mut host = good();
    let expected = Expected { vips: vec![Vip::tunnel(VIP.parse().unwrap())], ..expected() };
    let found = run_all(&host, &expected, &Observed::default());
    assert_eq!(found.iter().map(|f| f.code).collect::<Vec<_>>(), ["no-tunnel"]);
    let made = ["modprobe ipip", "ip link set dev tunl0 up"];
    assert_eq!(found[0].commands, made);
    host.nics.push(Nic { up: false, ..nic("tunl0", false, Settings::default()) });
    assert_eq!(codes(&host, &expected, &Observed::default()), ["device-down"]);
    host.nics[2].up = true;
    assert_eq!(
        codes(&host, &expected, &Observed::default()),
        [""; 0],
        "decapsulated packets reach the VIP on lo"
    );
}

/// Cross-family GUE needs a UDP port and a device. Only the missing parts are reported.
#[test]
fn gue_finding_lists_only_missing_parts() {
    let (six, rip) = ("2001:db8::111".parse().unwrap(), RIP.parse().unwrap());
    let gue = Tunnel::Gue { port: 6081, checksum: TunnelChecksum::None };
    let expected =
        Expected { manual_tunnels: TunnelVip::of(six, rip, gue).into_iter().collect(), ..expected() };
    let device = ["modprobe sit", "ip link set dev sit0 up"];
    let port = ["modprobe fou", "ip fou add port 6081 gue"];
    let open = vec![(Protocol::Udp, "0.0.0.0:6081".parse().unwrap())];
    for (listeners, subject, commands) in
        [(vec![], "UDP port 6081", [port, device].concat()), (open, "sit0", device.to_vec())]
    {
        let found = run_all(&good(), &expected, &Observed { listeners, ..Observed::default() });
        let [finding] = &found[..] else { panic!("{found:?}") };
        assert_eq!((finding.code, &*finding.subject), ("no-tunnel", subject));
        assert!(finding.sentence.contains(&format!("port 6081 at {subject}, and ")), "{}", finding.sentence);
        assert_eq!(finding.commands, commands);
    }
}

#[test]
fn strict_rp_filter_on_tunnel_is_reported() {
    let mut host = good();
    host.nics.push(nic("tunl0", false, Settings { rp_filter: 1, ..Settings::default() }));
    host.addresses.last_mut().unwrap().device = "tunl0".to_owned();
    assert_eq!(codes(&host, &expected(), &Observed::default()), ["tunnel-rp-filter"]);
}
