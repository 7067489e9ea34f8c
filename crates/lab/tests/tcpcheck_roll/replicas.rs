//! An updated server whose health page fails during the next update, as that of a database's donor does.

use lab::fixtures::tcpcheck_director::{Director, FILE};
use lab::{Daemon, SECONDS, wait};

use crate::web::start_nginx;
use crate::{expect_exit, finish_update, install_update};

const RULES: &str = "-A -t 10.0.0.100:80 -s rr
    -a -t 10.0.0.100:80 -r 10.0.0.1:80 -m\n-a -t 10.0.0.100:80 -r 10.0.0.2:80 -m\n";
const NGINX: &str = "daemon off; master_process off; user root; pid /run/nginx.pid; events {}
    http { access_log off; server { listen 80; listen 9200;
    if (-f /run/$server_addr.500) { return 500; } if (-f /run/$server_addr.503) { return 503; } return 200; } }";
const WARNING: &str = "warning: 10.0.0.1 responded with 503 during the update of 10.0.0.2";
const FAILURE: &str = "10.0.0.1 has failed a check after its update";

/// A roll that has updated the donor, 10.0.0.1, and is running the command for 10.0.0.2.
struct SecondUpdate {
    director: Director,
    roll: Daemon,
    watch: Daemon,
    _nginx: Daemon,
}

impl SecondUpdate {
    /// Begins a roll whose servers have a health agent on another port.
    fn begin(options: &str) -> Self {
        Self::with_check("10.0.0.100:80=http://:9200/", options)
    }

    fn with_check(url: &str, options: &str) -> Self {
        let director = Director::new(RULES);
        director.backends.write("/etc/site.conf", NGINX);
        let nginx = start_nginx(&director.backends);
        let host = &director.host;
        host.ok("ip address add 10.0.0.100/32 dev ens192");
        let watch = host.spawn(&format!("tcpcheck watch --rules {FILE} --check {url}"));
        watch.wait_for_line("watching", 10 * SECONDS);
        install_update(host);
        let roll = host.spawn(&format!("tcpcheck roll {options} 10.0.0.1 10.0.0.2 -- /etc/update"));
        finish_update(host, 0);
        roll.wait_for_line("updating 10.0.0.2", 30 * SECONDS);
        Self { director, roll, watch, _nginx: nginx }
    }

    fn finish(&self) {
        finish_update(&self.director.host, 0);
        self.roll.wait_for_line("10.0.0.2: back in service", 10 * SECONDS);
    }

    fn fail_donor(&self, status: u16) {
        self.director.backends.write(&format!("/run/10.0.0.1.{status}"), "");
        wait(10 * SECONDS, "the donor is down", || !self.is_donor_up());
    }

    fn repair_donor(&self) {
        self.director.backends.sh("rm /run/10.0.0.1.*");
        wait(10 * SECONDS, "the donor is up", || self.is_donor_up());
    }

    fn is_donor_up(&self) -> bool {
        let log = self.watch.log();
        log.rfind("10.0.0.1:80 is up") >= log.rfind("10.0.0.1:80 is down")
    }
}

#[test]
fn a_503_must_end_before_the_next_server_has_settled() {
    for (recovers, status, message) in [(true, 0, WARNING), (false, 1, FAILURE)] {
        let update = SecondUpdate::begin("");
        update.fail_donor(503);
        update.finish();
        if recovers {
            update.repair_donor();
        }
        expect_exit(&update.roll, status, &[message]);
    }
}

#[test]
fn strict_counts_a_503_that_has_ended() {
    for options in ["--strict", "--strict --settle 0"] {
        let update = SecondUpdate::begin(options);
        update.fail_donor(503);
        update.repair_donor();
        update.finish();
        expect_exit(&update.roll, 1, &[FAILURE]);
    }
}

#[test]
fn a_503_on_the_servers_own_port_counts_by_default() {
    for (options, status, message) in
        [("", 1, FAILURE), ("--settle 0", 1, FAILURE), ("--no-strict", 0, WARNING)]
    {
        let update = SecondUpdate::with_check("http://10.0.0.100/", options);
        update.fail_donor(503);
        update.repair_donor();
        finish_update(&update.director.host, 0);
        expect_exit(&update.roll, status, &[message]);
    }
}

#[test]
fn a_503_that_begins_after_the_update_fails_the_roll() {
    let update = SecondUpdate::begin("");
    update.finish();
    update.roll.wait_for_line("10.0.0.2: watching its checks", 10 * SECONDS);
    update.fail_donor(503);
    update.repair_donor();
    expect_exit(&update.roll, 1, &[FAILURE]);
}

#[test]
fn another_outage_before_the_503_counts_unless_settling_and_strictness_are_off() {
    for (options, status, messages) in
        [("--settle 1s", 1, &[FAILURE][..]), ("--no-strict --settle 0", 0, &[])]
    {
        let update = SecondUpdate::begin(options);
        for http_status in [500, 503] {
            update.fail_donor(http_status);
            update.repair_donor();
        }
        update.finish();
        expect_exit(&update.roll, status, messages);
    }
}
