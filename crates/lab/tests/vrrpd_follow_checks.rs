//! `--follow-checks`: the VIP leaves a director that cannot reach any real server.

use lab::fixtures::vrrp_routers::{FILE, Program, VRRPD, file, holds, routers, wait_for_master};
use lab::{Daemon, Deadline, Host, SECONDS, Signal, pause, wait};
use lvs_core::sys::clock;

const SERVICE: &str = "virtual_server 192.168.15.111 80 {\n delay_loop 1\n lb_algo rr\n lb_kind NAT\n protocol TCP\n \
                       real_server 10.5.0.9 80 {\n TCP_CHECK {\n connect_timeout 1\n retry 0\n warmup 0\n }\n }\n}\n";

/// Two directors with the priorities 150 and 100, and a real server that each reaches over its ens224.
struct Site {
    high: Host,
    low: Host,
    _server: Host,
    running: Vec<Daemon>,
}

impl Site {
    #[track_caller]
    fn new(lines: &str, other: Program) -> Self {
        Self::with_service(SERVICE, lines, other)
    }

    #[track_caller]
    fn with_service(service: &str, lines: &str, other: Program) -> Self {
        // A backup has two intervals to accept the master's offer. A loaded guest can stall for longer than 0.2 s.
        let config = |priority| file(priority, lines).replace("advert_int 0.1", "advert_int 0.5") + service;
        let [high, low] = routers([&config(150), &config(100)]);
        let lab = high.lab();
        lab.segment("inside");
        let server = lab.bare_host("s9");
        server.nic_on("inside", "ens192", &["10.5.0.9/24"]);
        let mut running = vec![server.serve("lab echo s9 80")];
        for (host, address) in [(&high, "10.5.0.1/24"), (&low, "10.5.0.2/24")] {
            host.ok("mkdir -p /run/lvs");
            host.ok("mount -t tmpfs -o size=64k small /run/lvs");
            host.nic_on("inside", "ens224", &[address]);
            let watch = host.spawn(&format!("tcpcheck watch --ipvs --config {FILE}"));
            watch.wait_for_line("watching", 10 * SECONDS);
            running.push(watch);
        }
        let follow = format!("{VRRPD} --follow-checks");
        running.push(high.spawn(&follow));
        wait(20 * SECONDS, "the first master", || holds(&high));
        let (second, ready_line) = match other {
            Program::Vrrpd => (low.spawn(&follow), "started: backup"),
            Program::Keepalived => (other.start(&low), "Entering BACKUP STATE"),
        };
        // The backup must be running to receive the priority-0 advertisement.
        second.wait_for_line(ready_line, 10 * SECONDS);
        running.push(second);
        let site = Self { high, low, _server: server, running };
        site.expect(&site.high);
        site
    }

    /// Gives the directors new configurations.
    fn reconfigure(&self, high: &str, low: &str) {
        for (host, instances) in [(&self.high, high), (&self.low, low)] {
            host.write(FILE, &(instances.replace("advert_int 0.1", "advert_int 0.5") + SERVICE));
            host.ok("vrrpd reload");
        }
    }

    /// Waits until only `master` holds the VIP.
    #[track_caller]
    fn expect(&self, master: &Host) {
        let other = if master.name() == self.high.name() { &self.low } else { &self.high };
        let mut end = Deadline::new(20 * SECONDS);
        while !holds(master) || holds(other) {
            let logs: String = self.running.iter().map(Daemon::log).collect();
            assert!(
                !end.is_over(),
                "{} does not hold the VIP alone:
{logs}",
                master.name()
            );
            pause(SECONDS / 20);
        }
    }
}

/// Connects a director to the real server or disconnects it, and waits until its vrrpd has noticed.
#[track_caller]
fn set_reachable(host: &Host, is_reachable: bool) {
    host.ok(&format!("ip link set ens224 {}", if is_reachable { "up" } else { "down" }));
    wait(20 * SECONDS, "the status to follow the health check", || {
        host.ok("vrrpd status").contains("no real server is reached") != is_reachable
    });
}

#[test]
fn vip_follows_real_server_reachability() {
    for other in [Program::Vrrpd, Program::Keepalived] {
        let site = Site::new("", other);
        site.high.ok("ip link set ens224 down");
        site.expect(&site.low);
        let status = site.high.ok("vrrpd status");
        assert!(status.contains("no real server is reached"), "{status}");
        site.high.ok("ip link set ens224 up");
        site.expect(&site.high);
    }
}

#[test]
fn failover_happens_after_full_disk_clears() {
    let site = Site::new("", Program::Vrrpd);
    site.high.sh("cat /dev/zero >/run/lvs/full");
    site.high.ok("ip link set ens224 down");
    let watch = &site.running[1];
    watch.wait_for_line("cannot write the list of served VIPs for vrrpd", 20 * SECONDS);
    site.high.ok("rm /run/lvs/full");
    site.expect(&site.low);
}

#[test]
fn nopreempt_backup_takes_over() {
    for other in [Program::Vrrpd, Program::Keepalived] {
        let site = Site::new("state BACKUP\n nopreempt", other);
        site.high.ok("ip link set ens224 down");
        site.expect(&site.low);
    }
}

#[test]
fn one_master_remains_when_no_server_is_reachable() {
    let site = Site::new("", Program::Vrrpd);
    for host in [&site.high, &site.low] {
        set_reachable(host, false);
    }
    wait(20 * SECONDS, "one master", || holds(&site.high) != holds(&site.low));
}

#[test]
fn the_director_that_recovers_first_takes_the_vip_despite_nopreempt() {
    let alone = file(100, "nopreempt");
    let gateway = alone.replace("VI_1", "VI_2").replace("id 51", "id 52").replace("15.111", "15.112");
    let grouped = format!("vrrp_sync_group G {{\n group {{\n VI_1\n VI_2\n }}\n}}\n{alone}{gateway}");
    let site = Site::new("", Program::Vrrpd);
    for twin in [alone, grouped] {
        site.reconfigure(&twin, &twin);
        for host in [&site.high, &site.low] {
            set_reachable(host, false);
        }
        // An offer of the VIP stays open for two intervals.
        pause(3 * SECONDS);
        let (master, backup) =
            if holds(&site.high) { (&site.high, &site.low) } else { (&site.low, &site.high) };
        site.expect(master);
        set_reachable(backup, true);
        site.expect(backup);
        set_reachable(master, true);
    }
}

#[test]
fn a_master_that_was_cut_off_yields_to_the_established_one() {
    let site = Site::new("", Program::Vrrpd);
    let twin = file(100, "nopreempt");
    site.reconfigure(&twin, &twin);
    let (high, low) = ((&site.high, &site.running[3]), (&site.low, &site.running[4]));
    // The first turn cuts off the lower address, and the second the higher one.
    for ((cut_off, router), (established, its_router)) in [(high, low), (low, high)] {
        let port = cut_off.lab().port(cut_off.name(), "ens192");
        let set_port =
            |state| cut_off.lab().switch().ok(&format!("bridge link set dev {port} state {state}"));
        set_port("0");
        set_reachable(cut_off, false);
        wait(20 * SECONDS, "two masters", || holds(cut_off) && holds(established));
        let (start, lines_before) = (clock::now(), its_router.lines().len());
        cut_off.ok("ip link set ens224 up");
        router.wait_for_line_after(start, "is Up", 20 * SECONDS);
        set_port("3");
        site.expect(established);
        let lines = its_router.lines_after(lines_before);
        assert!(lines.iter().all(|line| !line.text.contains("backup with")), "{}", its_router.log());
    }
}

#[test]
fn a_release_does_not_accept_a_successor_without_a_table() {
    let site = Site::new("", Program::Vrrpd);
    let remove_table = |host: &Host, watch: &Daemon, router: &Daemon| {
        watch.kill();
        host.ok("ipvsadm -C");
        router.wait_for_line("has no IPVS service", 10 * SECONDS);
    };
    remove_table(&site.low, &site.running[2], &site.running[4]);
    let refused = site.high.run("vrrpd release");
    assert!(refused.status == 1 && holds(&site.high) && !holds(&site.low), "{refused}");

    // If neither has a table, the VIP has other uses, or nothing is lost.
    remove_table(&site.high, &site.running[1], &site.running[3]);
    pause(3 * SECONDS);
    let (master, backup) = if holds(&site.high) { (&site.high, &site.low) } else { (&site.low, &site.high) };
    master.ok("vrrpd release");
    site.expect(backup);
}

#[test]
fn a_release_accepts_a_successor_without_a_server_only_if_the_master_has_none() {
    let site = Site::new("", Program::Vrrpd);
    set_reachable(&site.low, false);
    let refused = site.high.run("vrrpd release");
    assert!(refused.status == 1 && holds(&site.high) && !holds(&site.low), "{refused}");

    set_reachable(&site.high, false);
    site.high.ok("vrrpd release");
    site.expect(&site.low);
}

#[test]
fn a_release_accepts_a_successor_with_suspended_checks_unless_they_have_failed() {
    let service = SERVICE.replace("protocol TCP", "protocol TCP\n ha_suspend\n alpha");
    let site = Site::with_service(&service, "", Program::Vrrpd);
    set_reachable(&site.high, true);
    let status = site.low.ok("vrrpd status");
    assert!(status.contains("no real server is reached"), "its priority must stay low: {status}");
    site.high.ok("vrrpd release");
    site.expect(&site.low);
    set_reachable(&site.low, true);

    set_reachable(&site.low, false);
    site.high.ok("vrrpd resume");
    site.expect(&site.high);
    let refused = site.high.run("vrrpd release");
    assert!(refused.status == 1 && holds(&site.high), "{refused}");
}

#[test]
fn an_outage_of_the_real_server_does_not_move_the_vip() {
    let site = Site::new("", Program::Vrrpd);
    let directors = [&site.high, &site.low];
    for (state, is_down) in [("down", true), ("up", false)] {
        for host in directors {
            host.ok(&format!("ip link set ens224 {state}"));
        }
        wait(20 * SECONDS, "both directors to notice", || {
            directors
                .iter()
                .all(|host| host.ok("vrrpd status").contains("no real server is reached") == is_down)
        });
        pause(5 * SECONDS);
        let status = site.low.ok("vrrpd status");
        assert_eq!(status.contains("reach no real server: last choice for master"), is_down, "{status}");
        assert!(!status.contains("MASTER"), "{status}");
    }
}

#[test]
fn a_director_without_a_table_leaves_the_vip_to_one_that_serves() {
    let site = Site::new("", Program::Vrrpd);
    let (high, watch, router) = (&site.high, &site.running[1], &site.running[3]);
    let stays_master = |master: &Host| {
        for _ in 0..50 {
            pause(SECONDS / 10);
            assert!(holds(master) && holds(high) != holds(&site.low), "{}", router.log());
        }
    };
    let rules = high.ok("ipvsadm -Sn");
    // While it is paused, tcpcheck cannot restore the table.
    watch.signal(Signal::SIGSTOP);
    high.ok("ipvsadm -C");
    stays_master(high);

    // The report that it leaves behind says that the VIP is served.
    watch.kill();
    site.expect(&site.low);
    router.stop(20 * SECONDS);
    let restarted = high.spawn(&format!("{VRRPD} --follow-checks"));
    restarted.wait_for_line("has no IPVS service", 10 * SECONDS);
    stays_master(&site.low);

    high.input("ipvsadm -R", &rules);
    site.expect(high);
}

#[test]
fn a_director_whose_service_the_kernel_refuses_leaves_the_vip_to_one_that_serves() {
    let site = Site::new("", Program::Vrrpd);
    let (high, watch) = (&site.high, &site.running[1]);
    high.write("/etc/rules", &high.ok("ipvsadm -Sn").replace("-s rr", "-s rrr"));
    watch.kill();
    high.ok("ipvsadm -C");
    site.expect(&site.low);

    let restarted = high.spawn("tcpcheck watch --rules /etc/rules");
    restarted.wait_for_line("was refused", 10 * SECONDS);
    for _ in 0..50 {
        pause(SECONDS / 10);
        assert!(!holds(high), "{}", restarted.log());
    }
    high.ok("ipvsctl -E -t 192.168.15.111:80 -s rr");
    site.expect(high);
}

#[test]
fn a_director_that_skips_the_service_of_a_vip_leaves_that_vip_to_one_that_serves() {
    let bad_rules = "-A -t 192.168.15.111:80 -p soon\n-a -t 192.168.15.111:80 -r 10.5.0.9 -m\n";
    let other_rules = "-A -t 192.168.15.112:80 -s rr\n-a -t 192.168.15.112:80 -r 10.5.0.9 -m\n";
    let site = Site::new("", Program::Vrrpd);
    let high = &site.high;
    site.running[1].kill();
    high.ok("ipvsadm -C");
    site.expect(&site.low);

    high.write("/etc/rules", &format!("{bad_rules}{other_rules}"));
    let watch = high.spawn("tcpcheck watch --rules /etc/rules");
    watch.wait_for_line("watching 1 service", 10 * SECONDS);
    high.ok("ipvsctl -e -t 192.168.15.112:80 -r 10.5.0.9 -m -w 2");
    for _ in 0..50 {
        pause(SECONDS / 10);
        assert!(!holds(high), "{}", watch.log());
    }

    // Without any line for the VIP, it is a floating address, which health checks do not affect.
    high.write("/etc/rules", other_rules);
    high.ok("tcpcheck reload --force");
    site.expect(high);
}

/// A firewall mark or a local program may serve the VIP. With priority 1 on both directors, no weighted tracker could move it.
#[test]
fn a_skipped_block_of_a_keepalived_conf_does_not_lower_the_priority() {
    let site = Site::new("", Program::Vrrpd);
    let high = &site.high;
    site.running[1].kill();
    high.ok("ipvsadm -C");
    site.expect(&site.low);

    let bad_block = SERVICE.replace("real_server 10.5.0.9 80", "real_server");
    high.write("/etc/services.conf", &(bad_block + &SERVICE.replace("192.168.15.111 80", "fwmark 1")));
    let watch = high.spawn("tcpcheck watch --ipvs --config /etc/services.conf");
    watch.wait_for_line("started without virtual_server 192.168.15.111 80", 10 * SECONDS);
    site.expect(high);
}

#[test]
fn a_director_that_adds_its_service_only_with_the_vip_takes_the_vip() {
    let site = Site::new("", Program::Vrrpd);
    let high = &site.high;
    site.running[1].kill();
    high.ok("ipvsadm -C");
    site.expect(&site.low);

    let _watch = high.spawn(&format!("tcpcheck watch --ipvs --by-vip --config {FILE}"));
    site.expect(high);
    wait(10 * SECONDS, "the service", || high.ok("ipvsadm -Sn").contains("192.168.15.111:80"));
}

#[test]
fn a_configuration_without_a_virtual_server_needs_no_table() {
    let tracking = "track_file {\n proxy weight -20\n }";
    let config =
        |priority| format!("track_file proxy {{\n file /etc/proxy\n}}\n{}", file(priority, tracking));
    let [high, low] = routers([&config(110), &config(100)]);
    let _running = [&high, &low].map(|host| {
        host.write("/etc/proxy", "0\n");
        host.spawn(&format!("{VRRPD} --follow-checks"))
    });
    wait_for_master([&high, &low], 0);
    high.write("/etc/proxy", "1\n");
    wait_for_master([&high, &low], 1);
}

#[test]
fn an_instance_beside_a_rules_file_needs_a_table() {
    let [high, low] = routers([&file(150, ""), &file(100, "")]);
    let follow = format!("{VRRPD} --follow-checks");
    let _other = low.spawn(VRRPD);
    wait(20 * SECONDS, "the first master", || holds(&low));

    // tcpcheck has failed to start, so only its options show that the host is a director.
    let router = high.spawn(&format!("env TCPCHECK_OPTIONS=--rules=/etc/rules {follow}"));
    router.wait_for_line("has no IPVS service", 10 * SECONDS);
    pause(2 * SECONDS);
    assert!(holds(&low) && !holds(&high), "{}", router.log());
    router.stop(20 * SECONDS);

    let _router = high.spawn(&follow);
    wait(20 * SECONDS, "a floating address to move", || holds(&high));
    high.write("/etc/rules", "");
    let _watch = high.spawn("tcpcheck watch --rules /etc/rules");
    wait_for_master([&high, &low], 1);
    high.input("ipvsctl -R", "-A -t 192.168.15.112:80 -s rr\n");
    wait_for_master([&high, &low], 0);
}
