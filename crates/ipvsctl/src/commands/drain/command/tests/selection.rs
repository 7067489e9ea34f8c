//! Tests of which servers a drain selects.

use super::*;

fn shown(targets: &[Target]) -> Vec<String> {
    targets.iter().map(ToString::to_string).collect()
}

#[test]
fn servers_are_selected_by_service_and_port() {
    let all = cluster();
    assert_eq!(shown(&one()), ["192.168.15.102:7885 of -t 192.168.15.111:7885"]);
    let everywhere = targets::select(&all, None, [real("192.168.15.103")]).unwrap();
    assert_eq!(
        shown(&everywhere),
        ["192.168.15.103:443 of -t 192.168.15.111:443", "192.168.15.103:7885 of -t 192.168.15.111:7885"]
    );
    let one_port = targets::select(&all, None, [real("192.168.15.103:443")]).unwrap();
    assert_eq!(one_port.len(), 1);
    let twice = ["192.168.15.103:443", "192.168.15.103", "192.168.15.102:443"].map(real);
    assert_eq!(targets::select(&all, None, twice).unwrap().len(), 3, "duplicates are removed");
}

#[test]
fn missing_service_or_server_is_named() {
    let all = cluster();
    let error = |service, server| targets::select(&all, service, [real(server)]).unwrap_err().to_string();
    assert!(error(Some(key(1)), "192.168.15.102").contains("no such service"));
    assert!(error(Some(key(443)), "192.168.15.9").contains("has no real server 192.168.15.9"));
    assert!(error(None, "192.168.15.102:80").contains("no service has a real server 192.168.15.102:80"));
}

#[test]
fn only_the_weight_changes() {
    let target = &one()[0];
    assert_eq!(
        target.set_weight(0).to_string(),
        "-e -t 192.168.15.111:7885 -r 192.168.15.102:7885 -g -w 0 -x 50 -y 40"
    );
    assert_eq!(target.remove().to_string(), "-d -t 192.168.15.111:7885 -r 192.168.15.102:7885");
}
