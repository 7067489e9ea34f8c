//! On the classic runbook's site, no sticky client changes its server unless that server leaves.

use std::iter::zip;

use lab::fixtures::programs;
use lab::{SECONDS, pause, wait};

use crate::clients::Flow;
use crate::setup::{A, B, DIRECTORS, Node, S1, S2, S3, S4, Setup};
use crate::site::Site;

/// The number of clients that try each service at a time.
const NEW_CLIENTS: usize = 4;
/// The number of visits, one second apart, in which a backup corrects the templates of clients that have moved.
const REPAIR_VISITS: usize = 8;

struct Session {
    flow: Flow,
    /// Whether each connection has the same port, or one that the client has not used before.
    reuses_port: bool,
    server: Node,
}

/// A site, and the clients that keep returning to it.
struct Sessions<'a> {
    site: Site<'a>,
    all: Vec<Session>,
}

impl Sessions<'_> {
    /// Gives each server two more clients, of which one reuses its port.
    fn add_clients(&mut self) {
        for reuses_port in [false, true] {
            let mut remaining = self.site.setup.servers();
            wait(30 * SECONDS, "a new client on every server", || {
                let flows = self.site.clients.new_flows(NEW_CLIENTS);
                for (server, flow) in zip(self.servers_of(&flows, "a new client"), flows) {
                    if remaining.contains(&server) {
                        remaining.retain(|other| *other != server);
                        self.all.push(Session { flow, reuses_port, server });
                    }
                }
                remaining.is_empty()
            });
        }
    }

    /// Connects once for each flow, and panics unless all are served.
    fn servers_of(&self, flows: &[Flow], step: &str) -> Vec<Node> {
        let responses = self.site.clients.visit(flows);
        assert!(!responses.contains(&None), "{step}: {flows:?} got {responses:?}");

        let servers = self.site.setup.servers();
        let by_name = |name| *servers.iter().find(|server| server.name == name).expect("a server's name");
        responses.into_iter().flatten().map(by_name).collect()
    }

    /// Lets every client return once. Only those of the `leaving` servers may move.
    fn visit(&mut self, leaving: &[Node], step: &str) {
        let mut flows = Vec::new();
        for Session { flow, reuses_port, .. } in &mut self.all {
            if !*reuses_port {
                flow.source.set_port(flow.source.port() + 1);
            }
            flows.push(*flow);
        }

        for (server, session) in zip(self.servers_of(&flows, step), &mut self.all) {
            if leaving.contains(&session.server) {
                session.server = server;
            }
            assert_eq!(server.name, session.server.name, "{step}: {:?} has moved", session.flow);
        }
        pause(SECONDS / 2);
    }

    /// Runs a command that must succeed, while the clients keep returning.
    fn run(&mut self, director: Node, line: &str, leaving: &[Node]) {
        let step = format!("{}# {line}", director.name);
        let command = self.site.machine(director).host.spawn(&programs::resolve(line));
        wait(200 * SECONDS, &step, || {
            self.visit(leaving, &step);
            !command.running()
        });
        assert_eq!(command.wait_for_exit(SECONDS), 0, "{step}\n{}", command.log());
    }

    fn outage(&mut self, servers: [Node; 2]) {
        for server in servers {
            self.site.machine(server).application = None;
        }
        self.site.settle();
        self.visit(&servers, "the outage");

        for server in servers {
            self.site.machine(server).start_application();
        }
    }

    fn roll(&mut self, servers: [Node; 2]) {
        // Every client returns during the update.
        self.site.machine(A).host.script("/run/update", "sleep 3");
        let [first, second] = servers.map(Node::ipv4);
        self.run(A, &format!("tcpcheck roll --settle 1s {first} {second} -- /run/update"), &servers);
        for session in &self.all {
            assert!(!servers.contains(&session.server), "the roll has not moved {:?}", session.flow);
        }
    }

    fn evacuate_and_stop(&mut self, server: Node) {
        for director in DIRECTORS {
            self.run(director, &format!("tcpcheck drain {} --evacuate --wait 3m", server.ipv4()), &[server]);
        }
        self.site.machine(server).application = None;
        self.visit(&[server], "the stop of the evacuated server");
    }

    fn start_and_resume(&mut self, server: Node) {
        self.site.machine(server).start_application();
        for director in DIRECTORS {
            self.run(director, &format!("tcpcheck resume {} --wait 2m", server.ipv4()), &[]);
        }
    }

    fn wait_for_repair(&mut self) {
        for _ in 0..REPAIR_VISITS {
            self.visit(&[], "while the backup catches up");
        }
    }

    fn release(&mut self, master: Node, successor: Node) {
        self.run(master, "vrrpd release --require-successor", &[]);
        self.site.wait_for_master(successor);
        self.run(master, "vrrpd resume", &[]);
        self.wait_for_repair();
    }
}

#[test]
fn clients_keep_their_server_unless_it_leaves() {
    if programs::other_commit().is_some() {
        return lab::skip("this test has no rows to compare with another commit");
    }
    let setup = Setup::classic();
    let site = Site::build(&setup).expect("valid options");
    let mut sessions = Sessions { site, all: Vec::new() };

    sessions.add_clients();
    sessions.outage([S1, S3]);
    sessions.wait_for_repair();
    sessions.release(A, B);
    sessions.release(B, A);

    sessions.add_clients();
    sessions.roll([S2, S4]);
    sessions.wait_for_repair();
    sessions.release(A, B);
    sessions.release(B, A);

    sessions.add_clients();
    sessions.evacuate_and_stop(S1);
    sessions.evacuate_and_stop(S3);
    sessions.wait_for_repair();
    sessions.release(A, B);
    sessions.start_and_resume(S1);
    sessions.start_and_resume(S3);
    sessions.release(B, A);
}
