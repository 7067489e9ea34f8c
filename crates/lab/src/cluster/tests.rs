use std::net::IpAddr;

use lvs_core::conf::{Env, NoFiles, parse};

use super::downtime_limits::{Fault, limit};
use super::*;
use crate::fixtures::example_cluster::CONFIG;

fn planned(text: &str) -> Plan {
    let (config, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
    plan(vec![(String::new(), config)]).unwrap_or_else(|why| unreachable!("{why}: {findings:?}"))
}

fn max_time(plan: &Plan, fault: Fault) -> Option<f64> {
    limit(plan, &plan.services[0], Some(0), fault).max_time.map(|time| time.as_secs_f64())
}

/// Returns a configuration for the VIP 10.0.0.9 with the extra `lines` in its instance.
fn pair(lines: &str) -> String {
    format!(
        "vrrp_script chk {{\n script /bin/chk\n interval 2\n fall 3\n}}\nvrrp_instance A {{\n interface eth0\n virtual_router_id 1\n \
         priority 100\n virtual_ipaddress {{\n 10.0.0.9\n }}\n {lines}\n}}\n"
    )
}

#[test]
fn example_has_two_directors_and_four_servers() {
    let plan = planned(CONFIG);
    let names: Vec<_> = plan.servers.iter().map(|s| s.machine.name.as_str()).collect();
    assert_eq!(names, ["r102", "r103", "r109", "r110"]);
    assert_eq!(plan.servers[0].vips, [("192.168.15.111".parse().unwrap(), false)].into());
    assert_eq!(plan.servers[0].machine.gateways, [plan.client_host.interfaces["ens192"][0].addr]);
    assert_eq!(*plan.directors[1].config.instances[0].priority, 90);
    assert!(plan.directors.iter().all(|d| d.static_vips.is_empty()));
    let services: Vec<_> = plan.services.iter().map(|s| s.address.to_string()).collect();
    assert_eq!(services, ["192.168.15.111:443", "192.168.15.111:7885"]);
    let faults = [Fault::ServerCrashes, Fault::ServerRemoved, Fault::ServerReturns, Fault::ServerHostDown];
    assert_eq!(faults.map(|f| max_time(&plan, f)), [Some(2.5), Some(15.5), Some(6.5), Some(16.5)]);
    let faults = [Fault::MasterLost, Fault::MasterReturns, Fault::MasterStops];
    assert_eq!(
        faults.map(|f| max_time(&plan, f).map(|s| (s * 10.0).round() / 10.0)),
        [Some(3.7), Some(0.1), Some(0.0)]
    );
}

#[test]
fn floating_ip_fails_over_only_with_track_script() {
    let plan = planned(&pair("track_script {\n chk\n }"));
    assert_eq!((plan.services[0].backend.clone(), plan.servers.len()), (Backend::Program, 0));
    assert!(max_time(&plan, Fault::ApplicationCrashes).is_some());
    assert_eq!(max_time(&planned(&pair("")), Fault::ApplicationCrashes), None, "no script is tracked");
    assert!(limit(&plan, &plan.services[0], None, Fault::MasterReturns).why.ends_with("not carried over"));
}

/// A common mistake: the weight is too small, so the failed master keeps the higher priority.
#[test]
fn insufficient_weight_is_reported() {
    let [a, b] = [100, 90].map(|priority| {
        let text = pair("track_script {\n chk weight -5\n }")
            .replace("priority 100", &format!("priority {priority}"));
        (String::new(), parse("f", text.as_bytes(), &mut NoFiles, &Env::default()).0)
    });
    let plan = plan(vec![a, b]).unwrap();
    let limit = limit(&plan, &plan.services[0], None, Fault::ApplicationCrashes);
    assert_eq!((limit.max_time, limit.why.contains("above the backup's 90")), (None, true), "{limit:?}");
}

#[test]
fn with_nopreempt_the_vip_stays_with_the_other_director() {
    let plan = planned(&pair("nopreempt\n track_script {\n chk weight -60\n }"));
    let of = |fault| limit(&plan, &plan.services[0], None, fault);
    assert!(of(Fault::MasterReturns).why.ends_with("nopreempt: the VIP does not move back"));
    assert_eq!(of(Fault::ApplicationCrashes).max_time, None, "a lower priority is not enough");
}

#[test]
fn nat_fails_over_only_with_a_gateway_vip() {
    let service = |server: &str| {
        let real = format!("real_server {server} 80 {{\n TCP_CHECK {{\n }}\n }}");
        format!("{}virtual_server 10.0.0.9 80 {{\n protocol TCP\n lb_kind NAT\n {real}\n}}\n", pair(""))
    };
    let near = planned(&service("10.0.0.20"));
    assert_eq!(near.servers[0].machine.gateways, ["10.0.0.9".parse::<IpAddr>().unwrap()]);
    assert!(max_time(&near, Fault::MasterLost).is_some());
    let far = planned(&service("10.1.0.20"));
    assert_eq!(max_time(&far, Fault::MasterLost), None);
    assert!(far.notes.iter().any(|n| n.contains("no VIP is in")), "{:?}", far.notes);
}

#[test]
fn fwmark_gets_a_vip_and_empty_config_is_rejected() {
    let plan = planned(
        "virtual_server fwmark 7 {\n lb_kind DR\n real_server 10.0.0.2 80 {\n TCP_CHECK {\n }\n }\n}\n",
    );
    let vip = plan.services[0].address.ip();
    assert!(plan.directors[0].static_vips.contains_key(&vip) && plan.servers[0].vips.contains_key(&vip));
    assert_eq!(plan.directors[0].marks[0].mark, 7);
    let (config, _) = parse("f", b"global_defs {\n}\n", &mut NoFiles, &Env::default());
    assert!(super::plan(vec![(String::new(), config)]).unwrap_err().to_string().contains("neither"));
}
