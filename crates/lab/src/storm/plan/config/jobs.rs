//! Renders the configuration and the options of a site on which jobs are played.

use lvs_core::addr::Family;

use super::{block, lines, only_if};
use crate::storm::plan::topology::{MAIN_PORT, NIC};
use crate::storm::plan::{Director, Instance, JobSite, Node, Program, Server, Service, Weights};

/// The persistence timeout in seconds. It is longer than any schedule.
const PERSISTENCE_TIMEOUT: u32 = 3600;
/// The seconds of `--reset-after` with a rules file.
const DEFAULT_RESET_AFTER: u32 = 30;

pub(crate) fn path(site: &JobSite) -> &'static str {
    if site.has_rules() { "/etc/lvs/rules" } else { "/etc/keepalived/keepalived.conf" }
}

pub(crate) fn render(site: &JobSite, director: Director, weights: &Weights) -> String {
    if site.has_rules() {
        return site.services().into_iter().map(|service| rules(site, service, weights)).collect();
    }

    let mut blocks = vec![first_instance(site, director)];
    blocks.push(only_if(site.has_two_masters(), instance(site, director, Instance::B)));
    blocks.extend(site.services().into_iter().map(|service| virtual_server(site, service, weights)));
    lines(blocks)
}

/// Renders the part of a keepalived.conf that corresponds to vrrpd's options.
pub(crate) fn first_instance(site: &JobSite, director: Director) -> String {
    let sync = only_if(site.is_on("sync"), format!("lvs_sync_daemon {NIC} A"));
    lines(vec![block("global_defs", [sync]), instance(site, director, Instance::A)])
}

pub(crate) fn rules(site: &JobSite, service: Service, weights: &Weights) -> String {
    // Without the flag, the kernel refuses the clients of a server to which the admin has given weight 0.
    let scheduler = if site.is_hashed() { "sh -b sh-fallback" } else { "rr" };
    let persistence = only_if(service.is_persistent(), format!(" -p {PERSISTENCE_TIMEOUT}"));
    let mut rules = vec![format!("-A {} -s {scheduler}{persistence}", service.selector())];
    for (server, weight) in weights {
        rules.push(format!("-a {} -r {} -g -w {weight}", service.selector(), address(*server)));
    }
    lines(rules)
}

pub(crate) fn address(server: Server) -> String {
    Node::Server(server).address(Family::Inet).to_string()
}

/// Returns the value of a daemon's variable in the options file.
pub(crate) fn options(site: &JobSite, director: Director, program: Program) -> String {
    let mut options = match (program, site.has_rules()) {
        (_, false) => vec![format!("--config {}", path(site))],
        (Program::Tcpcheck, true) => check_options(site),
        (Program::Vrrpd, true) => vec![
            format!("--interface {NIC} --vrid 51 --vip {}", Instance::A.vip()),
            only_if(site.preempts(), format!("--priority {}", priority(site, director, Instance::A))),
            only_if(!site.preempts() && site.is_explicit(), "--nopreempt"),
            safeguard(site, "sync", "--sync-connections", "--no-sync-connections"),
        ],
    };

    if program == Program::Vrrpd {
        options.push(safeguard(site, "follow-checks", "--follow-checks", "--no-follow-checks"));
    } else {
        options.push(match site.reset_after() {
            Some(seconds) => only_if(
                site.is_explicit() || seconds != DEFAULT_RESET_AFTER,
                format!("--reset-after {seconds}s"),
            ),
            None => only_if(site.has_rules(), "--reset-after never"),
        });
        options.extend(site.services().into_iter().flat_map(|service| own_options(site, service)));
        options.push(suspect_option(site));
        let sharing = safeguard(site, "share-drains", "--share-drains", "--no-share-drains");
        options.push(only_if(site.has_reset_after(), sharing));
    }
    options.retain(|option| !option.is_empty());
    options.join(" ")
}

/// Returns the option for a setting that is on by default only with a rules file.
fn safeguard(site: &JobSite, setting: &str, on: &str, off: &str) -> String {
    if site.is_on(setting) { only_if(site.is_explicit(), on) } else { only_if(site.has_rules(), off) }
}

fn check_options(site: &JobSite) -> Vec<String> {
    let page = format!("http://{}/healthz", Instance::A.vip());
    let checks_udp = site.is_on("udp") && site.detects_crashes(Service::Udp);
    vec![
        format!("--rules {}", path(site)),
        site.interval().map(|seconds| format!("--interval {seconds}s")).unwrap_or_default(),
        only_if(site.is_on("health-page"), format!("--check {}={page}", Service::Plain.address())),
        only_if(checks_udp, format!("--check {}=http://:{MAIN_PORT}/healthz", Service::Udp.address())),
        safeguard(site, "via-vip", "--via vip", "--via rip"),
    ]
}

/// Returns the options in which a service differs from the others.
fn own_options(site: &JobSite, service: Service) -> [String; 4] {
    let (own, common, name) = (site.timing(service), site.common_timing(service), service.address());
    [
        only_if(own.interval != common.interval, format!("--interval {name}={}s", own.interval)),
        only_if(own.timeout != common.timeout, format!("--timeout {name}={}s", own.timeout)),
        only_if(own.retries != common.retries, format!("--retries {name}={}", own.retries)),
        only_if(
            own.reset_after != common.reset_after,
            format!("--reset-after {name}={}s", own.reset_after.unwrap_or(0)),
        ),
    ]
}

fn suspect_option(site: &JobSite) -> String {
    let is_for_one = site.has_rules() && site.0.text("suspect-after") == "plain";
    let prefix = only_if(is_for_one, format!("{}=", Service::Plain.address()));
    only_if(site.suspects_hangs(), format!("--suspect-after {prefix}500ms"))
}

fn priority(site: &JobSite, director: Director, instance: Instance) -> u8 {
    let is_preferred = (director == Director::D1) == (instance == Instance::A);
    if is_preferred && site.preempts() { 120 } else { 100 }
}

fn instance(site: &JobSite, director: Director, instance: Instance) -> String {
    let body = [
        format!("interface {NIC}"),
        format!("virtual_router_id {}", site.0.vrid(instance)),
        format!("priority {}", priority(site, director, instance)),
        only_if(!site.preempts(), "nopreempt"),
        block("virtual_ipaddress", [instance.vip().to_string()]),
    ];
    block(&format!("vrrp_instance {instance}"), body)
}

fn virtual_server(site: &JobSite, service: Service, weights: &Weights) -> String {
    let (vip, port) = (service.address().ip(), service.address().port());
    let mut body = vec![
        format!("delay_loop {}", site.common_timing(service).interval),
        format!("protocol {}", if service == Service::Udp { "UDP" } else { "TCP" }),
        format!("lb_kind DR\nlb_algo {}", if site.is_hashed() { "sh\nsh-fallback" } else { "rr" }),
        only_if(service.is_persistent(), format!("persistence_timeout {PERSISTENCE_TIMEOUT}")),
    ];

    let check_port = if service == Service::Udp { MAIN_PORT } else { port };
    let timing = format!("connect_port {check_port}\nconnect_timeout 3\nretry 2\ndelay_before_retry 1");
    let check = if site.is_on("health-page") && check_port == MAIN_PORT {
        block("HTTP_GET", [timing, block("url", ["path /healthz".to_owned()])])
    } else {
        block("TCP_CHECK", [timing])
    };
    for (server, weight) in weights {
        let head = format!("real_server {} {port}", address(*server));
        body.push(block(&head, [format!("weight {weight}"), check.clone()]));
    }
    block(&format!("virtual_server {vip} {port}"), body)
}
