//! The manual's fast recipe. Its short timers take a pause for a failure, which must break no connection.

use std::time::Duration;

use lab::fixtures::example_cluster::Director;
use lab::fixtures::keep_alive_site::{KeepAliveSite, Sources};
use lab::fixtures::readme_setup::Variant;
use lab::tools::keep_alive_clients::{Clients, Losses, Usage};
use lab::{Host, SECONDS, Signal, pause, wait};
use lvs_core::sys::clock;

/// The last bytes of the master's and the backup's address. When two masters meet, the higher address wins.
const LOWER_MASTER: [u8; 2] = [100, 101];
const HIGHER_MASTER: [u8; 2] = [101, 100];
const CONNECTIONS_PER_SECOND: u32 = 20;
const TIMEOUT: Duration = Duration::from_secs(20);
/// A queueing discipline that holds all packets until it is released.
const PLUG: &str = "plug limit 9999999";
/// A queueing discipline that drops all packets.
const DROP: &str = "pfifo limit 0";

#[derive(Clone, Copy, Debug)]
enum Interruption {
    /// The machine is paused, and then receives the packets that were sent to it meanwhile.
    PauseHoldingPackets,
    PauseDroppingPackets,
    /// The switch forwards nothing, but the link stays up.
    NetworkGap,
    /// Only vrrpd gets no CPU time.
    StarvedVrrpd,
}

impl Interruption {
    fn apply(self, director: &Director, time: Duration) {
        let host = &director.host;
        match self {
            Self::PauseHoldingPackets => pause_machine(host, time, PLUG),
            Self::PauseDroppingPackets => pause_machine(host, time, DROP),
            Self::NetworkGap => {
                let (switch, port) = (host.lab().switch(), host.lab().port(host.name(), "ens192"));
                switch.ok(&format!("ip link set {port} nomaster"));
                pause(time);
                switch.ok(&format!("ip link set {port} master br0"));
            }
            Self::StarvedVrrpd => {
                director.daemon("vrrpd").signal(Signal::SIGSTOP);
                pause(time);
                director.daemon("vrrpd").signal(Signal::SIGCONT);
            }
        }
    }
}

/// Stops a host's programs and traffic, like a snapshot of a virtual machine. `inbound` is [`PLUG`] or [`DROP`].
fn pause_machine(host: &Host, time: Duration, inbound: &str) {
    let (switch, port) = (host.lab().switch(), host.lab().port(host.name(), "ens192"));
    let queues = [(host, "ens192", PLUG), (switch, port.as_str(), inbound)];
    // Each host has its own PID namespace.
    host.ok(&["sh", "-c", "kill -STOP -1"]);
    for (owner, interface, queue) in queues {
        owner.ok(&format!("tc qdisc replace dev {interface} root {queue}"));
    }
    pause(time);
    for (owner, interface, queue) in queues {
        if queue == PLUG {
            owner.ok(&format!("tc qdisc change dev {interface} root plug release_indefinite"));
        }
        owner.ok(&format!("tc qdisc delete dev {interface} root"));
    }
    host.ok(&["sh", "-c", "kill -CONT -1"]);
}

fn start_master(site: &KeepAliveSite, last_byte: u8) -> Director {
    let master = Variant::FastFailover.start_director(site.director_host(last_byte));
    master.wait_for_vip(TIMEOUT);
    master
}

fn start_pair(site: &KeepAliveSite, [master, backup]: [u8; 2]) -> [Director; 2] {
    [start_master(site, master), Variant::FastFailover.start_director(site.director_host(backup))]
}

/// At any time, some of these connections are too young to have been synchronized.
fn start_clients(site: &KeepAliveSite) -> Clients {
    site.start_clients(Sources::New, Usage::Busy, CONNECTIONS_PER_SECOND)
}

#[track_caller]
fn wait_until_served(clients: &Clients) {
    let start = clock::now();
    wait(TIMEOUT, "a second without a failed request", || {
        let requests = clients.requests_since(start).0;
        let successes = requests.iter().rev().take_while(|request| request.answer.is_ok());
        successes.count() >= CONNECTIONS_PER_SECOND as usize
    });
}

fn assert_interruptions_lose_nothing(addresses: [u8; 2]) {
    let site = KeepAliveSite::new(0);
    let [master, backup] = start_pair(&site, addresses);
    for (director, interruption, seconds) in [
        (&master, Interruption::PauseHoldingPackets, 1),
        (&master, Interruption::PauseHoldingPackets, 5),
        (&master, Interruption::PauseDroppingPackets, 5),
        (&master, Interruption::NetworkGap, 2),
        (&master, Interruption::StarvedVrrpd, 2),
        (&backup, Interruption::PauseDroppingPackets, 5),
        (&backup, Interruption::NetworkGap, 2),
    ] {
        let clients = start_clients(&site);
        assert!(master.holds_vip() && !backup.holds_vip());
        interruption.apply(director, seconds * SECONDS);
        wait_until_served(&clients);
        wait(TIMEOUT, "one master", || master.holds_vip() != backup.holds_vip());
        let name = director.host.name();
        assert_eq!(clients.finish(), Losses::default(), "{interruption:?} of {name} for {seconds} s");

        if backup.holds_vip() {
            backup.host.ok("vrrpd release --force");
            master.wait_for_vip(TIMEOUT);
            backup.host.ok("vrrpd resume");
        }
    }
}

#[test]
fn paused_directors_lose_nothing_if_the_master_has_the_lower_address() {
    assert_interruptions_lose_nothing(LOWER_MASTER);
}

#[test]
fn paused_directors_lose_nothing_if_the_master_has_the_higher_address() {
    assert_interruptions_lose_nothing(HIGHER_MASTER);
}

#[test]
fn power_loss_costs_under_a_second_and_no_connection() {
    for addresses in [LOWER_MASTER, HIGHER_MASTER] {
        let site = KeepAliveSite::new(0);
        let [master, _backup] = start_pair(&site, addresses);
        let start = clock::now();
        let clients = start_clients(&site);
        master.host.power_off();
        wait_until_served(&clients);
        let outage = clients.requests_since(start).longest_outage();
        assert!(outage < SECONDS, "new clients failed for {outage:?}");
        assert_eq!(clients.finish(), Losses::default());
    }
}

#[test]
fn clients_that_were_sent_to_a_dead_host_connect_to_another() {
    let site = KeepAliveSite::new(0);
    let _master = start_master(&site, 100);
    let clients = site.start_clients(Sources::New, Usage::Closing, 2 * CONNECTIONS_PER_SECOND);
    let start = clock::now();
    site.servers[0].host.unplug();
    wait_until_served(&clients);
    assert_ne!(clients.requests_since(start).failed(), 0, "no client was sent to the dead host");
    assert_eq!(clients.finish().unconnected, 0);
}

#[test]
fn paused_server_keeps_its_connections() {
    let site = KeepAliveSite::new(0);
    let _master = start_master(&site, 100);
    let clients = start_clients(&site);
    // This is long enough for all attempts of a check to fail.
    pause_machine(&site.servers[0].host, 13 * SECONDS, DROP);
    wait_until_served(&clients);
    assert_eq!(clients.finish().broken, 0);
}
