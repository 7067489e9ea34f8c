//! Each slip is refused: no request fails, and the running state is unchanged.

use lab::fixtures::readme_setup::RULES_FILE;
use lab::{SECONDS, wait};

use crate::cluster::{CLIENT, Cluster};
use crate::files::{NEW_VIP, Setup, VIP, edit};
use crate::run::lvs_apply;
use crate::web_server::Condition;

fn no_server_would_pass(cluster: &Cluster) {
    cluster.refuses(&cluster.files.with_health_page("/helthz"), "checks", "no server passes");
    cluster.refuses(&cluster.files.with_servers(&[8, 9]), "checks", "no server passes");
}

fn servers_lack_the_new_vip(cluster: &Cluster) {
    let [first, second, vip] = [1, 2, NEW_VIP].map(|number| cluster.files.setup.address(number));
    let message = format!("{first} and {second} do not accept {vip}");
    cluster.refuses(&cluster.files.with_new_site(), "vip-on-servers", &message);
}

fn new_vip_is_in_use(cluster: &Cluster) {
    cluster.refuses(&cluster.files.with_vips(&[VIP, 1]), "vip-unused", "a real server's address");
    let files = cluster.files.with_vips(&[VIP, CLIENT]).with_services(&[VIP, CLIENT]);
    cluster.refuses(&files, "vip-unused", "another host has");
}

fn service_and_vip_do_not_match(cluster: &Cluster) {
    cluster.refuses(&cluster.files.with_vips(&[11]), "service-vip", "would lose its VIP");
    cluster.refuses(&cluster.files.with_new_site().with_vips(&[VIP, 121]), "service-vip", "is on no VIP");
}

fn refuses_each_slip(cluster: &Cluster) {
    cluster.without_failed_request(|| {
        no_server_would_pass(cluster);
        servers_lack_the_new_vip(cluster);
        new_vip_is_in_use(cluster);
        service_and_vip_do_not_match(cluster);
        cluster.files.write(&cluster.master.host);
        cluster.leaves_alone("", "unchanged");
    });
}

fn kept_server_is_removed(cluster: &Cluster) {
    for server in &cluster.servers {
        server.set(Condition::Unhealthy);
    }
    cluster.wait_for_servers("failed checks", |server| !server.up);
    let mut kept = None;
    wait(10 * SECONDS, "a kept server", || {
        kept = cluster.server_states().iter().position(|server| server.kept);
        kept.is_some()
    });
    let (kept, other) = if kept == Some(0) { (1, 2) } else { (2, 1) };
    cluster.without_failed_request(|| {
        cluster.refuses(
            &cluster.files.with_servers(&[other]),
            "checks",
            "if the kept one is dead, use --force",
        );
        cluster.files.with_servers(&[kept]).write(&cluster.master.host);
        lvs_apply(&cluster.master.host, "", "applied").has_test("note", "checks", "as before");
    });
}

#[test]
fn recommended_setup() {
    let cluster = Cluster::running(Setup::Recommended);
    refuses_each_slip(&cluster);
    kept_server_is_removed(&cluster);
}

#[test]
fn ipv6() {
    let cluster = Cluster::running(Setup::Ipv6);
    refuses_each_slip(&cluster);
    kept_server_is_removed(&cluster);
}

#[test]
fn keepalived_conf() {
    let mut cluster = Cluster::running(Setup::KeepalivedConf);
    refuses_each_slip(&cluster);
    // Its check passes, because it does not go through the VIP.
    cluster.add_server(3, &[]);
    cluster.without_failed_request(|| {
        cluster.refuses(
            &cluster.files.with_servers(&[1, 2, 3]),
            "vip-on-servers",
            "10.0.0.3 does not accept",
        );
    });
}

#[test]
fn idle_servers_do_not_count_and_force_overrides_a_test() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    cluster.without_failed_request(|| {
        cluster.files.with_servers(&[1, 9]).write(host);
        edit(host, RULES_FILE, "-w 1", "-w 0");
        cluster.leaves_alone("-n", "refused").has_test("failed", "checks", "no server passes");

        cluster.files.write(host);
        host.ok("tcpcheck drain 10.0.0.1");
        cluster.refuses(&cluster.files.with_servers(&[1]), "checks", "no server would get clients");
        cluster.files.write(host);
        host.ok("tcpcheck resume 10.0.0.1");

        cluster.files.with_new_site().write(host);
        // This adds a note, which must come before the failure.
        edit(host, RULES_FILE, "-s rr", "-s wrr");
        let output = host.run("lvs-apply");
        for line in [
            "Changes\n  + VIP 10.0.0.112\n  + service 10.0.0.112:80 with 2 real servers\n",
            "  ok      no other host has 10.0.0.112\n",
            "  FAILED  10.0.0.1 and 10.0.0.2 do not accept 10.0.0.112\n",
            "help: on each, run: rs-prep up 10.0.0.112\nNothing was applied.",
        ] {
            assert!(output.status == 1 && output.stdout.contains(line), "{line}: {output}");
        }
        let forced = host.run("lvs-apply --force");
        for text in ["do not accept 10.0.0.112", "FAILED  [vip-missing]", "IS APPLIED"] {
            assert!(forced.status == 1 && forced.stdout.contains(text), "{text}: {forced}");
        }
        assert!(host.holds("10.0.0.112"));
    });
}
