//! Parser tests by subject, and their shared fixtures.

mod findings;
mod health_checks;
mod lenient_values;
mod routes;
mod services;
mod syntax;
mod vrrp;

use std::time::Duration;

use super::*;
use crate::addr::Endpoint;
use crate::conf::model::*;
use crate::conf::schema::Tool;
use crate::ipvs::table::{Forward, Protocol};

/// Advice that any minimal configuration triggers. It is tested separately.
const ADVICE: [&str; 4] = ["no-vip", "default-priority", "no-checker", "check-schedule"];

/// Parses a text and returns its findings, except those in [`ADVICE`].
pub(crate) fn read(text: &str) -> (Config, Vec<Diag>) {
    let (config, mut findings) = parse("t.conf", text.as_bytes(), &mut NoFiles, &Env::default());
    findings.retain(|d| !ADVICE.contains(&d.code));
    (config, findings)
}

/// Code, line and column of every finding.
fn codes(text: &str) -> Vec<(&'static str, u32, u32)> {
    read(text).1.iter().map(|d| (d.code, d.line(), d.at.as_ref().map_or(0, |e| e.place.col))).collect()
}

const SEED: &str = include_str!("../../../../examples/seed-keepalived.conf");

/// A virtual server with these lines in the check of its real server.
fn checked(port: usize, lines: &str) -> String {
    let server = format!("real_server 10.0.0.2 {port} {{\nTCP_CHECK {{\n{lines}}}\n}}\n");
    format!("virtual_server 10.0.0.1 {port} {{\nprotocol TCP\n{server}}}\n")
}

fn row(vs: &VirtualServer, rs: &RealServer) -> String {
    let Target::Addr(vip) = &vs.target.value else { panic!("{:?}", vs.target) };
    assert_eq!((vs.protocol.value, rs.forward.value), (Protocol::Tcp, Forward::Route));
    let [c] = &rs.checks[..] else { panic!("{:?}", rs.checks) };
    assert_eq!(c.kind, CheckKind::Tcp);
    format!(
        "{vip} {} {:?} {} w{} check {} {:?}/{:?}/{}x{:?}/{:?}",
        vs.scheduler.value,
        vs.persistence.map(|p| p.value),
        rs.endpoint.value,
        rs.weight.value,
        c.probe.connect_to.value,
        c.interval.value,
        c.probe.timeout.value,
        c.retry.value,
        c.retry_delay.value,
        c.warmup.value,
    )
}

fn router(lines: &str) -> String {
    format!("vrrp_instance V {{\ninterface eth0\nvirtual_router_id 5\npriority 9\n{lines}\n}}\n")
}

const VIP: &str = "virtual_ipaddress {\n10.0.0.1\n}";

/// Returns the first instance, if it is valid, and the finding codes.
fn first_instance(lines: &str) -> (Option<Instance>, Vec<&'static str>) {
    let (config, findings) = read(&router(&format!("{VIP}\n{lines}")));
    (config.instances.into_iter().next(), findings.iter().map(|d| d.code).collect())
}

/// Returns the address range of each accepted group entry, and the finding codes.
fn group(lines: &str) -> (Vec<String>, Vec<&'static str>) {
    let servers = "real_server 192.0.2.21 80 {\nTCP_CHECK {\n}\n}";
    let text = format!(
        "virtual_server_group G {{\n{lines}\n}}\nvirtual_server group G {{\nprotocol TCP\nlb_kind TUN\n{servers}\n}}\n"
    );
    let (config, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
    let entries = config.server_groups.iter().flat_map(|g| &g.entries);
    let range = |entry: &GroupEntry| match entry {
        GroupEntry::Range { first, last, .. } => format!("{first} {last}"),
        GroupEntry::Mark { mark, .. } => mark.to_string(),
    };
    let reported = findings.iter().filter(|d| d.severity > Severity::Note).map(|d| d.code).collect();
    (entries.map(|e| range(e)).collect(), reported)
}

/// Returns the real servers of the only virtual server, and the codes of warnings and errors.
fn servers(text: &str, lines: &str) -> (String, Vec<&'static str>) {
    let text = format!("{text}\nvirtual_server 192.0.2.5 80 {{\nprotocol TCP\n{lines}\n}}\n");
    let env = Env { id: "me".to_owned(), ..Env::default() };
    let (config, findings) = parse("f", text.as_bytes(), &mut NoFiles, &env);
    let all = config.virtual_servers.iter().flat_map(|vs| &vs.real_servers);
    let last = all.map(|rs| rs.endpoint.addr.to_string().replace("192.0.2.", "")).collect::<Vec<_>>();
    let reported = findings
        .iter()
        .filter(|d| d.severity > Severity::Note && !["no-checker", "no-real-server"].contains(&d.code));
    (last.join(" "), reported.map(|d| d.code).collect())
}
