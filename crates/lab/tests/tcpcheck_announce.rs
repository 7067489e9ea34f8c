//! `tcpcheck watch --announce`: the VIP is on the interface exactly while this director can serve it.

use lab::fixtures::tcpcheck_director::{Director, FILE, two_servers};
use lab::{Host, SECONDS, wait};

const FLAGS: &str = "--announce vip0";

fn has_vip(host: &Host, vip: &str) -> bool {
    host.run("ip -o address show dev vip0").stdout.contains(&format!(" {vip}/"))
}

fn is_announced(director: &Director) -> bool {
    has_vip(&director.host, "10.0.0.100")
}

#[test]
fn vip_follows_first_and_last_healthy_server() {
    let director = Director::new(&two_servers("").replace("lb_algo rr", "lb_algo mh"));
    let watch = director.watch(FLAGS);
    lab::pause(SECONDS);
    assert!(!is_announced(&director), "the VIP is not announced before a check passes: {}", watch.log());

    let (one, two) = (director.serve(1001), director.serve(1002));
    wait(10 * SECONDS, "the VIP is announced", || is_announced(&director));
    assert!(director.table().contains("-r 10.0.0."), "the table is filled before the VIP is announced");
    director.host.ok("ip address del 10.0.0.100/32 dev vip0");
    watch.wait_for_line("10.0.0.100 was removed from vip0 by another process", 5 * SECONDS);
    wait(5 * SECONDS, "the VIP is restored", || is_announced(&director));

    director.host.ok("ip link set vip0 down");
    watch.wait_for_line("vip0 was taken down by another program: brought it up again", 5 * SECONDS);
    wait(5 * SECONDS, "the interface is up again", || {
        director.host.ok("ip -o link show vip0").contains(",UP")
    });
    assert!(is_announced(&director));

    director.host.ok("ipvsadm -E -t 10.0.0.100:80 -s wlc");
    watch.wait_for_line("restored: -E -t 10.0.0.100:80 -s mh", 20 * SECONDS);

    director.expect(&[1, 2]);
    let checksum = director.host.ok("ipvsctl hash-check");
    assert!(checksum.ends_with("  1 service, 2 real servers\n"), "{checksum}");
    two.kill();
    director.expect(&[1]);
    assert_ne!(director.host.ok("ipvsctl hash-check"), checksum);
    assert!(is_announced(&director));
    one.kill();
    wait(10 * SECONDS, "the VIP is withdrawn", || !is_announced(&director));
    let log = watch.lines();
    let at = |part: &str| log.iter().rposition(|l| l.text.contains(part)).expect(part);
    assert!(at("withdrawn") < at("quorum lost"), "{}", watch.log());
}

/// With only some of its real servers, a director would hash the other servers' clients differently.
#[test]
fn vip_waits_for_all_first_results() {
    let director = Director::new(&two_servers(""));
    // The second server does not respond, so its check times out after a second.
    director.host.ok("ip neigh replace 10.0.0.2 lladdr 02:00:00:00:00:99 dev ens192");
    let servers = (director.serve(1001), director.serve(1002));
    let watch = director.watch(FLAGS);
    wait(10 * SECONDS, "the VIP is announced", || is_announced(&director));
    let status = director.host.run("tcpcheck status").stdout;
    assert!(status.contains("timed out"), "{status}\n{}", watch.log());

    director.host.ok("ip neigh del 10.0.0.2 dev ens192");
    director.expect(&[1, 2]);
    // All servers become unreachable for a while.
    drop(servers);
    wait(10 * SECONDS, "the VIP is withdrawn", || !is_announced(&director));
    director.expect(&[]);
    // One process serves both ports, so that they return together. Otherwise the later one would count as down.
    let _servers = director.backends.spawn("lab server farm 1001 1002");
    wait(10 * SECONDS, "the VIP is announced again", || is_announced(&director));
    assert_eq!(director.table().matches("-r ").count(), 2, "{}", watch.log());
}

/// Adding all real servers together lets the kernel build the mh lookup table once instead of once per real server.
#[test]
fn mh_service_is_added_complete_before_its_vip() {
    let file = two_servers("").replace("lb_algo rr", "lb_algo mh");
    let director = Director::new(&file.replace("connect_timeout 1", "connect_timeout 600"));
    // The second server does not respond until this neighbor entry is deleted.
    director.host.ok("ip neigh replace 10.0.0.2 lladdr 02:00:00:00:00:99 dev ens192");
    let _servers = (director.serve(1001), director.serve(1002));
    let watch = director.watch(FLAGS);
    watch.wait_for_line("quorum gained", 10 * SECONDS);
    assert_eq!((director.table().as_str(), is_announced(&director)), ("", false), "{}", watch.log());

    director.host.ok("ip neigh del 10.0.0.2 dev ens192");
    wait(60 * SECONDS, "the VIP is announced", || is_announced(&director));
    let table = director.table();
    assert!(table.contains("-s mh") && table.matches("-w 1").count() == 2, "{table}");
}

#[test]
fn rejected_vip_does_not_block_others() {
    let service = |vip: &str, server: &str| {
        format!(
            "virtual_server {vip} 80 {{\nlb_algo rr\nlb_kind DR\nprotocol TCP\nreal_server {server} 80 {{\n}}\n}}\n"
        )
    };
    let ipv4_services: String = (1..=200).map(|n| service(&format!("10.1.0.{n}"), "10.0.0.1")).collect();
    let director = Director::new(&(ipv4_services + &service("2001:db8::100", "2001:db8::1")));
    director.host.ok("ip link add vip0 type dummy");
    director.host.ok("sysctl -w net.ipv6.conf.vip0.disable_ipv6=1");
    let watch = director.watch(FLAGS);
    watch.wait_for_line("2001:db8::100 cannot be set on vip0", 10 * SECONDS);
    assert_eq!(director.host.ok("ip -o address show dev vip0").lines().count(), 200);
}

/// There is no VRRP master, so each director both sends and receives connection state.
#[test]
fn sync_daemons_run_without_vrrp_instance() {
    let file = format!("global_defs {{\nlvs_sync_daemon ens192 id 7\n}}\n{}", two_servers(""));
    let director = Director::new(&file);
    let daemons = || director.host.ok("ipvsctl -L --daemon");
    let watch = director.watch(FLAGS);
    let (first, again) = (daemons(), file.replace("id 7", "id 8"));
    for role in ["master", "backup"] {
        assert!(first.contains(&format!("{role} sync daemon (mcast=ens192, syncid=7")), "{first}");
    }
    director.reload(&watch, &again, "reloaded");
    assert_eq!(daemons(), first.replace("syncid=7", "syncid=8"));
    watch.kill();
    let watch = director.watch(FLAGS);
    assert_eq!((daemons().lines().count(), watch.log().contains("lvs_sync_daemon")), (2, false));
    assert_eq!(watch.stop(10 * SECONDS), 0);
    assert_eq!(daemons(), "");
}

#[test]
fn start_stops_only_the_sync_daemons_that_a_crash_left() {
    let with_sync = format!("global_defs {{\nlvs_sync_daemon ens192 id 7\n}}\n{}", two_servers(""));
    let director = Director::new(&with_sync);
    let (host, daemons) = (&director.host, || director.host.ok("ipvsctl -L --daemon"));
    let start_manually =
        |id: u8| host.ok(&format!("ipvsctl --start-daemon master --mcast-interface ens192 --syncid {id}"));

    director.watch(FLAGS).kill();
    host.ok("ipvsctl --stop-daemon master");
    start_manually(9);
    host.write(FILE, &two_servers(""));
    director.watch(FLAGS).kill();
    assert!(daemons().lines().count() == 1 && daemons().contains("syncid=9"), "{}", daemons());

    // After a clean exit, even a daemon with the same ID belongs to someone else.
    host.write(FILE, &with_sync);
    assert_eq!(director.watch(FLAGS).stop(10 * SECONDS), 0);
    start_manually(7);
    host.write(FILE, &two_servers(""));
    let _watch = director.watch(FLAGS);
    assert!(daemons().contains("syncid=7"), "{}", daemons());
}

/// The kernel keeps listing sync daemons whose interface is gone, but they no longer work.
#[test]
fn sync_daemons_restart_on_a_recreated_interface() {
    let file = format!("global_defs {{\nlvs_sync_daemon sync0 id 7\n}}\n{}", two_servers(""));
    let director = Director::new(&file);
    let host = &director.host;
    let _watch = director.watch(FLAGS);
    for _ in 0..2 {
        host.ok("ip link add sync0 type veth peer name sync1");
        host.ok("ip address add 10.9.0.1/24 dev sync0");
        host.ok("ip link set sync0 up");
        wait(10 * SECONDS, "both sync daemons run and the multicast group is joined", || {
            host.ok("ipvsctl -L --daemon").lines().count() == 2
                && host.ok("ip maddress show dev sync0").contains("224.0.0.81")
        });
        host.ok("ip link del sync0");
    }
}

/// On start the daemon at once corrects whatever changed while it was not running.
#[test]
fn restart_after_kill_reconciles_vips() {
    let director = Director::new(&two_servers(""));
    let _servers = (director.serve(1001), director.serve(1002));
    let watch = director.watch(FLAGS);
    wait(10 * SECONDS, "the VIP is announced", || is_announced(&director));
    watch.kill();
    assert!(is_announced(&director), "a crash moves no traffic");
    director.host.ok("ip address del 10.0.0.100/32 dev vip0");
    let watch = director.watch(FLAGS);
    wait(SECONDS, "the VIP is restored right after startup", || is_announced(&director));

    // Change the configured VIP, and then the interface.
    watch.kill();
    director.host.write(FILE, &two_servers("").replace("10.0.0.100", "10.0.0.200"));
    let watch = director.watch(FLAGS);
    wait(10 * SECONDS, "only the new VIP is announced", || {
        has_vip(&director.host, "10.0.0.200") && !is_announced(&director)
    });
    watch.kill();
    let watch = director.watch("--announce vip1");
    wait(SECONDS, "the VIP is removed from the old interface", || !has_vip(&director.host, "10.0.0.200"));
    wait(10 * SECONDS, "the VIP on the new interface", || director.host.has_address("vip1", "10.0.0.200/32"));
    assert_eq!(watch.stop(10 * SECONDS), 0);
    assert!(!director.host.ok("ip -o address show dev vip1").contains(" 10.0.0.200/32"));
    assert!(director.table().contains("-r 10.0.0.1:80"), "without --clear-on-exit the table stays");
}

/// With `expire_nodest_conn`, the kernel could drop the connections of a server that is deleted only to be added again.
#[test]
fn servers_are_sorted_with_the_sysctl_off_which_a_kill_does_not_make_permanent() {
    let director = Director::new(&two_servers("").replace("lb_algo rr", "lb_algo mh"));
    let host = &director.host;
    let sysctl = || host.ok("sysctl -n net.ipv4.vs.expire_nodest_conn");
    let _servers = (director.serve(1001), director.serve(1002));
    host.ok("ipvsadm -A -t 10.0.0.100:80 -s mh");
    for server in [2, 1] {
        host.ok(&format!("ipvsadm -a -t 10.0.0.100:80 -r 10.0.0.{server}:80 -g"));
    }
    host.ok("sysctl -w net.ipv4.vs.expire_nodest_conn=1");

    // strace kills the daemon at its second write to the sysctl, which would turn it on again.
    let strace = "strace -f -o /dev/null -P /proc/sys/net/ipv4/vs/expire_nodest_conn -e inject=write:signal=KILL:error=EIO:when=2";
    host.run(&format!("{strace} tcpcheck watch --ipvs --config {FILE} {FLAGS}"));
    assert_eq!(sysctl(), "0\n");

    let _watch = director.watch(FLAGS);
    assert_eq!(sysctl(), "1\n");
}
