//! `auth_hmac`: a rollout and a key rotation cause no failover, and forged packets do not affect the election.

#![allow(clippy::unwrap_used)]

use std::io::Read;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use lab::fixtures::vrrp_routers::{FILE, VRRPD, file, holds, routers};
use lab::{Host, SECONDS, wait};
use lvs_protocol::vrrpd::{Counters, Router, State};
use socket2::{Domain, Protocol, Socket, Type};

const TIMEOUT: Duration = Duration::from_secs(10);
const KEY_1: &str = "key 1 first-secret-first-secret-first-secret";
const KEY_2: &str = "key 2 file:/etc/vrrp.key";

/// Returns a configuration with four instances: version 3 multicast over IPv4 and IPv6, version 2 unicast over IPv4,
/// and version 3 unicast over IPv6. `block` is the body of their `auth_hmac` block.
fn config(host: usize, block: &str) -> String {
    let block = if block.is_empty() { String::new() } else { format!("auth_hmac {{\n{block}\n}}") };
    let (own, peer) = (100 + host, 101 - host);
    let unicast = |net| format!("unicast_src_ip {net}{own}\nunicast_peer {{\n{net}{peer}\n}}");
    let instances = [
        ("192.168.15.111", "advert_int 0.3".to_owned()),
        ("2001:db8::112", "advert_int 0.3".to_owned()),
        ("192.168.15.113", format!("version 2\nadvert_int 1\n{}", unicast("192.168.15."))),
        ("2001:db8::114", format!("advert_int 0.3\n{}", unicast("2001:db8::"))),
    ];
    let instance = |(n, (vip, lines)): (u8, (&str, String))| {
        file([150, 100][host], &format!("{lines}\n{block}"))
            .replace("VI_1", &format!("VI_{n}"))
            .replace("id 51", &format!("id 5{n}"))
            .replace("192.168.15.111", vip)
    };
    (1..).zip(instances).map(instance).collect()
}

fn instances(host: &Host) -> Vec<Router> {
    host.vrrpd_status_or_default().instances
}

fn counter(host: &Host, field: fn(Counters) -> u64) -> Vec<u64> {
    instances(host).iter().map(|instance| field(instance.counters)).collect()
}

#[test]
fn a_rollout_and_a_key_rotation_cause_no_failover() {
    let hosts = routers([&config(0, ""), &config(1, "")]);
    let [master, backup] = &hosts;
    let is_all = |host, state| instances(host).iter().filter(|i| i.state == state).count() == 4;
    let master_daemon = master.spawn(VRRPD);
    wait(2 * TIMEOUT, "all instances to be master", || is_all(master, State::Master));
    let backup_daemon = backup.spawn(&format!("{VRRPD} --record /run/record"));
    wait(TIMEOUT, "all instances to be backup", || is_all(backup, State::Backup));
    for host in &hosts {
        host.write("/etc/vrrp.key", &format!("hex:{}\n", "5e".repeat(32)));
    }
    for block in [
        format!("{KEY_1}\nmode receive-only"),
        format!("{KEY_1}\nmode permissive"),
        format!("{KEY_1}\n{KEY_2}\nactive_key 1"),
        format!("{KEY_1}\n{KEY_2}\nactive_key 2"),
        format!("{KEY_2}\nanti_replay monotonic"),
    ] {
        // The master changes first, which is the harder order: the backup must accept it with the previous configuration.
        for (n, host) in hosts.iter().enumerate() {
            host.write(FILE, &config(n, &block));
            host.ok("vrrpd reload");
            let before = counter(backup, |c| c.received);
            wait(TIMEOUT, &block, || {
                counter(backup, |c| c.received).iter().zip(&before).all(|(now, then)| now > then)
            });
        }
    }
    assert_eq!(counter(backup, |c| c.became_master), [0; 4]);
    assert!(!backup_daemon.log().contains("rejected"), "{}", backup_daemon.log());

    let status = backup.ok("vrrpd status --json") + &backup.ok("vrrpd status");
    assert_eq!(master_daemon.stop(TIMEOUT), 0);
    wait(TIMEOUT, "the signed handover", || is_all(backup, State::Master));
    backup_daemon.stop(TIMEOUT);
    let output = [status, backup.read("/run/record"), master_daemon.log(), backup_daemon.log()].concat();
    for secret in ["first-secret", "66697273742d", "5e5e5e5e", "94,94,94", "94, 94", "^^^^^^^^"] {
        assert!(!output.contains(secret), "{secret}");
    }
}

#[test]
fn unsigned_forged_and_replayed_packets_are_counted_and_ignored() {
    let config = |priority| file(priority, &format!("auth_hmac {{\n{KEY_1}\ntime_window 300\n}}"));
    let [sender, target] = routers([&config(200), &config(100)]);
    let socket = sender.on_net(|| Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::from(112))).unwrap());
    let (own, group) = ([192, 168, 15, 100].into(), [224, 0, 0, 18].into());
    socket.set_multicast_if_v4(&own).unwrap();
    socket.set_multicast_ttl_v4(255).unwrap();
    let capture = target.on_net(|| Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::from(112))).unwrap());
    capture.set_read_timeout(Some(TIMEOUT)).unwrap();

    // Records a genuine advertisement of priority 200 while the target is backup.
    let _target = target.spawn(VRRPD);
    wait(TIMEOUT, "the target to be master", || holds(&target));
    let daemon = sender.spawn(VRRPD);
    wait(TIMEOUT, "the preemption", || holds(&sender) && !holds(&target));
    let mut buffer = [0; 60];
    while buffer[12..16] != [192, 168, 15, 100] {
        (&capture).read_exact(&mut buffer).unwrap();
    }
    daemon.stop(TIMEOUT);
    wait(TIMEOUT, "the takeover", || holds(&target));

    let takeovers = counter(&target, |c| c.became_master);
    let genuine = &buffer[20..];
    let changed = |at: usize| {
        let mut packet = genuine.to_vec();
        packet[at] ^= 2;
        packet
    };
    for (reason, packet) in [
        ("unsigned", genuine[..12].to_vec()),
        ("unknown_key", changed(13)),
        ("bad_signature", changed(39)),
        ("replayed", genuine.to_vec()),
    ] {
        socket.send_to(&packet, &SocketAddr::from((IpAddr::V4(group), 0)).into()).unwrap();
        wait(5 * SECONDS, reason, || instances(&target)[0].rejected.get(reason) == Some(&1));
    }
    assert_eq!(instances(&target)[0].state, State::Master);
    assert_eq!(counter(&target, |c| c.became_master), takeovers);
}
