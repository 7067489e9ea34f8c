//! `probe` accounts for every server of a VIP.

use lab::fixtures::rs_prep_hosts::{codes, report, set};
use lab::{SECONDS, wait};

use crate::site::Site;

#[test]
fn no_response_of_many_healthy_servers_is_lost() {
    let site = Site::new();
    let _server = site.thousand_servers("80 81 82 83");
    for (servers, ports) in [(1000, 80..81), (100, 80..84)] {
        let mut file = String::new();
        for port in ports {
            file += &format!("virtual_server 10.0.0.100 {port} {{\nlb_kind DR\nprotocol TCP\n");
            for n in 0..servers {
                file += &format!("real_server 10.0.{}.{} {port} {{\n}}\n", 4 + n / 256, n % 256);
            }
            file += "}\n";
        }
        site.master.write("/etc/lvs.conf", &file);
        let probe = site.master.run("rs-prep probe 10.0.0.100 -f /etc/lvs.conf -t 500ms --json");
        assert_eq!(codes(&probe), set(&[]));
        assert_eq!(report(&probe)["servers"].as_array().unwrap().len(), servers);
    }
}

#[test]
fn server_that_tcpcheck_has_removed_is_named() {
    let site = Site::new();
    let _server = site.server(11, "rs-prep up 10.0.0.100", "80");
    let rules =
        "-A -t 10.0.0.100:80 -s rr\n-a -t 10.0.0.100:80 -r 10.0.0.11\n-a -t 10.0.0.100:80 -r 10.0.0.12\n";
    site.master.write("/etc/rules", rules);
    let _tcpcheck = site.master.spawn("tcpcheck watch --rules /etc/rules");
    wait(60 * SECONDS, "the removal", || {
        let table = site.master.ok("ipvsctl -Ln");
        table.contains("10.0.0.11") && !table.contains("10.0.0.12")
    });
    let probe = site.master.run("rs-prep probe 10.0.0.100 -p 80");
    assert_eq!(probe.status, 0, "{probe}");
    assert!(probe.stderr.contains("10.0.0.12: not tested") && !probe.stderr.contains("10.0.0.11"), "{probe}");
    assert!(probe.stdout.ends_with("healthy: 10.0.0.100\n"), "{probe}");
    let without_port = site.master.ok("rs-prep probe 10.0.0.100");
    assert!(without_port.ends_with("ARP is correct; no port was tested\n"), "{without_port}");

    let quiet = site.master.run("rs-prep -q probe 10.0.0.100 -p 80");
    assert_eq!((quiet.status, quiet.stdout.as_str(), quiet.stderr.as_str()), (0, "", ""));
}
