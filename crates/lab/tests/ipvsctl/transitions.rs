//! Changing one table into another without dropping a real server or misrouting a client.

use lab::SECONDS;
use lab::fixtures::checker_pair_with_clients::{Site, VIP};
use lab::tools::traffic::{ClientProtocol, request};
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::fake::Fake;
use lvs_core::ipvs::load::Loaded;
use lvs_core::ipvs::plan::{Op, Scope, diff, step};
use lvs_core::ipvs::table::Table;
use lvs_core::sys::netlink::ipvs::Client;

use crate::host;
use crate::random_tables::Random;
use crate::table_poller::{StopGuard, Watch, missing};

/// Applying the diff between random tables yields the target table without removing a common real server, and saved
/// rules match it.
#[test]
fn apply_converges_between_random_tables() {
    let host = host();
    let mut random = Random::new(20_261_122);
    let mut now = Table::default();
    for round in 0..25 {
        let want = random.table();
        let ops = diff(&now, &want, &Scope::Everything);
        assert_common_servers_stay(&now, &want, &ops);
        let rules = rules(&want);
        let output = host.input("ipvsctl apply --prune --allow-empty -", &rules);
        assert_eq!(output.status, 0, "round {round}: {output}\n{rules}");
        let saved = host.ok("ipvsctl -Sn");
        let read = host.input("ipvsctl diff --prune --allow-empty -", &saved);
        assert_eq!((read.status, read.stdout.as_str()), (0, ""), "round {round}: {read}");
        let output = host.input("ipvsctl diff --prune --allow-empty -", &rules);
        assert_eq!((output.status, output.stdout.as_str()), (0, ""), "round {round}: {output}");
        now = want;
    }
}

/// Checks the kernel's table after each single operation, and from a polling thread while `ipvsctl apply` writes.
#[test]
fn apply_never_drops_a_common_server() {
    let host = host();
    let watch = Watch::default();
    let mut random = Random::new(31);
    let tables: Vec<Table> = (0..8).map(|_| random.large()).collect();
    host.on_net(|| {
        let [mut writer, mut reader] = [(); 2].map(|()| Client::open().expect("IPVS"));
        std::thread::scope(|s| {
            let _stop_guard = StopGuard(&watch);
            s.spawn(|| watch.run(&mut reader));
            watch.expect(&tables[0], &tables[0], || {
                assert_eq!(host.input("ipvsctl apply -", &rules(&tables[0])).status, 0);
            });
            assert!(!watch.missed().is_empty(), "the poller detects the initially empty table");
            for pair in tables.windows(2) {
                watch.expect(&pair[0], &pair[1], || {
                    let output = host.input("ipvsctl apply --prune --allow-empty -", &rules(&pair[1]));
                    assert_eq!(output.status, 0, "{output}");
                });
                assert_eq!(watch.missed(), Vec::<String>::new());
            }
            let (now, want) = (&tables[7], &tables[0]);
            for op in diff(now, want, &Scope::Everything) {
                assert_eq!(writer.apply(std::slice::from_ref(&op)), [Ok(())], "{op}");
                assert_eq!(missing(&mut writer, now, want), Vec::<String>::new(), "after {op}");
            }
            assert_eq!(writer.read().map(|t| diff(&t, want, &Scope::Everything)), Ok(Vec::<Op>::new()));
        });
    });
}

/// mh maps each client to the same real server on all directors. During a load a client must reach that server, or be
/// refused while the service is incomplete.
#[test]
fn table_load_never_misroutes_hashed_clients() {
    let mut site = Site::new(4);
    site.servers.iter_mut().for_each(|server| server.serve_name("80 81"));
    let director = &site.ours.director;
    let service = |port: u16| {
        let servers = (1..=4).map(|n| format!("-a -t {VIP}:{port} -r 10.0.0.{n}:{port} -g -w {n}\n"));
        format!("-A -t {VIP}:{port} -s {}\n", if port == 81 { "sh" } else { "mh" })
            + &servers.collect::<String>()
    };
    // ipvsadm adds real servers one by one to services whose scheduler is already set.
    assert_eq!(director.input("ipvsadm -R", &(1..=200).map(service).collect::<String>()).status, 0);
    let server_for = |port: u16, client: u8| {
        let service = format!("{VIP}:{port}").parse().expect("an address");
        let from = Some([198, 18, 0, client].into());
        site.ours.clients.on_net(|| request(service, from, SECONDS, ClientProtocol::default()).ok())
    };
    let clients = || [80, 81].into_iter().flat_map(|port| (1..=20).map(move |client| (port, client)));
    let expected_servers: Vec<_> =
        clients().map(|(port, client)| server_for(port, client).expect("a response")).collect();
    let checksum = director.ok("ipvsctl hash-check");
    let (mut refused, mut served) = (0, 0);
    let mut poll_table = || {
        for ((port, client), expected) in clients().zip(&expected_servers) {
            match server_for(port, client) {
                None => refused += 1,
                Some(server) if server == *expected => served += 1,
                Some(other) => {
                    panic!("port {port}: client {client} was routed to {other} instead of {expected}")
                }
            }
        }
        None
    };
    director.on_net(|| {
        let mut client = Client::open().expect("IPVS");
        let want = client.read().expect("the table");
        assert_eq!(client.apply(&[Op::Flush]), [Ok(())]);
        let ops = diff(&Table::default(), &want, &Scope::Everything);
        assert_eq!(client.load(&ops, &mut poll_table), Loaded::default());
        poll_table();
    });
    assert!(refused >= 40 && served >= 40, "{refused} refused, {served} served");
    assert_eq!(director.ok("ipvsctl hash-check"), checksum);
    for load in ["ipvsctl -R", "ipvsctl apply -"] {
        let rules = director.ok("ipvsctl -Sn");
        director.ok("ipvsctl -C");
        assert_eq!(director.input(load, &rules).status, 0);
        assert_eq!(director.ok("ipvsctl hash-check"), checksum, "{load}");
    }
}

fn rules(table: &Table) -> String {
    diff(&Table::default(), table, &Scope::Everything).iter().map(|op| format!("{op}\n")).collect()
}

fn assert_common_servers_stay(now: &Table, want: &Table, ops: &[Op]) {
    let mut at = now.clone();
    for op in ops {
        assert!(step(&mut at, op), "{op} cannot be applied to the table");
        for (key, entry) in &want.services {
            let Some(old) = now.services.get(key) else { continue };
            for server in entry.servers.keys().filter(|s| old.servers.contains_key(s)) {
                assert!(at.services[key].servers.contains_key(server), "{op}: {server} is missing");
            }
        }
    }
    assert_eq!(Fake::new(at).read().map(|t| diff(&t, want, &Scope::Everything)), Ok(Vec::new()));
}
