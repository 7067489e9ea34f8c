//! The commands of `lvs-doctor firewall` on nftables. Only the host's kernel has that, and it may lack IPVS, so the master
//! answers the clients itself.

use lab::fixtures::closed_directors::{ClosedDirectors, VIPS, dual_stack_host};
use lab::fixtures::units;
use lab::{Daemon, Host, Lab, SECONDS, wait};

/// Has its own names, a second table of banned clients, and a final rule that rejects the rest.
const NFTABLES: &str =
    "nft 'table inet bans { chain banned { type filter hook input priority -1; ip saddr 10.0.0.7 drop; }; }
    table inet site { chain inbound {
        type filter hook input priority 0; policy drop
        icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept
        ct state vmap { established : accept, related : accept, invalid : drop }
        ip saddr 10.0.0.9 drop
        ip6 saddr 2001:db8::9 drop
        pkttype host limit rate 500/second reject
        counter
    }; }'";
const IPTABLES_NFT: &str = "ip6tables-nft -A INPUT -p icmpv6 -j ACCEPT
    iptables-nft -A INPUT -s 10.0.0.9 -j DROP; ip6tables-nft -A INPUT -s 2001:db8::9 -j DROP
    for tool in iptables-nft ip6tables-nft; do $tool -A INPUT -m conntrack --ctstate INVALID -j DROP; $tool -A INPUT -j REJECT; done";
/// Counts what the firewall has admitted.
const COUNTERS: &str = "table inet test { chain after { type filter hook input priority 100
    meta l4proto 112 counter; ip saddr 10.0.0.8 ct state invalid counter; ip6 saddr 2001:db8::8 ct state invalid counter; }; }";
/// Sends a FIN without a connection to each VIP, as the clients of IPVS appear to do.
const SEND_FINS: &str = "from socket import *; import struct
for family, vip in (AF_INET, '10.0.0.100'), (AF_INET6, '2001:db8::100'):
    socket(family, SOCK_RAW, 6).sendto(struct.pack('!HHIIBBHI', 40000, 80, 1, 1, 80, 17, 512, 0), (vip, 0))";

/// Serves 10.0.0.100:80 on the director itself, and describes that service in `/run/rules`.
fn serve_on_vip(director: &Host) -> Daemon {
    director.ok("ip address add 10.0.0.100/32 dev ens192");
    director.write("/run/rules", "-A -t 10.0.0.100:80 -s rr\n-a -t 10.0.0.100:80 -r 10.0.0.11:80 -g\n");
    director.serve("lab app director 80")
}

#[test]
fn printed_commands_open_nftables_for_clients_and_directors() {
    if lab::lacks_firewall() {
        return;
    }
    for (tool, firewall) in [("nftables", NFTABLES), ("iptables", IPTABLES_NFT)] {
        let site = ClosedDirectors::new(&Lab::new(), tool, firewall, "nft --stateless list ruleset");
        let [master, backup] = &site.directors;
        let _program = master.serve("lab app master 80 80=udp 81");
        let _master = units::start(master, "vrrpd");
        wait(20 * SECONDS, "a master", || master.holds(VIPS[0]));

        site.assert_only_the_client_is_served();
        for closed in ["10.0.0.100:81", "10.0.0.1:80"] {
            assert_ne!(site.client.run(&format!("lab get {closed} tcp")).status, 0, "{closed}");
        }

        for director in &site.directors {
            director.ok(&["nft", COUNTERS]);
        }
        let _backup = units::start(backup, "vrrpd");
        site.client.ok(&["python3", "-c", SEND_FINS]);
        wait(10 * SECONDS, "the advertisements and the invalid packets", || {
            !backup.ok("nft -nn list table inet test").contains("112 counter packets 0")
                && !master.ok("nft list table inet test").contains("invalid counter packets 0")
        });
    }
}

#[test]
fn printed_commands_keep_an_allow_list() {
    if lab::lacks_firewall() {
        return;
    }
    let lab = Lab::new();
    let [director, allowed, denied] = [1, 8, 9].map(|last| dual_stack_host(&lab, last));
    let _program = serve_on_vip(&director);

    for (rules, has_warning) in [
        ("ip saddr 10.0.0.8 tcp dport 80 accept; }", true),
        (
            "ip saddr . tcp dport @admins accept; ip saddr 10.0.0.9 drop; }; \
             set admins { type ipv4_addr . inet_service; elements = { 10.0.0.7 . 22, 10.0.0.7 . 9100 }; }",
            false,
        ),
        ("jump gate; }; chain gate { ip saddr 10.0.0.8 return; drop; }", false),
    ] {
        let input = "chain input { type filter hook input priority 0; policy drop";
        director.ok(&["nft", &format!("flush ruleset; table inet filter {{ {input}; {rules}; }}")]);
        let open = "lvs-doctor firewall nftables 10.0.0.1 10.0.0.2 -f /run/rules | sh 2>&1";
        let said = director.ok(&["sh", "-ec", open]);
        assert_eq!(said.contains("10.0.0.100:80 was not opened"), has_warning, "{said}");

        let request = "lab get 10.0.0.100:80 tcp";
        wait(20 * SECONDS, request, || allowed.run(request).status == 0);
        assert_ne!(denied.run(request).status, 0, "{rules}");
    }
}

#[test]
fn repeated_commands_follow_a_denial_that_was_added_since() {
    if lab::lacks_firewall() {
        return;
    }
    let lab = Lab::new();
    let [director, allowed, denied] = [1, 8, 9].map(|last| dual_stack_host(&lab, last));
    let _program = serve_on_vip(&director);

    let open =
        "lvs-doctor firewall nftables 10.0.0.1 10.0.0.2 -f /run/rules >/run/open; sh /run/open; sh /run/open";
    director.ok(&[
        "nft",
        "table inet filter { chain input { type filter hook input priority 0; policy drop; }; }",
    ]);
    director.ok(&[
        "sh",
        "-ec",
        &format!("{open}; nft add rule inet filter input ip saddr 10.0.0.9 drop; {open}"),
    ]);

    let request = "lab get 10.0.0.100:80 tcp";
    wait(20 * SECONDS, request, || allowed.run(request).status == 0);
    assert_ne!(denied.run(request).status, 0);
    assert_eq!(director.ok("nft list ruleset").matches("jump lvs_services").count(), 1);
}

#[test]
fn each_table_is_read_with_the_tool_that_shows_all_of_its_conditions() {
    if lab::lacks_firewall() {
        return;
    }
    let lab = Lab::new();
    let [director, allowed, denied] = [1, 8, 9].map(|last| dual_stack_host(&lab, last));
    let _program = serve_on_vip(&director);
    // This nft cannot translate the extensions of iptables.
    director.script("/etc/nft", r#"XTABLES_LIBDIR=/nonexistent exec /usr/sbin/nft "$@""#);

    let table = |rules| {
        format!(
            "nft 'table ip filter {{ set staff {{ type ipv4_addr; elements = {{ 10.0.0.8 }}; }}; \
             chain INPUT {{ type filter hook input priority 0; policy drop; {rules}; }}; }}'"
        )
    };
    let multiport = "iptables-nft -P INPUT DROP; iptables-nft -A INPUT -s 10.0.0.8 -p tcp -m multiport --dports 80,443 -j ACCEPT";
    for (tool, firewall) in [
        ("iptables", multiport.to_owned()),
        ("nftables", table("ip saddr @staff tcp dport 80 accept")),
        ("nftables", table("ct state established accept; ip saddr 10.0.0.9 drop")),
        (
            "nftables",
            "nft 'table ip filter { chain INPUT { type filter hook input priority 0; policy drop; \
             ip saddr 10.0.0.8 ip daddr 10.0.0.90-10.0.0.110 accept; }; }'"
                .to_owned(),
        ),
        (
            "nftables",
            "nft 'table ip filter { chain input { type filter hook input priority 0; policy drop; \
             ip saddr 10.0.0.9 drop; }; }'"
                .to_owned(),
        ),
    ] {
        let open =
            format!("PATH=/etc:$PATH lvs-doctor firewall {tool} 10.0.0.1 10.0.0.2 -f /run/rules >/run/open");
        director.ok(&["sh", "-ec", &format!("nft flush ruleset; {firewall}; {open}; sh /run/open")]);

        let request = "lab get 10.0.0.100:80 tcp";
        wait(20 * SECONDS, request, || allowed.run(request).status == 0);
        assert_ne!(denied.run(request).status, 0, "{firewall}");
    }
}
