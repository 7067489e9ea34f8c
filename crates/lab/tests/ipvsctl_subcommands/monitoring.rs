//! `ipvsctl metrics` and `top`.

use lab::{SECONDS, wait};

use crate::{Cluster, VIP};

#[test]
fn metrics_pass_promtool() {
    let cluster = Cluster::new("-s rr -p 300");
    cluster.client.ok(&format!("lab get {VIP}:80"));
    let row = "ipvs_service_connections_total{local_address=\"192.168.15.111\",local_port=\"80\",local_mark=\"\",proto=\"TCP\"} 1\n";
    // The kernel sums its counters periodically.
    wait(10 * SECONDS, "the connection to be counted", || {
        cluster.director.ok("ipvsctl metrics").contains(row)
    });
    cluster.director.ok("ipvsctl metrics --output /run/ipvs.prom");
    let validation =
        cluster.director.sh("$($LVS_LAB_CHECKOUT/scripts/lab/find-promtool) check metrics </run/ipvs.prom");
    assert_eq!(
        (validation.status, validation.stdout.as_str(), validation.stderr.as_str()),
        (0, "", ""),
        "{validation}"
    );
}

#[test]
fn top_once_shows_kernel_counters() {
    let cluster = Cluster::new("-s rr");
    let _clients = [cluster.connection(), cluster.connection()];
    let text = cluster.director.ok("ipvsctl top --once");
    let rows: Vec<Vec<&str>> = text.lines().skip(1).map(|l| l.split_whitespace().collect()).collect();
    assert_eq!(rows[0][..5], ["TCP", "192.168.15.111:80", "10", "2", "0"], "{text}");
    assert_eq!(rows[1][..5], ["->", "192.168.15.102:80", "5", "1", "0"], "{text}");
    assert_eq!(rows[2][..5], ["->", "192.168.15.103:80", "5", "1", "0"], "{text}");
    assert!(text.lines().all(|l| l.len() < 80), "{text}");
    let refused = cluster.director.run("ipvsctl top");
    assert_eq!(refused.status, 2, "without a terminal: {refused}");
}

#[test]
fn top_restores_terminal_on_every_exit() {
    let cluster = Cluster::new("-s rr");
    let script = "stty -g >/run/before; ipvsctl top --interval 100ms; echo status $?; stty -g >/run/after";
    for end in ["q", "INT", "TERM", "HUP", "QUIT"] {
        // Run top on its own terminal, with input from a FIFO that this shell keeps open.
        let keys = "mkfifo /run/keys 2>/dev/null; exec 8<>/run/keys; script -qec \"$0\" /dev/null <&8";
        let top = cluster.director.spawn(&["bash", "-c", keys, script]);
        top.wait_for_line("TCP  192.168.15.111:80", 10 * SECONDS);
        let director = &cluster.director;
        match end {
            "q" => director.ok(&["sh", "-c", "printf q >/run/keys"]),
            signal => director.ok(&format!("pkill -{signal} -x ipvsctl")),
        };
        top.wait_for_line("status 0", 10 * SECONDS);
        wait(5 * SECONDS, "the terminal settings are restored", || {
            let (before, after) = (director.read("/run/before"), director.sh("cat /run/after").stdout);
            !after.is_empty() && before == after
        });
        let log = top.log();
        let restored_at =
            log.rfind("\x1b[?25h\x1b[?1049l").expect("top restores the cursor and the main screen");
        assert!(
            restored_at > log.rfind("\x1b[?1049h").expect("top uses the alternate screen"),
            "{end}: {log:?}"
        );
        director.ok("rm /run/after");
        top.kill();
    }
}
