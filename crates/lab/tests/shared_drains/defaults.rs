//! Sharing needs no option, and does not disturb a director that has no peer.

use lab::{Host, SECONDS};

use crate::cluster::{Director, Files, Network, VIP, evacuation};

#[track_caller]
fn expect_no_warning(host: &Host) {
    let (resume, roll) = ("tcpcheck resume 10.0.0.1", "tcpcheck roll --settle 0 10.0.0.1 -- true");
    for command in ["tcpcheck drain 10.0.0.1", resume, &evacuation(1), resume, roll] {
        let output = host.run_for(command, 60 * SECONDS);
        let text = output.to_string();
        let is_about_others =
            ["other director", "backup", "vrrpd", "confirm", "share"].iter().any(|word| text.contains(word));
        assert!(output.status == 0 && !is_about_others, "{output}");
        // A roll warns that a TCP check may miss a broken release.
        assert!(output.stderr.lines().all(|line| line.contains("has only a TCP check")), "{output}");
    }
}

#[test]
fn single_director_gets_no_warning_with_vrrpd_or_with_a_static_vip() {
    let network = Network::new();
    let mut director = Director::boot(&network.lab, 101, &Files::plain()).start();
    director.wait_for_vip();
    expect_no_warning(&director.host);
    director.host.ok("lvs-doctor");

    for daemon in director.daemons.drain(..) {
        daemon.stop(10 * SECONDS);
    }
    director.host.ok(&format!("ip address add {VIP}/32 dev ens192"));
    let _tcpcheck = lab::fixtures::units::start(&director.host, "tcpcheck");
    expect_no_warning(&director.host);
}

#[test]
fn options_of_the_previous_readme_equal_the_short_form() {
    let network = Network::new();
    let _pages: Vec<_> = network.servers.iter().map(|(host, _)| host.serve("lab http 443 200 tls")).collect();
    let short = Files {
        tcpcheck: format!("--rules /etc/lvs/rules --check https://{VIP}/healthz"),
        ..Files::new("-t 10.0.0.100:443", "-s rr", "-g")
    };
    let long = Files {
        vrrpd: format!("{} --nopreempt --follow-checks --sync-connections", short.vrrpd),
        ..short.with("--via vip --interval 1s --reset-after 30s --share-drains")
    };

    let [master, backup] = network.pair_of([&long, &short]);

    master.wait_for_status("10.0.0.102: equal");
    backup.wait_for_status("10.0.0.101: equal");
    backup.confirmed("tcpcheck drain 10.0.0.1");
    for director in [&master, &backup] {
        director.expect_drains(&["r1:443"]);
        director.wait_for_status("safeguards: sync-connections, follow-checks\n");
        let status = director.host.ok("tcpcheck status");
        assert!(
            status.contains("safeguards: reset-after, via-vip, share-drains, store-drains\n"),
            "{status}"
        );
    }
}
