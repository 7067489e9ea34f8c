use super::*;

#[test]
fn service_must_listen_on_vip() {
    let table: &[(&[&str], &[&str])] = &[
        (&["0.0.0.0:80"], &[]),
        (&["[::]:80"], &[]),
        (&["192.168.15.111:80", "192.168.15.102:80"], &[]),
        (&["192.168.15.102:80"], &["rip-only"]),
        (&["192.168.15.111:80"], &["vip-only"]),
        (&["127.0.0.1:80", "0.0.0.0:81"], &["no-listener"]),
    ];
    let expected = Expected { served: vec![served(80)], ..expected() };
    for (listeners, want) in table {
        let observed = Observed { listeners: tcp(listeners), ..Observed::default() };
        assert_eq!(codes(&good(), &expected, &observed), *want, "{:?}", observed.listeners);
    }
    let any_port = Expected { served: vec![served(0)], ..expected };
    assert_eq!(codes(&good(), &any_port, &Observed::default()), [""; 0]);
}

/// As with HTTP/3 beside HTTP/2, a TCP listener does not cover UDP. SCTP sockets are not inspected.
#[test]
fn listener_must_match_protocol() {
    let served = |protocol| VipService { protocol: Some(protocol), ..served(443) };
    let expected =
        Expected { served: [Protocol::Tcp, Protocol::Udp, Protocol::Sctp].map(served).into(), ..expected() };
    let found = |observed: &Observed| {
        run_all(&good(), &expected, observed).into_iter().map(|f| f.sentence).collect::<Vec<_>>()
    };
    let mut observed = translated(&[], &["0.0.0.0:443"]);
    assert_eq!(found(&observed), ["no program listens on 192.168.15.111:443 (UDP)"]);
    observed.listeners.push((Protocol::Udp, "0.0.0.0:443".parse().unwrap()));
    assert_eq!(found(&observed), [""; 0]);
    // Redirecting TCP does not affect UDP.
    observed.rules =
        translated(&["-A PREROUTING -p tcp -m tcp --dport 443 -j REDIRECT --to-ports 8443"], &[]).rules;
    observed.listeners[0].1.port = 8443;
    assert_eq!(found(&observed), [""; 0]);
}

#[test]
fn ipv6_advice_uses_ipv6_wildcard() {
    let mut host = good();
    host.addresses.extend([held("fd00::7/128", "lo", ""), held("fd00::2/64", "ens192", "")]);
    host.routes.push(Route { to: "::/0".parse().unwrap(), ..default("fd00::1", "ens192") });
    let vip = Vip::direct("fd00::7".parse().unwrap());
    let served = vec![VipService { vip, protocol: None, port: 443, rip: "fd00::2".parse().unwrap() }];
    let found = run_all(&host, &Expected { vips: vec![vip], served, ..expected() }, &Observed::default());
    assert_eq!(
        found.iter().flat_map(|finding| &finding.advice).collect::<Vec<_>>(),
        ["let the service listen on [::]:443 (or on both addresses) and restart it"]
    );
}

#[test]
fn rip_only_port_is_a_warning_without_config() {
    let listeners = tcp(&["192.168.15.102:80", "0.0.0.0:22"]);
    let found = run_all(&good(), &expected(), &Observed { listeners, ..Observed::default() });
    assert_eq!(
        found.iter().map(|f| (f.code, f.severity)).collect::<Vec<_>>(),
        [("rip-only", Severity::Warning)]
    );
}

#[test]
fn container_port_needs_no_listener() {
    let none: [&str; 0] = [];
    let expected = Expected { served: vec![served(8080)], ..expected() };
    let docker = "-A DOCKER ! -i docker0 -p tcp -m tcp --dport 8080 -j DNAT --to-destination 172.17.0.2:80";
    assert_eq!(codes(&good(), &expected, &translated(&[], &[])), ["no-listener"]);
    assert_eq!(codes(&good(), &expected, &translated(&[docker], &[])), none);
    assert_eq!(codes(&good(), &expected, &translated(&[docker], &["0.0.0.0:8080"])), none);
    let to_8081 = "-A PREROUTING -p tcp -m tcp --dport 8080 -j REDIRECT --to-ports 8081";
    assert_eq!(codes(&good(), &expected, &translated(&[to_8081], &["0.0.0.0:8080"])), ["no-listener"]);
    assert_eq!(codes(&good(), &expected, &translated(&[to_8081], &["0.0.0.0:8081"])), none);
}

#[test]
fn redirect_can_replace_the_vip() {
    let mut host = bare_host();
    host.routes.push(default("192.168.8.1", "ens192"));
    let rule = "-A PREROUTING -d 192.168.15.111/32 -p tcp -m tcp --dport 80 -j REDIRECT";
    for ports in [&[][..], &[80]] {
        let expected = Expected { served: ports.iter().map(|port| served(*port)).collect(), ..expected() };
        let found = run_all(&host, &expected, &translated(&[rule], &["0.0.0.0:80"]));
        assert!(ready(&found), "{found:?}");
        assert_eq!((found.len(), found[0].code, found[0].commands.len()), (1, "redirected", 0), "{found:?}");
    }
    let both = Expected { served: vec![served(80), served(443)], ..expected() };
    assert_eq!(
        codes(&host, &both, &translated(&[rule], &["0.0.0.0:80"]))[0],
        "vip-missing",
        "port 443 is not redirected"
    );
    let dead = Expected { served: vec![served(80)], ..expected() };
    assert_eq!(codes(&host, &dead, &translated(&[rule], &[])), ["redirected", "no-listener"]);
}
