//! `lvs-apply` passes on every setup, both without a change and with a correct added server.

use std::net::SocketAddr;

use lab::fixtures::example_cluster::FILE;
use lab::fixtures::programs;
use lab::fixtures::readme_setup::RULES_FILE;
use lab::{Host, SECONDS, wait};

use crate::machine::Machine;
use crate::setup::{B, Kind, SPARE, Setup};
use crate::site::Site;

/// Runs on director b, which is in service after every event. The site keeps the added server.
pub(crate) fn verify(site: &mut Site<'_>) {
    if !programs::directory().join("lvs-apply").exists() && programs::other_commit().is_some() {
        return;
    }
    let (setup, director) = (site.setup, site.machine(B).host.clone());
    // With unchanged files, lvs-apply cannot distinguish that firewall from a missing VIP, and must fail on the latter.
    let unchanged = if setup.has_firewall { "lvs-apply --force" } else { "lvs-apply" };
    expect(&director, unchanged, "Nothing has changed.");
    if setup.kind == Kind::FloatingIp {
        return;
    }
    let mut server = Machine::boot(director.lab(), setup, SPARE);
    server.add_loopback_vip();
    server.start_application();
    wait(10 * SECONDS, "usable addresses", || server.host.ok("ip address show tentative").is_empty());
    add_server(&director, setup);
    expect(&director, "lvs-apply", "Applied.");
}

fn add_server(director: &Host, setup: &Setup) {
    let (address, port) = (setup.address(SPARE), setup.services[0].port);
    if setup.kind == Kind::DropIn {
        let blocks = format!("real_server {address} {port} {{\nTCP_CHECK {{\n}}\n}}\nreal_server");
        director.write(FILE, &director.read(FILE).replacen("real_server", &blocks, 1));
    } else {
        let (service, server) = (SocketAddr::new(setup.vip, port), SocketAddr::new(address, port));
        director.write(RULES_FILE, &format!("{}-a -t {service} -r {server} -g\n", setup.rules()));
    }
}

#[track_caller]
fn expect(director: &Host, command: &str, conclusion: &str) {
    let output = director.run(&programs::resolve(command));
    assert!(output.status == 0 && output.stdout.contains(conclusion), "{output}");
}
