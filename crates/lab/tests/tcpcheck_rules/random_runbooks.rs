//! Plays random runbooks on a director with failures, drains and killed daemons, and on a twin that has only ipvsadm.

use std::collections::BTreeSet;
use std::net::{IpAddr, TcpStream};

use lab::rng::Rng;
use lab::{Daemon, Deadline, Host, SECONDS, Signal, pause};
use lvs_core::addr::Endpoint;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Protocol, Server, ServiceEntry, ServiceKey, Table};
use lvs_core::rule;
use lvs_protocol::running_table::{is_closed_by_checks, parse_rules, rule_text};
use lvs_protocol::tcpcheck::rule_line;

use crate::site::{SERVERS, Site, kernel_table, last_byte};

const STEPS: usize = 30;
/// ipvsctl under the name of the original.
const AS_IPVSADM: &str = "/run/ipvsadm";
/// Each service with the address of its real server N, and the forwarding method.
const SERVICES: [(&str, &str, &str); 5] = [
    ("-t 10.0.0.100:80", "10.0.0.N:80", "-g"),
    ("-t 10.0.0.100:443", "10.0.0.N:8080", "-m"),
    ("-t [fd00::100]:80", "[fd00::N]:80", "-g"),
    ("-u 10.0.0.100:53", "10.0.0.N:53", "-g"),
    ("-f 7", "10.0.0.N:80", "-g"),
];
const SCHEDULERS: [&str; 5] = ["-s rr", "-s wlc -p 60", "-s sh", "-s sh -p 300", "-s sh -b sh-port"];

#[test]
fn seeds_1_to_4() {
    (1..=4).for_each(play);
}

#[test]
#[ignore = "long: 96 more runbooks"]
fn seeds_5_to_100() {
    (5..=100).for_each(play);
}

fn play(seed: u64) {
    let mut runbook = Runbook::new(seed);
    for _ in 0..STEPS {
        runbook.step();
        runbook.verify();
    }
    runbook.revive();
    runbook.verify();
}

struct Runbook {
    rng: Rng,
    site: Site,
    twin: Host,
    daemon: Daemon,
    /// The signal that keeps the daemon from working.
    halted_by: Option<Signal>,
    drained: BTreeSet<IpAddr>,
    ever_failed: BTreeSet<u8>,
    /// The twin's and the director's kernel tables after the previous step.
    before: (Table, Table),
    history: Vec<String>,
}

impl Runbook {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let rules = random_table(&mut rng);
        let site = Site::new(&rules);
        site.director.ok(&format!("ln -s {} {AS_IPVSADM}", lab::bin("ipvsctl").display()));
        // One host has all servers. If the director knew only one address of each family, a drain would include both.
        for address in SERVERS.map(|n| format!("10.0.0.{n}:80")) {
            site.director.on_net(|| TcpStream::connect(&address)).expect("a listening server");
        }
        let twin = site.director.lab().host("twin", &["10.0.0.102/24", "fd00::102/64"]);
        twin.input("ipvsadm -R", &rules);
        let daemon = site.watch("");
        Self {
            before: (kernel_table(&twin), kernel_table(&site.director)),
            rng,
            site,
            twin,
            daemon,
            halted_by: None,
            drained: BTreeSet::new(),
            ever_failed: BTreeSet::new(),
            history: vec![format!("seed {seed}\n{rules}")],
        }
    }

    fn step(&mut self) {
        match self.rng.below(20) {
            0..=7 => {
                let (program, edit) = (self.rng.pick(&["ipvsctl", AS_IPVSADM]), random_edit(&mut self.rng));
                self.on_both(program, &edit, "");
            }
            8 => {
                let edits: String = (0..6).map(|_| random_edit(&mut self.rng) + "\n").collect();
                self.on_both(AS_IPVSADM, "-R", &edits);
            }
            9 => {
                let rules = self.site.saved();
                self.on_both("ipvsctl", "-C", "");
                pause(self.rng.pick(&[0, 2]) * SECONDS);
                self.on_both("ipvsctl", "-R", &rules);
            }
            10 => self.apply(),
            11 => {
                self.history.push("save".into());
                self.site.save();
            }
            _ if self.halted_by.is_some() => self.revive(),
            12..=14 => self.fail_or_repair(),
            15..=16 => self.drain_or_resume(),
            17 => self.on_director("tcpcheck reload", ""),
            _ => {
                let signal = self.rng.pick(&[Signal::SIGKILL, Signal::SIGTERM, Signal::SIGSTOP]);
                self.history.push(signal.to_string());
                self.daemon.signal(signal);
                self.halted_by = Some(signal);
            }
        }
    }

    fn on_both(&mut self, program: &str, arguments: &str, input: &str) {
        self.history.push(format!("{program} {arguments}\n{input}").trim_end().into());
        let found = self.site.director.input(&format!("{program} {arguments}"), input);

        let mut for_twin = String::new();
        let lines = if arguments == "-R" { input } else { arguments };
        for (number, line) in (1..).zip(lines.lines()) {
            for_twin += &format!("{line}\n");
            let is_refused = if arguments == "-R" {
                found.stderr.contains(&format!("line {number}:"))
            } else {
                found.status != 0
            };
            // The addition of a server that the director does not list sets its options, which the twin has already.
            if !is_refused && self.may_add_unlisted_server(line) {
                for_twin += &format!("{}\n", line.replacen("-a", "-e", 1));
            }
        }

        let expected = self.twin.input("ipvsadm -R", &for_twin);
        assert_eq!(found.status, expected.status, "{}\n{found}\n{expected}", self.history.join("\n"));
    }

    fn may_add_unlisted_server(&self, line: &str) -> bool {
        let Some(Op::AddServer(_, server, _)) = rule_line(line) else { return false };
        self.ever_failed.contains(&last_byte(server.addr)) || self.drained.contains(&server.addr)
    }

    fn on_director(&mut self, command: &str, input: &str) {
        self.history.push(format!("{command}\n{input}").trim_end().into());
        let output = self.site.director.input(command, input);
        assert_eq!(output.status, 0, "{}\n{output}", self.history.join("\n"));
    }

    fn apply(&mut self) {
        let rules = random_table(&mut self.rng);
        self.twin.input("ipvsadm -R", &format!("-C\n{rules}"));
        self.on_director("ipvsctl apply --prune -", &rules);
    }

    fn revive(&mut self) {
        self.history.push("the daemon works again".into());
        match self.halted_by.take() {
            Some(Signal::SIGSTOP) => self.daemon.signal(Signal::SIGCONT),
            Some(_) => self.daemon = self.site.watch(""),
            None => {}
        }
    }

    fn fail_or_repair(&mut self) {
        let server = self.rng.pick(&SERVERS);
        if self.site.is_down(server) {
            self.history.push(format!("repair {server}"));
            self.site.repair(server);
        } else {
            self.history.push(format!("fail {server}"));
            self.site.fail(server);
            self.ever_failed.insert(server);
        }
    }

    fn drain_or_resume(&mut self) {
        let servers: Vec<_> =
            self.before.0.services.values().flat_map(|entry| entry.servers.keys()).collect();
        if servers.is_empty() {
            return;
        }
        let address = self.rng.pick(&servers).addr;
        if self.drained.remove(&address) {
            self.on_director(&format!("tcpcheck resume {address}"), "");
        } else {
            self.drained.insert(address);
            self.on_director(&format!("tcpcheck drain --force {address}"), "");
        }
    }

    /// Waits until the director's kernel follows the twin's, and asserts at every look that no withheld server has clients.
    fn verify(&mut self) {
        let wanted = kernel_table(&self.twin);
        let mut deadline = Deadline::new(5 * SECONDS);
        let kernel = loop {
            let kernel = kernel_table(&self.site.director);
            let context = format!("{}\nthe kernel has:\n{}", self.history.join("\n"), rule_text(&kernel));
            for (key, entry) in &kernel.services {
                for (endpoint, server) in &entry.servers {
                    let is_allowed = server.weight == 0 || !self.is_withheld(key, endpoint);
                    assert!(is_allowed, "{context}{key}: {endpoint} gets clients");
                }
            }
            let follows = |(key, entry)| self.follows(key, entry, &kernel.services[key]);
            if kernel.services.keys().eq(wanted.services.keys()) && wanted.services.iter().all(follows) {
                break kernel;
            }
            assert!(!deadline.is_over(), "{context}the twin has:\n{}", rule_text(&wanted));
            pause(SECONDS / 5);
        };
        let saved = rule_text(&parse_rules(&self.site.saved()));
        assert_eq!(saved, rule_text(&wanted), "{}", self.history.join("\n"));
        self.before = (wanted, kernel);
    }

    fn fails(&self, key: &ServiceKey, endpoint: &Endpoint) -> bool {
        rule::protocol(key) == Some(Protocol::Tcp) && self.site.is_down(last_byte(endpoint.addr))
    }

    /// Returns true if a server is drained, or its checks had removed it or taken its weight before this step.
    fn is_withheld(&self, key: &ServiceKey, endpoint: &Endpoint) -> bool {
        let has = |table: &Table| table.services.get(key).is_some_and(|e| e.servers.contains_key(endpoint));
        let was_removed = has(&self.before.0) && !has(&self.before.1);
        let was_closed = self.before_step(key, endpoint).is_some_and(|(_, found)| is_closed_by_checks(found));
        self.drained.contains(&endpoint.addr) || ((was_removed || was_closed) && self.fails(key, endpoint))
    }

    /// Returns a server as the twin and the director's kernel had it before this step.
    fn before_step(&self, key: &ServiceKey, endpoint: &Endpoint) -> Option<(&Server, &Server)> {
        let (twin, kernel) = (self.before.0.services.get(key)?, self.before.1.services.get(key)?);
        twin.servers.get(endpoint).zip(kernel.servers.get(endpoint))
    }

    /// Returns true if the kernel's service is the twin's, except for the failed and drained servers.
    fn follows(&self, key: &ServiceKey, wanted: &ServiceEntry, found: &ServiceEntry) -> bool {
        let is_halted = self.halted_by.is_some();
        let is_drained = |endpoint: &Endpoint| self.drained.contains(&endpoint.addr);
        // During a drain, `sh` gets its fallback flag, and weights that keep the other servers' clients in place.
        let is_adjusted =
            wanted.service.scheduler == "sh" && (is_halted || wanted.servers.keys().any(is_drained));
        // Any other server with weight 0 needs that flag too.
        let has_weight_0 = found.servers.values().any(|server| server.weight == 0);
        let mut options = [wanted.service.clone(), found.service.clone()];
        if is_adjusted || has_weight_0 {
            options[0].enable_fallback();
            options[1].enable_fallback();
        }
        let works = |(e, s): (&Endpoint, &Server)| s.weight > 0 && !is_drained(e) && !self.fails(key, e);
        let has_working_server = wanted.servers.iter().any(works);
        for (endpoint, server) in &wanted.servers {
            let is_unknown = is_halted && self.ever_failed.contains(&last_byte(endpoint.addr));
            let is_right = match found.servers.get(endpoint) {
                _ if is_unknown => true,
                None => self.fails(key, endpoint) || (is_halted && is_drained(endpoint)),
                Some(found) if is_drained(endpoint) => found.weight == 0,
                // Only the last server keeps its weight.
                Some(found) if self.fails(key, endpoint) => {
                    found.weight == 0 || (server.weight > 0 && !has_working_server)
                }
                Some(found) if is_adjusted => (found.weight == 0) == (server.weight == 0),
                // Only the daemon takes those weights back after `sh` is replaced.
                Some(found) if is_halted && self.before_step(key, endpoint) == Some((server, found)) => true,
                Some(found) => found == server,
            };
            if !is_right {
                return false;
            }
        }
        options[0] == options[1] && found.servers.keys().all(|endpoint| wanted.servers.contains_key(endpoint))
    }
}

fn random_table(rng: &mut Rng) -> String {
    let mut rules = String::new();
    for (index, (service, server, method)) in SERVICES.into_iter().enumerate() {
        if index > 0 && rng.one_in(4) {
            continue;
        }
        rules += &format!("-A {service} {}\n", rng.pick(&SCHEDULERS));
        for n in SERVERS {
            if rng.percent(65) {
                let server = server.replace('N', &n.to_string());
                rules += &format!("-a {service} -r {server} {method} -w {}\n", rng.range(1, 3));
            }
        }
    }
    rules
}

/// Returns a command that is valid, but need not fit the table. A few have values that only the kernel rejects.
fn random_edit(rng: &mut Rng) -> String {
    let (service, server, method) = rng.pick(&SERVICES);
    let server = server.replace('N', &rng.pick(&SERVERS).to_string());
    let limits = rng.pick(&["", "", "", "", "-x 100 -y 10", "-x 1 -y 2"]);
    match rng
        .pick(&["-A", "-A", "-E", "-E", "-D", "-a", "-a", "-a", "-a", "-e", "-e", "-e", "-e", "-d", "-d"])
    {
        command @ ("-A" | "-E") => format!("{command} {service} {}", rng.pick(&SCHEDULERS)),
        "-D" => format!("-D {service}"),
        "-d" => format!("-d {service} -r {server}"),
        command => format!("{command} {service} -r {server} {method} -w {} {limits}", rng.below(4)),
    }
}
