//! Each new path is probed by its planned method.

use std::net::TcpListener;

use lab::fixtures::example_cluster::FILE;
use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units::OPTIONS_FILE;

use crate::cluster::{Cluster, connect};
use crate::files::{Setup, VIP, append, edit};
use crate::run::lvs_apply;

const PATH: &str = "vip-on-servers";

#[test]
fn wrong_forwarding_method_is_refused_on_either_director() {
    let mut cluster = Cluster::running(Setup::KeepalivedConf);
    cluster.add_server(3, &[VIP]);
    let backup = cluster.start_backup();
    for host in [&backup.host, &cluster.master.host] {
        for (line, status, result, text) in [
            ("", "refused", "failed", "by NAT"),
            ("lb_kind TUN", "refused", "failed", "by IPIP"),
            ("lb_kind TUN type gre", "passed", "note", "not tested"),
            ("lb_kind DR", "passed", "ok", "10.0.0.3 accepted a connection"),
        ] {
            cluster.files.with_servers(&[1, 2, 3]).write(host);
            edit(host, FILE, "lb_kind DR", line);
            lvs_apply(host, "-n", status).has_test(result, PATH, text);
        }
    }
}

#[test]
fn unprepared_server_is_refused_and_attracts_no_client() {
    let mut cluster = Cluster::running(Setup::Recommended);
    cluster.add_server(3, &[]);
    cluster.files.with_servers(&[1, 2, 3]).write(&cluster.master.host);
    cluster.without_failed_request(|| {
        cluster.leaves_alone("-n", "refused").has_test("failed", PATH, "rs-prep up 10.0.0.111");
        // Only the explicit probe keeps such a server out from the start.
        edit(&cluster.master.host, OPTIONS_FILE, "--rules", "--via vip --rules");
        cluster.leaves_alone("--yes", "refused").has_test("failed", PATH, "rs-prep up 10.0.0.111");
    });
    cluster.servers[2].host.ok("ip address add 10.0.0.111/32 dev lo");
    cluster.servers[2].host.ok("ip neighbor flush all");
    cluster.leaves_alone("", "refused").has_test("failed", PATH, "answers ARP");
    let entry = cluster.client.ok("ip neighbor show 10.0.0.111");
    assert!(entry.contains("02:00:0a:00:00:64"), "{entry}");
}

#[test]
fn application_must_listen_on_the_vip() {
    let cluster = Cluster::running(Setup::KeepalivedConf);
    let host = &cluster.master.host;
    let server = connect(host.lab(), Setup::KeepalivedConf, 3);
    server.ok("rs-prep up 10.0.0.111");
    let _listeners =
        server.on_net(|| [80, 81].map(|port| TcpListener::bind(("10.0.0.3", port)).expect("a port")));
    let block = |port: u16| format!("real_server 10.0.0.3 {port} {{\nTCP_CHECK {{\n}}\n}}\n");

    append(
        host,
        FILE,
        &format!("virtual_server 10.0.0.111 81 {{\nlb_kind DR\nprotocol TCP\n{}}}\n", block(81)),
    );
    cluster.leaves_alone("--yes", "refused").has_test("failed", PATH, "RIP only");

    cluster.files.write(host);
    edit(host, FILE, "real_server", &(block(80) + "real_server"));
    cluster.leaves_alone("", "refused").has_test("failed", PATH, "RIP only");
}

#[test]
fn firewall_must_set_a_new_mark() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    if host.run("iptables-legacy -t mangle -S").status != 0 {
        return lab::skip("this kernel lacks iptables");
    }
    host.write(RULES_FILE, "-A -f 80 -s rr\n-a -f 80 -r 10.0.0.1 -g\n");
    let run = cluster.leaves_alone("--yes", "refused");
    run.has_test("failed", "mark", "no firewall rule").has_test("note", "server-state", "it has no check");
    host.ok("iptables-legacy -t mangle -A PREROUTING -d 10.0.0.111 -p tcp --dport 80 -j MARK --set-mark 80");
    cluster.leaves_alone("-n --yes", "passed").has_test("ok", "mark", "sets mark 80");
}
