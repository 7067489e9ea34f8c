//! Invalid files, and changes that need a start or a restart.

use lab::SECONDS;
use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units::{self, OPTIONS_FILE};

use crate::cluster::Cluster;
use crate::files::{Files, Setup, append, edit};
use crate::run::lvs_apply;

#[test]
fn daemons_are_never_started_or_restarted() {
    let mut cluster = Cluster::boot(Files::new(Setup::Recommended));
    let host = &cluster.master.host.clone();
    lvs_apply(host, "-n", "passed").has_test("ok", "checks", "2 of 2 servers pass");
    let run = lvs_apply(host, "--force", "refused");
    run.lists("obstacles", &["tcpcheck is not running"]).lists("obstacles", &["vrrpd is not running"]);
    cluster.files.with_health_page("/helthz").write(host);
    lvs_apply(host, "-n", "refused").has_test("failed", "checks", "no server passes");

    cluster.files.write(host);
    cluster.start();
    edit(host, OPTIONS_FILE, "--rules", "--metrics-listen 127.0.0.1:9100 --rules");
    cluster.leaves_alone("-n", "passed");
    cluster.leaves_alone("--force", "refused").lists("obstacles", &["--metrics-listen", "restart tcpcheck"]);

    cluster.master.daemons[0].stop(10 * SECONDS);
    lvs_apply(host, "", "refused").lists("obstacles", &["tcpcheck is not running"]);
    cluster.master.daemons[0] = units::start(host, "tcpcheck");
    lvs_apply(host, "", "unchanged");
}

#[test]
fn force_does_not_override_an_error() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    for (path, old, new, error) in [
        (RULES_FILE, "-w 1", "-w one", "rules:2"),
        (OPTIONS_FILE, "--timeout", "--timout", "--timout"),
        (OPTIONS_FILE, "--vrid 51", "--vrid 510", "510"),
    ] {
        edit(host, path, old, new);
        cluster.leaves_alone("--force", "invalid").lists("errors", &[error]);
        cluster.files.write(host);
    }
    append(host, OPTIONS_FILE, "--vip 10.0.0.112\n");
    cluster.leaves_alone("--force", "invalid").lists("errors", &[":3:1: error: systemd ignores"]);
}
