use super::*;
use crate::compatibility::Compatibility;

#[test]
fn virtual_servers_keep_their_order_with_any_brace_style() {
    let texts = [1, 2, 3, 4, 5].map(|port| checked(port, ""));
    let [a, b, c, d, e] = texts.each_ref().map(|text| text.trim_end());
    let text = format!("{a} global_defs {{\n}} {b}\n{} {d}\nnonsense\n{e}", c.replacen(" {", "\n{", 1));
    let (config, findings) = read(&text);
    assert_eq!(config.virtual_servers, read(&texts.concat()).0.virtual_servers);
    assert_eq!((config.outline.known, config.outline.skipped.len(), findings.len()), (6, 1, 1));
}

#[test]
fn seed_example_services() {
    let (config, _) = read(SEED);
    let rows: Vec<String> = config
        .virtual_servers
        .iter()
        .flat_map(|vs| vs.real_servers.iter().map(move |rs| row(vs, rs)))
        .collect();
    assert_eq!(
        rows,
        [
            "192.168.15.111:443 sh Some(3600) 192.168.15.109:443 w1 check 192.168.15.109:443 6s/10s/3x3s/6s",
            "192.168.15.111:443 sh Some(3600) 192.168.15.110:443 w1 check 192.168.15.110:443 6s/10s/3x3s/6s",
            "192.168.15.111:7885 rr Some(3600) 192.168.15.102:7885 w1 check 192.168.15.102:7885 6s/10s/3x3s/6s",
            "192.168.15.111:7885 rr Some(3600) 192.168.15.103:7885 w1 check 192.168.15.103:7885 6s/10s/3x3s/6s",
        ]
    );
}

#[test]
fn direct_routing_uses_the_service_port() {
    let (config, findings) = read(
        "virtual_server 10.0.0.1 80 {\n lb_kind DR\n protocol TCP\n real_server 10.0.0.2 8080 {\n TCP_CHECK {\n }\n }\n real_server 10.0.0.3 {\n TCP_CHECK {\n }\n }\n}\n",
    );
    assert_eq!(findings.iter().map(|d| d.code).collect::<Vec<_>>(), ["port-differs"]);
    let rs = &config.virtual_servers[0].real_servers;
    assert_eq!(rs[0].endpoint.value, Endpoint::new([10, 0, 0, 2], 80));
    assert_eq!(rs[0].checks[0].probe.connect_to.value, Endpoint::new([10, 0, 0, 2], 8080));
    assert_eq!(rs[1].endpoint.value, Endpoint::new([10, 0, 0, 3], 80));
}

#[test]
fn one_packet_scheduling_is_for_udp_and_marks() {
    let cases = [
        ("10.0.0.1 80", "protocol TCP", false),
        ("10.0.0.1 80", "protocol SCTP", false),
        ("10.0.0.1 80", "protocol UDP", true),
        ("fwmark 5", "", true),
    ];
    for (target, protocol, is) in cases {
        let text = format!(
            "virtual_server {target} {{\nops\nflag-1\n{protocol}\nreal_server 10.0.0.2 80 {{\n}}\n}}\n"
        );
        let (config, findings) = read(&text);
        let flags = config.virtual_servers[0].flags.value;
        assert_eq!(flags.has(crate::ipvs::table::ServiceFlags::ONE_PACKET), is, "{target} {protocol}");
        assert!(flags.has(crate::ipvs::table::ServiceFlags::SCHED_1));
        assert_eq!(findings.iter().any(|d| d.code == "ops-protocol"), !is, "{target} {protocol}");
    }
}

#[test]
fn granularity_implies_persistence() {
    let (config, findings) = read(
        "virtual_server 10.0.0.1 80 {\nprotocol TCP\npersistence_granularity 255.255.255.0\nreal_server 10.0.0.2 80 {\nMISC_CHECK {\nmisc_path /bin/true\n}\n}\n}\n",
    );
    assert_eq!(config.virtual_servers[0].persistence.map(|p| p.value), Some(360));
    assert_eq!(findings.iter().map(|d| d.code).collect::<Vec<_>>(), ["persistence-implied"]);
}

/// Measured with keepalived: a service or server with an invalid port is skipped, and port 0 means no port.
#[test]
fn invalid_port_removes_only_its_service_or_server() {
    let text = |target: &str, sorry: &str, real: &str| {
        format!(
            "virtual_server_group g {{\n10.0.0.9 {target}\n10.0.0.9 81\n}}\n\
             virtual_server 10.0.0.1 {target} {{\nprotocol TCP\npersistence_timeout 9\nsorry_server 10.0.0.8 {sorry}\nreal_server 10.0.0.2 {real} {{\n}}\n}}\n"
        )
    };
    let errors = |text: &str| {
        let (config, findings) = read(text);
        let errors = findings.iter().filter(|d| d.severity == Severity::Error);
        let servers = config.virtual_servers.iter().map(|vs| vs.real_servers.len() + vs.sorry.iter().len());
        (servers.sum::<usize>(), errors.map(|d| (d.code, d.line())).collect::<Vec<_>>())
    };
    for port in ["65536", "80000", "-1", "http"] {
        assert_eq!(errors(&text(port, "80", "80")), (0, vec![("bad-port", 2), ("bad-port", 5)]), "{port}");
        assert_eq!(errors(&text("80", port, "80")), (1, vec![("bad-port", 8)]), "{port}");
        let with_second =
            text("80", "80", port).replace("\n}\n}\n", "\n}\nreal_server 10.0.0.3 80 {\n}\n}\n");
        assert_eq!(errors(&with_second), (2, vec![("bad-port", 9)]), "{port}");
    }
    assert_eq!(errors(&text("0", "0", "0")), (2, vec![]));
    let (config, _) = read(&text("80", "0", "0"));
    let vs = &config.virtual_servers[0];
    assert_eq!(vs.real_servers[0].endpoint.value, Endpoint::new([10, 0, 0, 2], 80));
    assert_eq!(vs.sorry.as_ref().map(|s| s.endpoint.value), Some(Endpoint::new([10, 0, 0, 8], 80)));
}

/// keepalived skips the server too, and the kernel would reject it.
#[test]
fn mixed_address_families_require_a_tunnel() {
    let text = |target: &str, kind: &str| {
        format!(
            "virtual_server {target} {{\nprotocol TCP\nlb_kind {kind}\nsorry_server 10.0.0.8 80\nreal_server fd00::2 80 {{\n}}\nreal_server 10.0.0.2 80 {{\n}}\n}}\n"
        )
    };
    for (target, kind, left) in [("fd00::1 80", "DR", 1), ("fwmark 7", "NAT", 1), ("fd00::1 80", "TUN", 2)] {
        let (config, findings) = read(&text(target, kind));
        let lines = findings.iter().filter(|d| d.code == "family-differs").map(Diag::line);
        assert_eq!(lines.collect::<Vec<_>>(), if left == 1 { vec![4, 7] } else { vec![] }, "{target} {kind}");
        assert_eq!(config.virtual_servers[0].real_servers.len(), left);
        assert_eq!(config.virtual_servers[0].sorry.is_some(), left == 2);
    }
}

#[test]
fn sorry_server_options_must_follow_it() {
    let text = |lines: &str| {
        format!(
            "virtual_server 10.0.0.1 80 {{\nprotocol TCP\nlb_kind DR\n{lines}\nreal_server 10.0.0.2 80 {{\n}}\n}}\n"
        )
    };
    let (config, findings) =
        read(&text("sorry_server_inhibit\nsorry_server_lvs_method NAT\nsorry_server 10.0.0.8 80"));
    let sorry = config.virtual_servers[0].sorry.as_ref().unwrap();
    assert_eq!((sorry.inhibit.value, sorry.forward.value), (false, Forward::Route));
    let lines = findings.iter().filter(|d| d.code == "no-sorry-server").map(Diag::line);
    assert_eq!(lines.collect::<Vec<_>>(), [4, 5]);
    let (config, _) = read(&text("sorry_server 10.0.0.8 80\nsorry_server_inhibit"));
    assert!(config.virtual_servers[0].sorry.as_ref().unwrap().inhibit.value);
}

/// Measured with keepalived 2.2.7, as are the tables of the following tests.
#[test]
fn addresses_of_services_and_servers_may_have_a_prefix_length() {
    let text = "virtual_server 192.0.2.5/24 80 {\nprotocol TCP\nsorry_server 192.0.2.9/x\nreal_server 192.0.2.1/24 80 {\n\
                TCP_CHECK {\nconnect_ip 127.0.0.1/8\nbindto 127.0.0.2/200\n}\n}\n}\n";
    let (config, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
    let vs = &config.virtual_servers[0];
    let check = &vs.real_servers[0].checks[0].probe;
    let all = [vs.target.to_string(), vs.real_servers[0].endpoint.to_string(), check.connect_to.to_string()];
    assert_eq!(all, ["192.0.2.5:80", "192.0.2.1:80", "127.0.0.1:80"]);
    assert_eq!(vs.sorry.as_ref().map(|s| s.endpoint.to_string()), Some("192.0.2.9:80".to_owned()));
    assert_eq!(findings.iter().filter(|d| d.code == "prefix-length").count(), 5, "{findings:?}");
}

#[test]
fn group_address_with_host_bits_is_not_a_network() {
    let taken = |line: &str| group(&format!("{line} 80\n192.0.2.99 80")).0[0].clone();
    assert_eq!(taken("192.0.2.32/28"), "192.0.2.32 192.0.2.47");
    assert_eq!(taken("192.0.2.34/32"), "192.0.2.34 192.0.2.34");
    assert_eq!(taken("2001:db8::40/126"), "2001:db8::40 2001:db8::43");
    for line in ["192.0.2.34/24", "192.0.2.9/30", "2001:db8::41/64"] {
        let (entries, reported) = group(&format!("{line} 80\n192.0.2.99 80"));
        assert_eq!(
            (entries, reported),
            (vec!["192.0.2.99 192.0.2.99".to_owned()], vec!["host-bits"]),
            "{line}"
        );
    }
    for line in ["10.0.0.0-10.255.255.255", "10.0.0.0/8", "2001:db8::/64", "::/0"] {
        assert!(group(line).1.contains(&"too-large"), "{line}");
    }
}

#[test]
fn weight_range_matches_the_kernel() {
    let weight = |text: &str| {
        let text =
            format!("virtual_server 192.0.2.5 80 {{\nreal_server 192.0.2.1 80 {{\nweight {text}\n}}\n}}\n");
        *parse("f", text.as_bytes(), &mut NoFiles, &Env::default()).0.virtual_servers[0].real_servers[0]
            .weight
    };
    let read = ["65536", "2147483647", "2147483648", "-1"].map(weight);
    assert_eq!(read, [65536, 2_147_483_647, 1, 1]);
}

/// The kernel would accept such a service, but forward nothing.
#[test]
fn all_port_group_needs_persistence() {
    for (port, wanted) in [("", Some(360)), (" 80", None)] {
        let text = format!(
            "virtual_server_group G {{\n 10.0.0.1 80\n 10.0.0.2{port}\n}}\nvirtual_server group G {{\n protocol TCP\n \
             real_server 10.0.0.3 80 {{\n TCP_CHECK {{ }}\n }}\n}}\n"
        );
        let (config, findings) = read(&text);
        assert_eq!(config.virtual_servers[0].persistence.map(|p| p.value), wanted, "{findings:?}");
        assert_eq!(findings.iter().any(|f| f.code == "no-port"), wanted.is_some(), "{findings:?}");
    }
}

#[test]
fn virtual_server_without_real_servers_is_ignored() {
    let text = "virtual_server 192.0.2.5 80 {\nprotocol TCP\nsorry_server 192.0.2.9 80\n}\n";
    let (config, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
    assert_eq!((config.virtual_servers.len(), config.left_out.len()), (0, 0));
    assert_eq!(findings.iter().map(|d| d.code).collect::<Vec<_>>(), ["no-real-server"]);
}

#[test]
fn hysteresis_is_capped_below_the_quorum() {
    let read = |quorum: u32, hysteresis: u32| {
        let servers = "real_server 192.0.2.1 80 {\n}\nreal_server 192.0.2.2 80 {\n}";
        let text = format!(
            "virtual_server 192.0.2.5 80 {{\nquorum {quorum}\nhysteresis {hysteresis}\n{servers}\n}}\n"
        );
        *parse("f", text.as_bytes(), &mut NoFiles, &Env::default()).0.virtual_servers[0].hysteresis
    };
    assert_eq!([read(1, 1), read(1, 3), read(2, 1), read(2, 2), read(3, 1)], [0, 0, 1, 1, 1]);
}

#[test]
fn group_address_with_its_own_virtual_server_is_reported() {
    let servers = "protocol TCP\nreal_server 10.0.0.2 80 { }";
    let text = format!(
        "virtual_server_group g {{\n10.0.0.5-9 80\n}}\nvirtual_server 10.0.0.7 80 {{\n{servers}\n}}\nvirtual_server group g {{\n{servers}\n}}\n"
    );
    assert_eq!(codes(&text), [("shared-service", 2, 1)]);
    assert_eq!(codes(&text.replace("10.0.0.7 80", "10.0.0.7 81")), []);
}

#[test]
fn the_keepalived_command_ignores_nb_get_retry_but_no_tracker() {
    let text = "vrrp_script above {\nscript /bin/false\n}\n\
                vrrp_instance V {\ninterface e\nvirtual_router_id 5\ntrack_script {\nabove weight\nbelow\n}\n}\n\
                vrrp_script below {\nscript /bin/false\n}\n\
                virtual_server 10.0.0.1 80 {\nreal_server 10.0.0.2 80 {\n\
                TCP_CHECK {\nnb_get_retry 9\n}\nHTTP_GET {\nurl {\npath /\n}\nnb_get_retry 9\n}\n}\n}\n";
    let read = |compatibility| {
        let env = Env { compatibility, ..Env::default() };
        let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &env);
        let checks = &config.virtual_servers[0].real_servers[0].checks;
        (config.instances[0].track.scripts.len(), *checks[0].retry, *checks[1].retry)
    };
    assert_eq!([Compatibility::Native, Compatibility::Keepalived].map(read), [(2, 9, 9), (2, 1, 9)]);
}

#[test]
fn keepalived_dialect_gives_a_peer_no_subnet() {
    let text = "vrrp_instance V {\ninterface e\nvirtual_router_id 1\nvirtual_ipaddress {\n\
                10.0.0.1/24 peer 10.1.0.1\n10.0.0.2/24 peer 10.2.0.1/24\n}\n}\n";
    let env = Env { compatibility: Compatibility::Keepalived, ..Env::default() };
    let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &env);
    let read: Vec<_> =
        config.instances[0].addresses.iter().map(|vip| (vip.prefix.len, vip.peer.is_some())).collect();
    assert_eq!(read, [(32, true), (24, false)]);
}
