//! Reads a `virtual_server` block.

use std::net::Ipv4Addr;

use super::lb_kind::forward_fallback;
use super::real_server;
use crate::addr::{Endpoint, Family};
use crate::conf::At;
use crate::conf::model::{Check, DEFAULT_WEIGHT, Sorry, Target, VirtualServer};
use crate::conf::parse::context::Context;
use crate::conf::parse::fallback::Fallback;
use crate::conf::parse::values::{DEFAULT_RETRY_RANGE, MAX_WEIGHT, on};
use crate::conf::schema::health_check_keywords::CHECK_ROWS;
use crate::conf::schema::virtual_server_keywords::VIRTUAL_SERVER_ROWS;
use crate::conf::schema::{Block, block_names};
use crate::conf::syntax::Stmt;
use crate::conf::validate::duplicate_servers::drop_duplicate_real_servers;
use crate::conf::validate::quorum::cap_quorum;
use crate::conf::validate::{persistence, protocol_and_scheduler};
use crate::ipvs::scheduler::Scheduler;
use crate::ipvs::table::{Forward, Protocol, ServiceFlags};

/// The settings that real servers inherit from their virtual server.
pub(crate) struct Defaults {
    pub(super) weight: At<u32>,
    pub(super) inhibit: At<bool>,
    pub(super) forward: At<Forward>,
    pub(super) virtualhost: Option<At<String>>,
    pub(super) port: u16,
    /// True if the virtual server refers to a `virtual_server_group`, whose services each have their own port.
    pub(super) any_port: bool,
    /// The default settings of health checks.
    pub(super) check: Check,
}

/// A partly read virtual server.
struct Draft<'t> {
    out: VirtualServer,
    sorry: Option<Stmt<'t>>,
    sorry_inhibit: At<bool>,
    sorry_forward: Option<At<Forward>>,
    granularity: Option<Stmt<'t>>,
    family: Option<At<Family>>,
    weight: At<u32>,
    inhibit: At<bool>,
    check: Check,
    servers: Vec<Stmt<'t>>,
}

/// The synopsis of the arguments of `virtual_server`.
const TARGET: &str = "IP PORT, fwmark MARK or group NAME";

const SKIPPED: &str = "the virtual server is left out";

/// Reads `virtual_server IP [PORT] | fwmark N | group NAME { }`.
pub(in crate::conf::parse) fn read(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<VirtualServer> {
    let keywords = block_names::keywords(block_names::SERVER);
    let target = cx.target(stmt)?;
    if !stmt.has_block() {
        let message = "virtual_server needs a block { ... }; the virtual server is left out".to_owned();
        let help = "write its keywords in braces after it";
        cx.block_error("missing-block", stmt, stmt.place(0), message, help);
        return None;
    }
    let mut draft = Draft::new(cx, target);
    for s in cx.statements(stmt, keywords) {
        line(cx, s.key, s.stmt, &mut draft, keywords);
    }
    Some(finish(cx, draft, stmt))
}

impl Draft<'_> {
    fn new(cx: &Context<'_>, target: At<Target>) -> Self {
        let mut check = Check::new(Endpoint::new(Ipv4Addr::UNSPECIFIED, 0));
        check.log_all_failures = At::assumed(*cx.global.log_all_failures);
        Self {
            out: VirtualServer::new(target),
            sorry: None,
            sorry_inhibit: At::default(),
            sorry_forward: None,
            granularity: None,
            family: None,
            weight: At::assumed(DEFAULT_WEIGHT),
            inhibit: At::default(),
            check,
            servers: Vec::new(),
        }
    }
}

fn line<'t>(cx: &mut Context<'_>, key: &str, s: Stmt<'t>, d: &mut Draft<'t>, keywords: &Block) {
    let read = cx.row(VIRTUAL_SERVER_ROWS, key, s, &mut d.out)
        || balancing(cx, key, s, d)
        || flags(cx, key, s, &mut d.out)
        || health(cx, key, s, d)
        || cx.row(CHECK_ROWS, key, s, &mut d.check);
    if !read {
        cx.assert_unused(key, keywords);
    }
}

fn balancing<'t>(cx: &mut Context<'_>, key: &str, s: Stmt<'t>, d: &mut Draft<'t>) -> bool {
    match key {
        "lb_algo" => d.out.scheduler = cx.scheduler(s).unwrap_or_else(|| d.out.scheduler.clone()),
        "lb_kind" => {
            d.out.forward = cx.forward(s, forward_fallback(d.out.forward.value)).unwrap_or(d.out.forward);
        }
        "protocol" => {
            let known = [
                ("TCP", Protocol::Tcp),
                ("UDP", Protocol::Udp),
                ("SCTP", Protocol::Sctp),
                ("tcp", Protocol::Tcp),
                ("udp", Protocol::Udp),
                ("sctp", Protocol::Sctp),
            ];
            cx.set_choice(s, &known, &mut d.out.protocol);
        }
        "persistence_timeout" => d.out.persistence = cx.persistence(s),
        "persistence_granularity" => d.granularity = Some(s),
        "ip_family" => {
            let families = [("inet", Family::Inet), ("inet6", Family::Inet6)];
            d.family = cx.choice(s, 1, &families, Fallback::Named("the family of the real servers"));
        }
        // Unlike every other weight, this one is ignored by keepalived if characters follow the number.
        "weight" => {
            let (text, fallback) = (s.get(1).unwrap_or_default(), Fallback::number(d.weight));
            if let Some(weight) = cx.number_from(text, s, 1, 0..=MAX_WEIGHT.into(), fallback) {
                d.weight = At::new(weight.value as u32, weight.place);
            }
        }
        "retry" => cx.set_count(s, DEFAULT_RETRY_RANGE, &mut d.check.retry),
        "real_server" => d.servers.push(s),
        _ => return false,
    }
    true
}

fn flags(cx: &mut Context<'_>, key: &str, s: Stmt<'_>, to: &mut VirtualServer) -> bool {
    let flag = if key == "ops" { Some(ServiceFlags::ONE_PACKET) } else { Scheduler::flag(key) };
    let Some(flag) = flag else { return false };
    let is_foreign =
        key != "ops" && !key.starts_with("flag-") && !Scheduler::flags_of(&to.scheduler).contains(&key);
    if is_foreign && cx.compatibility.ignores_misplaced_scheduler_flags() {
        let message =
            format!("{key} does not follow its scheduler's lb_algo line; it has no effect, as in keepalived");
        cx.findings.warning("no-effect", s.place(0), message).help("move it below that line, or remove it");
        return true;
    }
    to.flags = At::new(to.flags.value.with(flag), s.place(0));
    true
}

fn health<'t>(cx: &mut Context<'_>, key: &str, s: Stmt<'t>, d: &mut Draft<'t>) -> bool {
    match key {
        "sorry_server" => d.sorry = Some(s),
        "sorry_server_inhibit" if cx.follows_sorry_server(s, d.sorry) => d.sorry_inhibit = on(s),
        "sorry_server_lvs_method" if cx.follows_sorry_server(s, d.sorry) => {
            d.sorry_forward = cx.forward(s, Fallback::Named("the value of lb_kind"));
        }
        "sorry_server_inhibit" | "sorry_server_lvs_method" => {}
        "inhibit_on_failure" => cx.set_switch(s, &mut d.inhibit),
        _ => return false,
    }
    true
}

fn finish(cx: &mut Context<'_>, d: Draft<'_>, stmt: Stmt<'_>) -> VirtualServer {
    let mut out = d.out;
    protocol_and_scheduler::check_protocol(cx.findings, &out, stmt.place(0));
    protocol_and_scheduler::restrict_one_packet(cx.findings, &mut out);
    persistence::require_persistence_for_all_ports(cx.findings, &mut out, &[]);

    let (port, any_port) = match &out.target.value {
        Target::Addr(e) => (e.port, false),
        _ => (0, true),
    };
    let defaults = Defaults {
        weight: At::assumed(d.weight.value),
        inhibit: d.inhibit,
        forward: At::assumed(out.forward.value),
        virtualhost: out.virtualhost.clone(),
        port,
        any_port,
        check: Check { interval: out.delay_loop, alpha: out.alpha, ..d.check },
    };

    out.real_servers = Vec::with_capacity(d.servers.len());
    for s in d.servers {
        out.real_servers.extend(real_server::read(cx, s, &defaults));
    }
    drop_duplicate_real_servers(cx.findings, &mut out.real_servers);

    if any_port {
        let servers = out.real_servers.first().map(|r| Family::of(r.endpoint.addr));
        out.family = d.family.map(|f| f.value).or(servers).unwrap_or(Family::Inet);
        out.mark_family = out.family;
    }
    // The services of a group are known only after references are resolved.
    let family = (!matches!(out.target.value, Target::Group(_))).then_some(out.family);
    out.real_servers
        .retain(|r| cx.check_server_family(real_server::REAL_SERVER, r.endpoint, r.forward.value, family));

    out.granularity = cx.granularity(d.granularity, out.family);
    persistence::granularity_implies_persistence(cx.findings, &mut out);
    out.sorry = d.sorry.and_then(|s| {
        let forward = d.sorry_forward.unwrap_or(defaults.forward);
        let (endpoint, _) = cx.server_endpoint(s, forward.value, &defaults)?;
        cx.check_server_family("sorry_server", endpoint, forward.value, family).then_some(())?;
        Some(Sorry { endpoint, forward, inhibit: d.sorry_inhibit })
    });

    cap_quorum(cx.findings, &mut out);
    out
}

impl Context<'_> {
    /// Parses the arguments of `virtual_server`.
    fn target(&mut self, s: Stmt<'_>) -> Option<At<Target>> {
        match s.get(1).unwrap_or_default() {
            "" => {
                let message = format!("virtual_server needs {TARGET}; {SKIPPED}");
                let help = format!("write virtual_server {TARGET}");
                self.block_error("missing-value", s, s.place(0), message, &help);
                None
            }
            "group" => self.group_target(s),
            "fwmark" => self.mark_target(s),
            _ => self.address_target(s),
        }
    }

    fn group_target(&mut self, s: Stmt<'_>) -> Option<At<Target>> {
        let Some(group) = s.get(2) else {
            let message = format!("virtual_server group needs a name; {SKIPPED}");
            self.block_error("missing-value", s, s.place(1), message, "write virtual_server group NAME");
            return None;
        };
        Some(At::new(Target::Group(group.to_owned()), s.place(2)))
    }

    fn mark_target(&mut self, s: Stmt<'_>) -> Option<At<Target>> {
        let Some(mark) = self.integer_word(s, 2).and_then(|m| m.parse().ok()).filter(|m| *m > 0) else {
            let message = format!("virtual_server fwmark needs a mark; {SKIPPED}");
            self.block_error("bad-mark", s, s.place(2), message, "write a number from 1 to 4294967295");
            return None;
        };
        Some(At::new(Target::Mark(mark), s.place(2)))
    }

    fn address_target(&mut self, s: Stmt<'_>) -> Option<At<Target>> {
        let Some(At { value: addr, .. }) = self.host(s, 1) else {
            let message = format!("'{}' is not a valid IP address; {SKIPPED}", s.get(1)?);
            let help = format!("write virtual_server {TARGET}");
            self.block_error("bad-address", s, s.place(1), message, &help);
            return None;
        };
        let port = self.service_port(s, 2, |findings, place, problem| {
            findings.error("bad-port", place, format!("{problem}; {SKIPPED}"))
        })?;
        Some(At::new(Target::Addr(Endpoint { addr, port }), s.place(1)))
    }

    /// Returns true if a `sorry_server` precedes this line. Otherwise the line has no effect, as in keepalived.
    fn follows_sorry_server(&mut self, s: Stmt<'_>, sorry: Option<Stmt<'_>>) -> bool {
        if sorry.is_none() {
            let message = format!("{} has no sorry_server above it; it has no effect", s.key());
            let help = "write it below the line sorry_server IP PORT";
            self.findings.warning("no-sorry-server", s.place(0), message).help(help);
        }
        sorry.is_some()
    }
}
