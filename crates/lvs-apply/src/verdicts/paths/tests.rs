use lvs_protocol::findings::Severity;
use lvs_protocol::paths::Observation::{
    Bypasses, Fails, NotListening, NotTested, Serves, Silent, Unreachable,
};
use lvs_protocol::plan::Server;

use super::*;
use crate::fixtures::{add_vip, cluster, server, service};
use crate::new_paths::{self, Marks};

fn finding(code: &str) -> Finding {
    Finding {
        code: code.to_owned(),
        severity: Severity::Error,
        subject: String::new(),
        sentence: String::new(),
        commands: Vec::new(),
        advice: Vec::new(),
    }
}

/// Evaluates a change whose new paths all have one result, and whose controls all have another.
fn levels(director: &Director, result: &Observation, control: &Observation) -> Vec<Level> {
    let (new, today) = new_paths::find(director, &Marks::new());
    let mut observed: Observations = new.iter().map(|new| (new.path, result.clone())).collect();
    observed.extend(controls(&observed, &today).into_iter().map(|path| (path, control.clone())));
    let (verdicts, _) = evaluate(director, &new, &today, &observed);
    verdicts.iter().map(|verdict| verdict.level).collect()
}

fn with_server(server: Server) -> Director {
    let mut director = cluster();
    director.services.planned[0].servers.push(server);
    director
}

#[test]
fn served_port_is_refused_only_on_proof() {
    for (method, result, control, expected) in [
        (Method::Direct, Serves, Serves, Level::Ok),
        (Method::Gre, NotTested(String::new()), Serves, Level::Note),
        (Method::Direct, Silent(finding(VIP_MISSING)), Serves, Level::Failure),
        (Method::Direct, Silent(finding(VIP_MISSING)), Silent(finding(VIP_MISSING)), Level::Note),
        (Method::Direct, Fails(finding("rip-only")), Serves, Level::Failure),
        (Method::Direct, Fails(finding("rip-only")), Fails(finding("rip-only")), Level::Note),
        (Method::Direct, Bypasses(finding("leak")), Serves, Level::Failure),
        (Method::Direct, Unreachable(finding("no-server")), Serves, Level::Failure),
        (Method::Nat, Fails(finding("forwarding")), Silent(finding(VIP_MISSING)), Level::Failure),
        (Method::Ipip, Silent(finding("tunnel-broken")), Serves, Level::Failure),
        (Method::Ipip, Silent(finding("tunnel-broken")), NotTested(String::new()), Level::Failure),
        (Method::Ipip, Silent(finding("tunnel-broken")), Silent(finding(VIP_MISSING)), Level::Note),
    ] {
        let director = with_server(Server { method, ..server(3) });
        assert_eq!(
            levels(&director, &result, &control),
            [expected],
            "{method}: {result:?} beside {control:?}"
        );
    }
}

#[test]
fn server_without_clients_is_probed_too() {
    for idle in
        [Server { weight: 0, ..server(3) }, Server { health: Health::TimesOut(String::new()), ..server(3) }]
    {
        let director = with_server(idle);
        assert_eq!(levels(&director, &Silent(finding(VIP_MISSING)), &Serves), [Level::Failure]);
        assert_eq!(levels(&director, &NotListening(finding("no-service")), &Serves), [Level::Unconfirmed]);
    }
}

#[test]
fn running_service_is_probed_once_it_gets_its_vip() {
    let mut director = cluster();
    director.services.running.push(service(112));
    director.services.planned.push(service(112));
    assert_eq!(levels(&director, &Serves, &Serves), []);
    add_vip(&mut director, 112);
    assert_eq!(levels(&director, &Silent(finding(VIP_MISSING)), &Serves), [Level::Failure]);
    assert_eq!(levels(&director, &Fails(finding("rip-only")), &Serves), [Level::Failure]);
}

#[test]
fn server_that_is_already_down_is_a_note_only_for_that_port() {
    let mut director = cluster();
    add_vip(&mut director, 112);
    director.services.planned.push(service(112));
    for service in director.services.running.iter_mut().chain(&mut director.services.planned) {
        service.servers[0].health = Health::TimesOut(String::new());
    }
    assert_eq!(levels(&director, &Silent(finding(VIP_MISSING)), &Serves), [Level::Note, Level::Failure]);

    director.services.planned[1].servers[0].address.set_port(81);
    assert_eq!(
        levels(&director, &Silent(finding(VIP_MISSING)), &Serves),
        [Level::Unconfirmed, Level::Failure]
    );
}

#[test]
fn controls_have_the_same_port_or_the_same_server() {
    for (server_of_other_port, expected) in [(2, &["10.0.0.2:80"][..]), (3, &["10.0.0.2:80", "10.0.0.3:443"])]
    {
        let mut other = service(111);
        other.addresses[0].set_port(443);
        other.servers = vec![server(server_of_other_port)];
        let mut director = with_server(server(3));
        director.services.running.push(other.clone());
        director.services.planned.push(other);

        let (new, today) = new_paths::find(&director, &Marks::new());
        let controls = today.controls_of(&new[0].path);
        assert_eq!(Vec::from_iter(controls.iter().map(|path| path.server.to_string())), expected);
    }
}
