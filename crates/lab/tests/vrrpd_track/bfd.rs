//! Tracked BFD sessions.

use lab::SECONDS;
use lab::fixtures::bird;
use lab::fixtures::vrrp_routers::Program;

use crate::scenario::{GLOBALS, both, instance};

#[test]
fn bfd_session_adjusts_priority_or_faults() {
    let session = "bfd_instance lb {\n neighbor_ip 192.168.15.200\n source_ip 192.168.15.100\n min_rx 50\n \
                   min_tx 50\n weight 20\n}\n";
    let file = [
        GLOBALS,
        session,
        &instance("A", 51, 100, "track_bfd {\n lb\n }"),
        &instance("B", 52, 100, "track_bfd {\n lb weight -30\n }"),
        &instance("C", 53, 100, "track_bfd {\n lb weight 0\n }"),
        "vrrp_sync_group G {\n group {\n D\n }\n track_bfd {\n lb weight 0\n }\n}\n",
        &instance("D", 54, 100, ""),
    ]
    .concat();
    both(&file, |s| {
        let neighbour = s.host.lab().host("neighbour", &["192.168.15.200/21"]);
        // keepalived implements BFD itself, while vrrpd queries BIRD.
        let start_bird = || bird::bfd(&s.host, &["192.168.15.200"]);
        let own = (s.program == Program::Vrrpd).then(start_bird);
        for _ in 0..2 {
            let session = bird::bfd(&neighbour, &["192.168.15.100"]);
            s.until_master("A", 120);
            s.until_master("B", 100);
            s.until_master("C", 100);
            s.until_master("D", 100);
            session.kill();
            s.until_master("A", 100);
            s.until_master("B", 70);
            s.until("C", "FAULT 100");
            s.until("D", "FAULT 100");
        }
        let Some(own) = own else { return };
        let session = bird::bfd(&neighbour, &["192.168.15.100"]);
        s.until_master("A", 120);
        s.until_master("C", 100);
        // Restart BIRD, as a package upgrade does.
        let before = ["A", "C"].map(|name| s.states(name));
        own.stop(5 * SECONDS);
        let _own = start_bird();
        s.wait("the BFD session to be up", || s.host.run("birdc show bfd sessions").stdout.contains(" Up "));
        session.kill();
        s.until("A", "MASTER_PRIORITY 100");
        s.until("C", "FAULT 100");
        let [a, c] = ["A", "C"].map(|name| s.states(name));
        assert_eq!(
            a,
            [&before[0][..], &["MASTER_PRIORITY 100".to_owned()]].concat(),
            "restarting BIRD causes no extra priority change"
        );
        assert_eq!(
            c,
            [&before[1][..], &["FAULT 100".to_owned()]].concat(),
            "restarting BIRD causes no extra state change"
        );
    });
}
