//! `up` and `down` under a flood of ARP requests: rs-prep's order of steps never leaks the VIP, and the wrong order
//! does.

use lab::{Host, Lab, SECONDS, wait};

/// Runs the shell commands in `body` `count` times on the real server.
fn cycles(server: &Host, count: u32, body: &str) {
    let script = format!("i=0; while [ $i -lt {count} ]; do i=$((i + 1)); {body}; done");
    let done = server.run_for(&["sh", "-ec", &script], 240 * SECONDS);
    assert_eq!(done.status, 0, "{done}");
}

#[test]
fn only_the_wrong_order_leaks_arp() {
    let lab = Lab::new();
    let client = lab.host("c50", &["192.168.8.50/21"]);
    let server = lab.host("r102", &["192.168.15.102/21"]);
    // The client sends ARP requests for the VIP and makes the real server send packets from the VIP.
    let arp_flood = client.spawn("lab arp-flood 192.168.15.111 ens192 1000 02:00:c0:a8:0f:66 192.168.8.50");
    let count = |word: &str| arp_flood.log().lines().filter(|line| line.starts_with(word)).count();
    arp_flood.wait_for_line("sent", 60 * SECONDS);

    // After a neighbor flush, a reply from the VIP needs an ARP request first, whose sender could leak the VIP.
    let flush_neighbors = "ip neighbour flush dev ens192; sleep 0.05";
    cycles(
        &server,
        20,
        &format!("rs-prep -q up 192.168.15.111; {flush_neighbors}; rs-prep -q down 192.168.15.111"),
    );
    let before = count("sent");
    wait(60 * SECONDS, "more ARP requests", || count("sent") > before);
    assert_eq!((count("answer"), count("sender")), (0, 0), "{}", arp_flood.log());

    let up = "ip address add 192.168.15.111/32 dev lo; \
              sysctl -qw net.ipv4.conf.all.arp_announce=2; sysctl -qw net.ipv4.conf.all.arp_ignore=1";
    let down = "sysctl -qw net.ipv4.conf.all.arp_ignore=0; sysctl -qw net.ipv4.conf.all.arp_announce=0; \
                ip address del 192.168.15.111/32 dev lo";
    wait(120 * SECONDS, "a leaked ARP reply and a leaked ARP request", || {
        cycles(&server, 1, &format!("{up}; {flush_neighbors}; {down}"));
        // The second kind of leak is an ARP request with the VIP as its sender.
        cycles(&server, 1, &format!("ip address add 192.168.15.111/32 dev lo; {flush_neighbors}; {down}"));
        count("answer") > 0 && count("sender") > 0
    });
}
