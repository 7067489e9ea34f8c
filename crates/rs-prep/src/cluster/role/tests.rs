use lvs_core::conf::{Env, NoFiles, parse};

use super::*;
use crate::host::Settings;
use crate::host::testing::{bare_host, held, nic};

/// Parses a configuration and ignores its diagnostics.
pub(crate) fn config(text: &str) -> Config {
    parse("file", text.as_bytes(), &mut NoFiles, &Env::default()).0
}

/// A group with a firewall mark between its addresses.
pub(crate) const MIXED: &str = "\
virtual_server_group both {
    192.168.15.120 80
    fwmark 7
    192.168.15.121 81
}
virtual_server group both {
    lb_kind DR
    protocol TCP
    real_server 192.168.15.102 80 {
    }
}
";

#[test]
fn fwmark_in_group_keeps_other_vips() {
    let config = config(MIXED);
    let role = role(&config, &bare_host());
    let vips: Vec<_> = role.vips().iter().map(ToString::to_string).collect();
    assert_eq!(vips, ["192.168.15.120", "192.168.15.121"]);
    assert!(role.served.iter().all(|served| served.protocol == Some(Protocol::Tcp)));
    assert_eq!(
        role.notices,
        ["file:3:5: firewall mark 7 does not identify a VIP; specify it: rs-prep up VIP"],
        "only the firewall mark causes a notice"
    );
}

/// `up` configures only IPIP. Other tunnel types must be configured manually before the host counts as ready.
#[test]
fn gue_and_gre_are_rejected_with_setup_commands() {
    let file = |kind: &str| {
        format!(
            "virtual_server 192.168.15.120 80 {{\n lb_kind {kind}\n protocol TCP\n real_server 192.168.15.102 80 {{\n }}\n}}\n"
        )
    };
    for kind in ["DR", "TUN"] {
        assert!(
            role(&config(&file(kind)), &bare_host()).skip_unconfigured_tunnels(&bare_host(), &[]).is_ok(),
            "{kind}"
        );
    }
    for (kind, commands) in [
        (
            "TUN type gue port 6080",
            "rs-prep up --tunnel 192.168.15.120; modprobe fou; ip fou add port 6080 gue",
        ),
        (
            "TUN type gre",
            "rs-prep up 192.168.15.120; modprobe ip_gre; sysctl -w net.ipv4.conf.gre0.rp_filter=2; ip address add \
             192.168.15.120/32 dev gre0; ip link set dev gre0 up",
        ),
    ] {
        let error = role(&config(&file(kind)), &bare_host())
            .skip_unconfigured_tunnels(&bare_host(), &[])
            .unwrap_err()
            .to_string();
        assert!(error.contains(kind) && error.ends_with(commands), "{error}");
    }
}

/// The outer header has the real server's address family, and the tunnels of `up` do not carry the other family.
#[test]
fn cross_family_tunnel_is_rejected_with_setup_commands() {
    let mut host = bare_host();
    host.addresses.push(held("2001:db8::102/64", "ens192", ""));
    for (vip, rip, kind, commands) in [
        ("2001:db8::120", "192.168.15.102", "TUN", "up 2001:db8::120; modprobe sit; ip link set dev sit0 up"),
        (
            "2001:db8::120",
            "192.168.15.102",
            "TUN type gue port 6080",
            "up 2001:db8::120; modprobe fou; ip fou add port 6080 gue; modprobe sit; ip link set dev sit0 up",
        ),
        (
            "192.168.15.120",
            "2001:db8::102",
            "TUN",
            "up 192.168.15.120; modprobe ip6_tunnel; ip -6 tunnel add lvs4in6 mode ipip6 local 2001:db8::102; \
             sysctl -w net.ipv4.conf.lvs4in6.rp_filter=2; ip address add 192.168.15.120/32 dev lvs4in6; \
             ip link set dev lvs4in6 up",
        ),
    ] {
        let file = format!(
            "virtual_server {vip} 80 {{\n lb_kind {kind}\n protocol TCP\n real_server {rip} 80 {{\n }}\n}}\n"
        );
        let error =
            role(&config(&file), &host).skip_unconfigured_tunnels(&host, &[]).unwrap_err().to_string();
        assert!(error.ends_with(commands), "{error}");
    }
}

#[test]
fn dual_stack_group_yields_only_reachable_vips() {
    let both = MIXED.replace("fwmark 7", "2001:db8::120 80");
    assert_eq!(
        role(&config(&both), &bare_host()).vips().iter().map(ToString::to_string).collect::<Vec<_>>(),
        ["192.168.15.120", "192.168.15.121"]
    );
}

/// A same-family VIP does not depend on the cross-family tunnel. The other VIP is added once that tunnel exists.
#[test]
fn dual_stack_tunnel_group_skips_unconfigured_tunnels() {
    let both = MIXED.replace("fwmark 7", "2001:db8::120 80").replace("DR", "TUN");
    let mut host = bare_host();
    let prepared = |text: &str, host: &HostState| {
        let mut role = role(&config(text), host);
        let notices = role.skip_unconfigured_tunnels(host, &[]).unwrap();
        (role.vips(), notices)
    };
    let four = ["192.168.15.120", "192.168.15.121"].map(|vip| Vip::tunnel(vip.parse().unwrap()));
    let six = "2001:db8::120".parse().unwrap();
    let (vips, notices) = prepared(&both, &host);
    assert_eq!((vips, notices.len()), (four.to_vec(), 1), "{notices:?}");
    assert!(
        notices[0].ends_with("rs-prep up 2001:db8::120; modprobe sit; ip link set dev sit0 up"),
        "{notices:?}"
    );

    // A second real server address of this host receives the IPv6 VIP through ip6tnl0, so the VIP goes there.
    let mut dual = host.clone();
    dual.addresses.push(held("2001:db8::102/64", "ens192", ""));
    let two = both.replace("    real_server", "    real_server 2001:db8::102 80 {\n    }\n    real_server");
    let (vips, notices) = prepared(&two, &dual);
    assert!(vips.len() == 3 && vips.contains(&Vip::tunnel(six)), "{vips:?}");
    assert!(
        notices.iter().any(|notices| notices.contains("rs-prep up --tunnel 2001:db8::120; modprobe sit")),
        "{notices:?}"
    );

    host.nics.push(nic("sit0", false, Settings::default()));
    assert_eq!(prepared(&both, &host), (vec![four[0], Vip::direct(six), four[1]], vec![]));
    let single = "virtual_server 2001:db8::120 80 {\n lb_kind TUN\n real_server 192.168.15.102 80 {\n }\n}\n";
    assert_eq!(prepared(single, &host), (vec![Vip::direct(six)], vec![]));
}
