use crate::conf::schema::Tool;
use crate::conf::{Config, Diag, Env, NoFiles, Severity, parse};
use crate::desired;
use crate::ipvs::table::{Protocol, ServiceKey};

fn read(text: &str) -> (Config, Vec<Diag>) {
    parse("t.conf", text.as_bytes(), &mut NoFiles, &Env::default())
}

fn instance(name: &str, vrid: u8, more: &str) -> String {
    format!(
        "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {vrid}\nvirtual_ipaddress {{\n10.0.0.{vrid}\n}}\n{more}\n}}\n"
    )
}

fn service_of(target: &str, servers: &str) -> String {
    format!("virtual_server {target} {{\nprotocol TCP\nlb_kind DR\n{servers}\n}}\n")
}

fn valid_service(target: &str) -> String {
    service_of(target, "real_server 10.0.0.2 80 {\n}")
}

/// Returns the names of the remaining instances and the blocks that were left out.
fn routers(text: &str) -> (Vec<String>, Vec<String>) {
    let (config, _) = read(text);
    let names = config.instances.iter().map(|i| i.name.value.clone()).collect();
    (names, config.left_out.iter().map(ToString::to_string).collect())
}

fn key(last: u8) -> ServiceKey {
    ServiceKey::tcp(std::net::Ipv4Addr::new(10, 0, 0, last), 80)
}

#[test]
fn block_with_an_error_is_left_out_entirely() {
    let text = instance("V1", 1, "auth_new x")
        + &instance("V2", 2, "")
        + &instance("V3", 3, "auth_new x\nauth_newer x");
    let left = ["vrrp_instance V1: 1 error", "vrrp_instance V3: 2 errors"];
    assert_eq!(routers(&text), (vec!["V2".to_owned()], left.map(str::to_owned).to_vec()));
    let (config, _) = read(
        &(service_of("10.0.0.1 80", "real_server {\n}\nreal_server 10.0.0.2 80 {\n}")
            + &valid_service("10.0.0.9 80")),
    );
    assert_eq!(desired::keys(&config), [[key(9)]]);
    assert_eq!(config.left_out[0].to_string(), "virtual_server 10.0.0.1 80: 1 error");
}

/// keepalived serves each of these files (measured).
#[test]
fn an_unusable_tracker_peer_or_check_does_not_remove_its_block() {
    let tracking = |block: &str, list: &str| {
        format!("{block} t {{\n}}\n") + &instance("V", 1, &format!("{list} {{\nt\n}}"))
    };
    let servers = |more: &str| service_of("10.0.0.1 80", &format!("real_server 10.0.0.2 80 {{\n}}\n{more}"));
    for (text, serving) in [
        (tracking("vrrp_script", "track_script"), 1),
        (tracking("track_file", "track_file"), 1),
        (tracking("bfd_instance", "track_bfd"), 1),
        (tracking("vrrp_track_process", "track_process"), 1),
        (instance("V", 1, "unicast_peer {\nlb2.example\n}"), 1),
        ("~SEQ(a, x) b\n".to_owned() + &instance("V", 1, ""), 1),
        (servers("real_server web.example 80 {\n}"), 1),
        (servers("real_server 10.0.0.3 80; {\n}"), 2),
        (servers("real_server 10.0.0.3 80"), 2),
        (servers("real_server 10.0.0.3 80 {\nHTTP_GET {\n}\nMISC_CHECK {\n}\n}"), 2),
        (
            "virtual_server_group g {\n10.0.0.300 80\n10.0.0.1 80\n}\n".to_owned()
                + &valid_service("group g"),
            1,
        ),
    ] {
        let (config, findings) = read(&text);
        let servers = config.virtual_servers.iter().flat_map(|vs| &vs.real_servers);
        assert_eq!(config.instances.len() + servers.count(), serving, "{text}");
        let stops = |is_starting| {
            findings.iter().any(|d| d.stops(Tool::Vrrpd, is_starting) || d.stops(Tool::Tcpcheck, is_starting))
        };
        assert_eq!((stops(true), stops(false)), (false, true), "{text}");
    }
}

#[test]
fn dependent_instances_are_left_out_together() {
    let group =
        |name: &str, members: &str| format!("vrrp_sync_group {name} {{\ngroup {{\n{members}\n}}\n}}\n");
    // V1 has no router ID, V2 shares a group with V1, and V3 shares another with V2. V4 is unrelated.
    let text = instance("V1", 1, "").replace("virtual_router_id 1", "")
        + &instance("V2", 2, "")
        + &instance("V3", 3, "")
        + &instance("V4", 4, "")
        + &group("A", "V1\nV2")
        + &group("B", "V2\nV3");
    let (stay, left) = routers(&text);
    assert_eq!(stay, ["V4"]);
    assert_eq!(left.len(), 5, "{left:?}");
    assert!(left.iter().all(|l| l.ends_with(": 1 error")), "{left:?}");
    let (config, findings) = read(&text);
    assert!(config.sync_groups.is_empty());
    let why: Vec<&str> =
        findings.iter().filter(|d| d.code == "left-out").map(|d| d.message.as_str()).collect();
    assert_eq!(why[0], "vrrp_instance V2 is left out: its vrrp_sync_group is left out");
    assert_eq!(why[2], "vrrp_sync_group A is left out: it depends on V1, which is left out");
}

#[test]
fn first_of_duplicate_names_is_kept() {
    let group =
        |name: &str, members: &str| format!("vrrp_sync_group {name} {{\ngroup {{\n{members}\n}}\n}}\n");
    let all = |texts: &[&str]| texts.concat();
    let (v1, v2, v3) = (instance("V1", 1, ""), instance("V2", 2, ""), instance("V3", 3, ""));
    let script = "vrrp_script s {\nscript /bin/true\nweight 1\n}\n";
    let tracks = instance("V1", 1, "track_script {\ns\n}");
    for (text, stay) in [
        (all(&[&v1, &v2, &group("A", "V1\nV2"), &instance("V1", 9, "")]), vec!["V1", "V2"]),
        // Errors in the duplicate do not affect the first block.
        (
            all(&[&v1, &v2, &group("A", "V1\nV2"), "vrrp_instance V1 {\ninterface eth0\n}\n"]),
            vec!["V1", "V2"],
        ),
        (all(&[&v1, &v2, &instance("V1", 9, "auth_new x"), &v3]), vec!["V1", "V2", "V3"]),
        (all(&[&group("A", "V1\nV2"), &group("A", "V3"), &v1, &v2, &v3]), vec!["V1", "V2", "V3"]),
        (all(&[script, "vrrp_script s {\n}\n", script, &tracks]), vec!["V1"]),
    ] {
        let (config, findings) = read(&text);
        let names: Vec<&str> = config.instances.iter().map(|i| i.name.as_str()).collect();
        assert_eq!(names, stay, "{text}");
        assert!(config.left_out.is_empty(), "{text}{:?}", config.left_out);
        assert!(config.instances.iter().all(|i| i.vrid.value < 9), "{text}");
        assert!(findings.iter().any(|f| f.severity == Severity::Error), "{text}");
        assert!(config.sync_groups.iter().all(|g| g.members.len() == 2), "{text}");
    }
    // The duplicate does not replace a first block that is left out.
    let broken = instance("V1", 1, "auth_new x");
    assert_eq!(routers(&(broken + &instance("V1", 9, ""))).0, [""; 0]);
}

#[test]
fn duplicate_vrid_removes_the_second_instance_and_its_group() {
    let group = "vrrp_sync_group A {\ngroup {\nV2\nV3\n}\n}\n";
    let text = group.to_owned() + &instance("V1", 1, "") + &instance("V2", 2, "") + &instance("V3", 1, "");
    assert_eq!(routers(&text).0, ["V1"]);
    // An undefined script is only a warning, as in keepalived.
    assert_eq!(routers(&instance("V1", 1, "track_script {\nnone\n}")).0, ["V1"]);
}

#[test]
fn left_out_block_records_its_service() {
    let broken = |target: &str| service_of(target, "real_server {\n}");
    let reserved = |text: &str| desired::reserved(&read(text).0);
    let one = reserved(&(broken("10.0.0.1 80") + &valid_service("10.0.0.9 80")));
    assert!(one.holds(&key(1)) && !one.holds(&key(9)) && !one.unknown);
    let marks = reserved(&broken("fwmark 7"));
    for family in [crate::addr::Family::Inet, crate::addr::Family::Inet6] {
        assert!(marks.holds(&ServiceKey::Mark { mark: 7, family }));
    }
    let group = "virtual_server_group g {\n10.0.0.3-5 80\n}\n";
    let three = reserved(&(group.to_owned() + &broken("group g")));
    assert!(three.holds(&key(3)) && three.holds(&key(5)) && !three.holds(&key(6)));
    // These services cannot be identified.
    assert!(reserved(&broken("10.0.0.x 80")).holds(&key(200)));
    for line in ["real_server", "real_server {\n}"] {
        let half = reserved(&service_of("10.0.0.1 80", &format!("{line}\nreal_server 10.0.0.2 80 {{\n}}")));
        assert!(half.holds(&key(1)) && !half.unknown, "{line}");
    }
    for (text, left) in [
        ("virtual_server\n", "virtual_server: 1 error"),
        ("virtual_server {\nprotocol TCP\n}\n", "virtual_server: 1 error"),
        ("virtual_server \"\" {\nprotocol TCP\n}\n", "virtual_server \"\": 1 error"),
        ("virtual_server 10.0.0.1 80\n", "virtual_server 10.0.0.1 80: 1 error"),
    ] {
        let (config, _) = read(&(text.to_owned() + &valid_service("10.0.0.9 80")));
        assert_eq!(config.left_out.iter().map(ToString::to_string).collect::<Vec<_>>(), [left]);
        assert!(desired::reserved(&config).holds(&key(200)), "{text}");
        assert_eq!(desired::keys(&config), [[key(9)]]);
    }
    let group = "virtual_server_group g {\n10.0.0.x 80\n}\n";
    assert!(reserved(&(group.to_owned() + &valid_service("group g"))).unknown);
    assert_eq!(reserved(&valid_service("10.0.0.9 80")), desired::Reserved::default());
}

#[test]
fn left_out_service_is_not_taken_over() {
    let broken = service_of("10.0.0.1 80", "real_server {\n}");
    // Two blocks for one service form one pool.
    let (config, findings) = read(&(valid_service("10.0.0.1 80") + &broken));
    assert!(config.virtual_servers.is_empty());
    assert!(findings.iter().any(|d| d.code == "left-out" && d.line() == 1));
    // A group that contains the address keeps its other services.
    let group = "virtual_server_group g {\n10.0.0.1 80\n10.0.0.2 80\n}\n";
    let (config, _) = read(&(group.to_owned() + &broken + &valid_service("group g")));
    assert_eq!(desired::keys(&config), [[key(2)]]);
    assert_eq!(config.virtual_servers[0].protocol.value, Protocol::Tcp);
}

#[test]
fn error_stops_only_affected_tools() {
    let stops = |text: &str, tool, begin| {
        let (_, findings) = read(text);
        findings.iter().filter(|d| d.stops(tool, begin)).map(|d| d.code).collect::<Vec<_>>()
    };
    let routers = "vrrp_instance V {\ninterface eth0\n}\n".to_owned() + &valid_service("10.0.0.1 80");
    assert_eq!(stops(&routers, Tool::Vrrpd, false), ["missing-vrid"]);
    assert_eq!(stops(&routers, Tool::Vrrpd, true), [""; 0]);
    assert_eq!(stops(&routers, Tool::Ipvsctl, false), [""; 0]);
    assert_eq!(stops(&routers, Tool::Tcpcheck, false), [""; 0]);
    let services = "virtual_server x 80 {\n}\n".to_owned() + &valid_service("10.0.0.1 80");
    assert_eq!(stops(&services, Tool::Vrrpd, false), [""; 0]);
    assert_eq!(stops(&services, Tool::RsPrep, false), ["bad-address"]);
    assert_eq!(stops("static_ipaddress {\nx dev eth0\n}\n", Tool::Vrrpd, false), ["bad-address"]);
    assert_eq!(stops("static_ipaddress {\nx dev eth0\n}\n", Tool::Tcpcheck, false), [""; 0]);
    // A missing brace or file cannot be attributed to one block.
    let brace = valid_service("10.0.0.1 80").trim_end().trim_end_matches('}').to_owned();
    for tool in [Tool::Vrrpd, Tool::Tcpcheck, Tool::Ipvsctl, Tool::RsPrep] {
        assert_eq!(stops(&brace, tool, true), ["missing-brace"]);
        assert_eq!(stops("includem nowhere.conf\n", tool, true), ["include-missing"]);
        assert_eq!(stops("includer conf.d/*\nglobal_defs {\n}\n", tool, false), [""; 0]);
    }
}
