//! The setups: their machines, files and options.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::LazyLock;
use std::time::Duration;

use lab::SECONDS;
use lab::fixtures::example_cluster::{CONFIG, VIP};
use lab::fixtures::manual::{between, block};
use lab::fixtures::programs;
use lab::fixtures::readme_setup::{
    FAIL_OPEN_OPTIONS, FAST_SERVICE, RULES_FILE, STICKY_OPTION, fast_options, fast_tuning, readme_options,
    with_check_options,
};

const DEFAULT_TIMEOUT_SECONDS: usize = 3;
/// The default interval of a check that only connects.
const TCP_INTERVAL_SECONDS: usize = 6;
const CHECK_ATTEMPTS: usize = 3;

/// The files of the manual's complete site, with HTTP in place of HTTPS.
static COMPLETE_SITE: LazyLock<[String; 2]> = LazyLock::new(|| {
    [1, 2].map(|number| {
        block(&format!("checks#run-several-services:{number}"))
            .replace(":443", ":80")
            .replace("https:", "http:")
    })
});

/// A machine's name, and the last part of its addresses.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Node {
    pub(crate) name: &'static str,
    pub(crate) number: u8,
}

/// The initial master. It has the higher priority, if the priorities differ.
pub(crate) const A: Node = Node { name: "a", number: 100 };
pub(crate) const B: Node = Node { name: "b", number: 101 };
pub(crate) const DIRECTORS: [Node; 2] = [A, B];
/// Every machine's default gateway, which has the addresses of the clients.
pub(crate) const GATEWAY: Node = Node { name: "gateway", number: 1 };
pub(crate) const S1: Node = Node { name: "s1", number: 109 };
pub(crate) const S2: Node = Node { name: "s2", number: 110 };
pub(crate) const S3: Node = Node { name: "s3", number: 102 };
pub(crate) const S4: Node = Node { name: "s4", number: 103 };
/// A server that no setup has at its start.
pub(crate) const SPARE: Node = Node { name: "spare", number: 104 };

impl Node {
    pub(crate) fn is_director(self) -> bool {
        DIRECTORS.contains(&self)
    }

    pub(crate) fn ipv4(self) -> IpAddr {
        IpAddr::from([192, 168, 15, self.number])
    }

    fn ipv6(self) -> IpAddr {
        Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, self.number.into()).into()
    }
}

/// What the directors run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// tcpcheck.service with a rules file, and vrrpd.service.
    Rules,
    /// keepalived.service.
    DropIn,
    /// Only vrrpd.service, without IPVS.
    FloatingIp,
}

/// A port of the VIP, and the machines that serve it.
pub(crate) struct Service {
    pub(crate) port: u16,
    pub(crate) servers: Vec<Node>,
    /// What follows `-s` in the service's rule.
    scheduling: &'static str,
}

impl Service {
    fn new(port: u16, servers: &[Node]) -> Self {
        Self { port, servers: servers.to_vec(), scheduling: "rr" }
    }

    /// Reads the services of a rules file in which each is followed by its servers.
    fn all_in(rules: &'static str) -> Vec<Self> {
        let mut services: Vec<Self> = Vec::new();
        for line in rules.lines().filter(|line| !line.is_empty()) {
            if let Some((_, scheduling)) = line.split_once(" -s ") {
                let port = between(line, ":", " ").parse().expect("a port");
                services.push(Self { port, servers: Vec::new(), scheduling });
            } else {
                let address = between(line, " -r ", " -g");
                let server = [S1, S2, S3, S4].into_iter().find(|node| node.ipv4().to_string() == address);
                services.last_mut().expect("a service").servers.push(server.expect("a server of the lab"));
            }
        }
        services
    }
}

/// The configuration of a pair and its servers. Its texts are those of director a; see [`adapt`].
pub(crate) struct Setup {
    pub(crate) name: &'static str,
    pub(crate) kind: Kind,
    pub(crate) vip: IpAddr,
    pub(crate) services: Vec<Service>,
    /// Whether the admin types the rules as commands and saves them, instead of writing the file.
    pub(crate) is_built_from_shell: bool,
    pub(crate) tcpcheck_options: String,
    pub(crate) vrrpd_options: String,
    pub(crate) keepalived_conf: Option<String>,
    /// A command that each director runs once it has its table.
    pub(crate) tuning: Option<&'static str>,
    /// The port of the health page, or `None` if the checks only connect.
    pub(crate) health_port: Option<u16>,
    pub(crate) check_interval: Duration,
    /// Whether the servers that are not directors listen only on the VIP.
    pub(crate) listens_only_on_vip: bool,
    /// Whether those servers admit the VIP only from clients.
    pub(crate) has_firewall: bool,
}

impl Setup {
    /// The README's cluster. It uses HTTP, because TLS is slow in a debug build.
    pub(crate) fn twins() -> Self {
        Self {
            name: "twins",
            kind: Kind::Rules,
            vip: VIP.parse().expect("an address"),
            services: vec![Service::new(80, &[S1, S2])],
            is_built_from_shell: false,
            tcpcheck_options: readme_options("TCPCHECK_OPTIONS").replace("https:", "http:"),
            vrrpd_options: readme_options("VRRPD_OPTIONS"),
            keepalived_conf: None,
            tuning: None,
            health_port: Some(80),
            check_interval: SECONDS,
            listens_only_on_vip: false,
            has_firewall: false,
        }
    }

    pub(crate) fn fail_open() -> Self {
        let twins = Self::twins();
        Self {
            name: "fail_open",
            tcpcheck_options: with_check_options(&twins.tcpcheck_options, FAIL_OPEN_OPTIONS),
            ..twins
        }
    }

    /// The services of the classic runbook, which has sticky sessions and no health page, on the README's directors.
    pub(crate) fn classic() -> Self {
        let twins = Self::twins();
        let check = format!("--check http://{VIP}/healthz");
        Self {
            name: "classic",
            services: vec![
                Service { port: 443, servers: vec![S1, S2], scheduling: "sh -p 3600" },
                Service { port: 7885, servers: vec![S3, S4], scheduling: "rr -p 3600" },
            ],
            is_built_from_shell: true,
            tcpcheck_options: twins.tcpcheck_options.replace(&check, STICKY_OPTION),
            health_port: None,
            ..twins
        }
    }

    pub(crate) fn ipv6() -> Self {
        let (twins, vip) = (Self::twins(), "2001:db8::111");
        Self {
            name: "ipv6",
            vip: vip.parse().expect("an address"),
            tcpcheck_options: twins.tcpcheck_options.replace(VIP, &format!("[{vip}]")),
            vrrpd_options: twins.vrrpd_options.replace(VIP, vip),
            ..twins
        }
    }

    pub(crate) fn fast_failover() -> Self {
        let twins = Self::twins();
        Self {
            name: "fast_failover",
            services: vec![Service {
                scheduling: between(&FAST_SERVICE, " -s ", "\n"),
                ..Service::new(80, &[S1, S2])
            }],
            vrrpd_options: format!("{} {}", twins.vrrpd_options, fast_options("VRRPD_OPTIONS")),
            tuning: Some(fast_tuning()),
            ..twins
        }
    }

    pub(crate) fn database() -> Self {
        Self {
            name: "database",
            services: vec![Service::new(3306, &[S1, S2])],
            tcpcheck_options: format!(
                "--rules {RULES_FILE} --check {VIP}:3306=http://:9200/ --reset-after 0"
            ),
            health_port: Some(9200),
            ..Self::twins()
        }
    }

    /// The complete site of checks.md, whose services have settings of their own.
    pub(crate) fn several_services() -> Self {
        let [rules, options] = &*COMPLETE_SITE;
        Self {
            name: "several_services",
            services: Service::all_in(rules),
            tcpcheck_options: between(options, "TCPCHECK_OPTIONS=\"", "\"").to_owned(),
            vrrpd_options: between(options, "VRRPD_OPTIONS=\"", "\"").to_owned(),
            health_port: Some(9200),
            ..Self::twins()
        }
    }

    pub(crate) fn priorities() -> Self {
        Self {
            name: "priorities",
            tcpcheck_options: rules_with(""),
            vrrpd_options: format!("--interface ens192 --vrid 51 --priority 100 --vip {VIP}"),
            health_port: None,
            ..Self::twins()
        }
    }

    pub(crate) fn instance_file() -> Self {
        let instance = format!(
            "vrrp_instance VI_1 {{
                interface ens192
                virtual_router_id 51
                priority 100
                unicast_peer {{
                    {peer}
                }}
                virtual_ipaddress {{
                    {VIP}
                }}
            }}\n",
            peer = B.ipv4()
        );
        Self {
            name: "instance_file",
            tcpcheck_options: rules_with(&format!("--check http://{VIP}/healthz --via rip")),
            vrrpd_options: "--follow-checks".to_owned(),
            keepalived_conf: Some(instance),
            ..Self::twins()
        }
    }

    pub(crate) fn serving_directors() -> Self {
        Self {
            name: "serving_directors",
            services: vec![Service::new(80, &[S1, S2, A, B])],
            tcpcheck_options: rules_with("--via vip"),
            health_port: None,
            listens_only_on_vip: true,
            ..Self::twins()
        }
    }

    pub(crate) fn firewalled_twins() -> Self {
        Self { name: "firewalled_twins", has_firewall: true, ..Self::twins() }
    }

    pub(crate) fn firewalled_serving() -> Self {
        Self {
            name: "firewalled_serving",
            has_firewall: true,
            listens_only_on_vip: false,
            ..Self::serving_directors()
        }
    }

    pub(crate) fn drop_in() -> Self {
        Self {
            name: "drop_in",
            kind: Kind::DropIn,
            services: vec![Service::new(443, &[S1, S2]), Service::new(7885, &[S3, S4])],
            tcpcheck_options: String::new(),
            vrrpd_options: String::new(),
            keepalived_conf: Some(CONFIG.to_owned()),
            health_port: None,
            check_interval: 6 * SECONDS,
            ..Self::twins()
        }
    }

    pub(crate) fn floating_ip() -> Self {
        let conf = block("vip#configure-both-machines:1");
        Self {
            name: "floating_ip",
            kind: Kind::FloatingIp,
            vip: IpAddr::from([192, 168, 15, 50]),
            services: vec![Service::new(443, &[A, B])],
            tcpcheck_options: String::new(),
            vrrpd_options: "--follow-checks".to_owned(),
            keepalived_conf: Some(conf.replace("tcpcheck", &programs::resolve("tcpcheck"))),
            health_port: None,
            check_interval: 2 * SECONDS,
            ..Self::twins()
        }
    }

    /// Returns true if the clients include a proxy. They do with a rules file, which resets the connections of a failed server.
    pub(crate) fn has_proxy(&self) -> bool {
        self.kind == Kind::Rules
    }

    /// Returns how many check intervals longer a silent server stays in service than with an interval and a timeout of 1 s.
    pub(crate) fn extra_timeout_intervals(&self) -> usize {
        if self.kind != Kind::Rules {
            return 0;
        }

        let timeout = self.longest_seconds("--timeout ").unwrap_or(DEFAULT_TIMEOUT_SECONDS);
        let default_interval = if self.health_port.is_some() { 1 } else { TCP_INTERVAL_SECONDS };
        let interval = self.longest_seconds("--interval ").unwrap_or(default_interval);
        CHECK_ATTEMPTS * (timeout - 1) + interval - 1
    }

    /// Returns the longest value of one of tcpcheck's options, for any service.
    fn longest_seconds(&self, option: &str) -> Option<usize> {
        let mut longest = None;
        for rest in self.tcpcheck_options.split(option).skip(1) {
            let value = between(rest, "", "s");
            let seconds = value.split_once('=').map_or(value, |(_, seconds)| seconds);
            longest = longest.max(Some(seconds.parse().expect("whole seconds")));
        }
        longest
    }

    /// Returns the machines that run the application. Events that affect one server take the first.
    pub(crate) fn servers(&self) -> Vec<Node> {
        let mut servers = Vec::new();
        for &server in self.services.iter().flat_map(|service| &service.servers) {
            if !servers.contains(&server) {
                servers.push(server);
            }
        }
        servers
    }

    /// Returns a machine's address in the family of the VIP.
    pub(crate) fn address(&self, node: Node) -> IpAddr {
        if self.vip.is_ipv6() { node.ipv6() } else { node.ipv4() }
    }

    /// Returns the text of the rules file.
    pub(crate) fn rules(&self) -> String {
        let mut rules = String::new();
        for Service { port, servers, scheduling } in &self.services {
            let service = SocketAddr::new(self.vip, *port);
            rules += &format!("-A -t {service} -s {scheduling}\n");
            for &server in servers {
                let server = SocketAddr::new(self.address(server), *port);
                rules += &format!("-a -t {service} -r {server} -g -w 1\n");
            }
        }
        rules
    }
}

/// Adapts the options or the keepalived.conf of director a: b has a lower priority, and a as its peer.
pub(crate) fn adapt(text: &str, director: Node) -> String {
    if director == A {
        return text.to_owned();
    }
    text.replace("priority 100", "priority 90").replace(&B.ipv4().to_string(), &A.ipv4().to_string())
}

fn rules_with(checks: &str) -> String {
    format!("--rules {RULES_FILE} --interval 1s --timeout 1s {checks}")
}
