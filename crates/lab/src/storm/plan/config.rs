//! Renders the configuration file of a director.

pub(crate) mod jobs;
pub(crate) mod rules;
pub(crate) mod site;

use lvs_core::addr::Family;

use super::topology::{MAIN_MARK, MAIN_PORT, NIC};
use super::{
    Corruption, Director, Instance, Layout, Node, SCRIPT_WEIGHT, Server, Settings, Tracking, VirtualService,
};

/// The tracked script fails while this file exists.
pub(crate) const SCRIPT_FAILS_FILE: &str = "/run/storm/script-fails";
/// The persistence timeout in seconds. It is longer than any schedule.
pub(crate) const PERSISTENCE_TIMEOUT: u32 = 600;
/// The priority of the virtual rule.
pub(crate) const RULE_PRIORITY: u32 = 900;

pub(crate) fn render(settings: &Settings, director: Director) -> String {
    if settings.layout() == Layout::Rules {
        return rules::render(settings);
    }
    let mut blocks = vec![
        global_defs(settings),
        site::top_level(settings, director),
        script(settings),
        sync_group(settings),
    ];
    blocks.extend(settings.instances().into_iter().map(|i| instance(settings, director, i)));
    blocks.extend(settings.services().into_iter().map(|service| virtual_server(settings, director, service)));
    site::with_typo(settings, lines(blocks))
}

/// Returns a version of a rendered configuration that contains an error.
pub(crate) fn corrupt(text: &str, layout: Layout, corruption: Corruption) -> String {
    match corruption {
        _ if layout == Layout::Rules => rules::corrupt(text, corruption),
        Corruption::Empty => String::new(),
        Corruption::Truncated => text.trim_end().trim_end_matches('}').to_owned(),
        Corruption::Typo => {
            text.replace("virtual_router_id 51", "virtual_router_id 5l1").replacen("lb_kind ", "lb_kind X", 1)
        }
    }
}

fn global_defs(settings: &Settings) -> String {
    let sync_follows = match settings.layout() {
        Layout::Announce => "id 7".to_owned(),
        // The default sync ID is the VRID. A director that has not loaded this line yet hands over with the same ID.
        _ => settings.instance_name(Instance::A),
    };
    let sync = only_if(settings.has_sync(), format!("lvs_sync_daemon {NIC} {sync_follows}"));
    let scripts = if settings.is_compared() {
        site::global_defs(settings)
    } else {
        "script_user root\nenable_script_security".to_owned()
    };
    block("global_defs", [scripts, sync])
}

fn script(settings: &Settings) -> String {
    let (command, timeout) = if settings.is_compared() {
        (site::command(settings, "check", "probe"), 2)
    } else {
        (format!("\"/usr/bin/test ! -e {SCRIPT_FAILS_FILE}\""), 10)
    };
    let body = [
        format!("script {command}"),
        "interval 2".to_owned(),
        format!("timeout {timeout}"),
        only_if(settings.is_on("init-fail"), "init_fail"),
        only_if(settings.tracking() == Tracking::Weight, format!("weight -{SCRIPT_WEIGHT}")),
    ];
    only_if(settings.tracks("script"), block("vrrp_script probe", body))
}

fn sync_group(settings: &Settings) -> String {
    let members: Vec<_> = settings.instances().into_iter().map(|i| settings.instance_name(i)).collect();
    let is_used = settings.is_on("group") && !members.is_empty();
    let weights = only_if(settings.tracking() == Tracking::Weight, "sync_group_tracking_weight");
    only_if(
        is_used,
        block("vrrp_sync_group G", [block("group", members), weights, site::vrrp_hooks(settings, "G")]),
    )
}

fn instance(settings: &Settings, director: Director, instance: Instance) -> String {
    let is_ipv4 = instance.vip().is_ipv4();
    let is_unicast = is_ipv4 && settings.is_on("unicast");
    let peers = settings.directors().iter().filter(|peer| **peer != director);
    let peers = peers.map(|peer| Node::Director(*peer).address(Family::Inet).to_string());
    // A preferred IPv6 VIP would become the source address of health checks, and real servers have that address too.
    let options = if is_ipv4 { site::vip_options(settings, instance) } else { " preferred_lft 0".to_owned() };
    let vips = settings.vips(instance).into_iter().map(|vip| format!("{vip}{options}"));
    let mut body = vec![
        format!("interface {NIC}"),
        format!("virtual_router_id {}", settings.vrid(instance)),
        format!("priority {}", settings.priority(director, instance)),
        "advert_int 1".to_owned(),
        only_if(is_ipv4, format!("version {}", settings.text("version"))),
        only_if(settings.is_on("nopreempt"), "nopreempt"),
        only_if(settings.uses_vmac(instance), "use_vmac"),
        only_if(settings.uses_vmac(instance) && is_unicast, "vmac_xmit_base"),
        only_if(is_unicast, block("unicast_peer", peers)),
        only_if(settings.tracks("script"), block("track_script", ["probe".to_owned()])),
        block("virtual_ipaddress", [only_if(!is_ipv4, "fe80::100/64")].into_iter().chain(vips)),
        site::instance(settings, director, instance),
    ];
    if let Some((route, rule)) = settings.route_and_rule().filter(|_| instance == Instance::A) {
        let gateway = Node::Client.address(Family::Inet);
        body.push(block("virtual_routes", [format!("{route} via {gateway} dev {NIC}")]));
        body.push(block("virtual_rules", [format!("from {rule} table 9 priority {RULE_PRIORITY}")]));
    }
    block(&format!("vrrp_instance {}", settings.instance_name(instance)), body)
}

fn virtual_server(settings: &Settings, director: Director, service: VirtualService) -> String {
    let port = service.vip.port;
    let address = |host| service.endpoint(host).addr;
    let name = format!("{port}{}", only_if(service.vip.addr.is_ipv6(), "/ipv6"));
    let scheduler = settings.text(if settings.text("hash") == "none" { "scheduler" } else { "hash" });
    let mut body = vec![
        "delay_loop 1".to_owned(),
        format!("protocol {}", service.protocol),
        format!("lb_algo {scheduler}"),
        format!("lb_kind {}", service.method().0),
        only_if(settings.is_on("alpha"), "alpha"),
        only_if(settings.is_on("omega"), "omega"),
        format!("quorum {}", settings.text("quorum")),
        only_if(settings.is_on("persistence"), format!("persistence_timeout {PERSISTENCE_TIMEOUT}")),
        only_if(settings.has_sorry_server(), format!("sorry_server {} {port}", address(Node::Sorry))),
        site::hooks(settings, "quorum", &["up", "down"], &format!("VS {name}")),
    ];
    let is_used =
        |server: &_| !settings.has_own_server() || settings.host_of(*server) == Node::Director(director);
    body.extend(settings.configured_servers().into_iter().filter(is_used).map(|server| {
        let body = [
            format!("weight {}", settings.weight(server)),
            only_if(settings.is_on("inhibit"), "inhibit_on_failure"),
            site::hooks(settings, "notify", &["up", "down"], &format!("RS {server} {name}")),
            health_check(settings, service, server),
        ];
        block(&format!("real_server {} {port}", address(settings.host_of(server))), body)
    }));
    let vip = service.vip.addr;
    match settings.text("target") {
        "mark" if service.is_main() => block(&format!("virtual_server fwmark {MAIN_MARK}"), body),
        "group" if service.is_main() => lines([
            block(
                "virtual_server_group web",
                [format!("{vip} {port}"), format!("{} {port}", Instance::B.vip())],
            ),
            block("virtual_server group web", body),
        ]),
        _ => block(&format!("virtual_server {vip} {port}"), body),
    }
}

fn health_check(settings: &Settings, service: VirtualService, server: Server) -> String {
    let connection = lines([
        format!("connect_port {MAIN_PORT}\nconnect_timeout 3\nretry 1\ndelay_before_retry 1"),
        only_if(
            settings.is_on("bindto") && service.vip.addr.is_ipv4(),
            format!("bindto {}", service.vip.addr),
        ),
    ]);
    match settings.text("check") {
        "http" if service.is_main() => {
            let url = format!("path /\nstatus_code 200\nstatus_code 301\nregex {}", settings.host_of(server));
            block("HTTP_GET", [connection, block("url", [url])])
        }
        // Processes are expensive in the lab's kernel, so this check runs less often.
        "misc" if service.is_main() => block(
            "MISC_CHECK",
            [format!("misc_path \"/usr/bin/test ! -s {}\"\ndelay_loop 3\nwarmup 1", outage_file(server))],
        ),
        _ => block("TCP_CHECK", [connection]),
    }
}

/// The file on each director that makes a server's MISC_CHECK fail unless it is empty or missing.
pub(crate) fn outage_file(server: Server) -> String {
    format!("/run/storm/{server}-outage")
}

fn only_if(condition: bool, text: impl Into<String>) -> String {
    if condition { text.into() } else { String::new() }
}

fn block(head: &str, body: impl IntoIterator<Item = String>) -> String {
    format!("{head} {{\n{}}}", lines(body))
}

fn lines(parts: impl IntoIterator<Item = String>) -> String {
    parts.into_iter().filter(|part| !part.is_empty()).map(|part| part + "\n").collect()
}
