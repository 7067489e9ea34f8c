//! The manual lists exactly the kinds of packet that `lvs-doctor` sends.

use std::collections::BTreeSet;

use lab::SECONDS;
use lab::fixtures::capture;
use lab::fixtures::doctor_cluster::{DoctorCluster, Topology, report};

/// A site without health checks that needs every probe: direct routing, a tunnel, and floating IPs of both families
/// with web and DNS ports.
const SITE: &str = r"edit '/TCP_CHECK/,/}/d; s/real_server 10.0.0.12.*/&\nlb_kind TUN/'
    printf 'vrrp_instance V%s {\ninterface ens192\nvirtual_router_id 9\n@d1 priority 200\nvirtual_ipaddress {\n%s\n}\n}\n' \
        4 10.0.0.102 6 fd00::102 >>$F
    case $(uname -n) in d?) start app lab app web 53=udp 80 443;; esac";
const FIELDS: [&str; 7] =
    ["frame.protocols", "tcp.flags", "tcp.len", "icmp.type", "icmpv6.type", "vrrp.virt_rtr_id", "ip.dst"];
/// The last bytes of the addresses of the site's hosts, its VIPs and its gateway.
const SITE_ADDRESSES: [u8; 7] = [1, 2, 11, 12, 100, 102, 254];
/// The destination of the ping that ends the capture.
const END: &str = "10.0.0.255";

/// Returns the manual's name for a packet, or `None` for replies and for what the daemons and the kernel send anyway.
fn kind(line: &str) -> Option<&str> {
    let [protocols, flags, length, icmp, icmpv6, vrid, to] = line.split('\t').collect::<Vec<_>>()[..] else {
        return None;
    };
    let kind = match (flags, length, icmp, icmpv6, vrid) {
        _ if to == END => return None,
        ("0x0012", ..)
        | (_, _, "0" | "3", ..)
        | (.., "129" | "133" | "136" | "143", _)
        | (.., "9" | "51") => return None,
        _ if protocols.ends_with(":arp") => "ARP request",
        ("0x0002" | "0x0004", "0", ..) if protocols.contains(":ip:ip:") => "IPIP",
        ("0x0002", "0", ..) => "TCP SYN",
        ("0x0004" | "0x0014", "0", ..) => "TCP RST",
        (_, _, "8", ..) | (.., "128", _) => "ICMP echo request",
        (.., "135", _) => "Neighbor solicitation",
        (.., "0") => "VRRP advertisement",
        _ => line,
    };
    for address in to.split_terminator(',') {
        assert!(SITE_ADDRESSES.iter().any(|last| address == format!("10.0.0.{last}")), "{line}");
    }
    Some(kind)
}

#[test]
fn manual_lists_the_packets_of_a_capture() {
    let manual = include_str!("../../../../man/lvs-doctor.8");
    let section = manual.lines().skip_while(|line| *line != ".Ss Packets").take_while(|line| *line != ".El");
    let listed: BTreeSet<_> = section.filter_map(|line| line.strip_prefix(".It ")).collect();

    let cluster = DoctorCluster::start(Topology::Direct, SITE);
    cluster.sh("router", "ip address add 10.0.0.102/32 dev ens192");
    let master = cluster.host("d1");
    // The switch floods all frames, so the master sees those of every host besides its own.
    master.lab().switch().ok("ip link set br0 type bridge ageing_time 0");
    let tshark = capture::listen(master, &["ens192", "lo"], "not igmp and not udp port 8848", &FIELDS);
    for name in ["d1", "d2", "r1", "r2"] {
        report(cluster.host(name));
    }
    master.run(&format!("ping -bc1 -W1 {END}"));
    tshark.wait_for_line(END, 30 * SECONDS);
    assert_eq!(tshark.log().lines().filter_map(kind).collect::<BTreeSet<_>>(), listed);
}
