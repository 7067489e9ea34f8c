//! `tcpcheck watch --rules` takes over the running table and the drains of an earlier release.

use std::net::TcpStream;

use lab::fixtures::tcpcheck_director::Director;
use lab::{Host, SECONDS, wait};

use crate::recorded::{pre_upgrade_command, released, use_released_file, use_retired_file};

pub(crate) const RULES: &str = "\
-A -t 10.0.0.100:80 -s rr
-a -t 10.0.0.100:80 -r 10.0.0.1:1001 -m -w 1
-a -t 10.0.0.100:80 -r 10.0.0.2:1002 -m -w 2
-a -t 10.0.0.100:80 -r 10.0.0.9:1009 -m -w 9
-A -t 10.0.0.100:81 -s rr
-a -t 10.0.0.100:81 -r 10.0.0.2:1002 -m -w 2
";
const UNSAVED_EDIT: &str = "-a -t 10.0.0.100:80 -r 10.0.0.1:1003 -m -w 3";
const WATCH_RULES: &str = "tcpcheck watch --rules /run/checks.conf --interval 1 --timeout 7 --retries 0";
/// Matches the running table, but not the file of the withheld servers.
const RUNNING_TABLE: &str = "/run/lvs/rules-*[0-9].json";

pub(crate) fn running_table_keeps_edits_failures_and_drains(release: &str) {
    let director = Director::new(RULES);
    let [_first, second, _third, _drained] = [1001, 1002, 1003, 1009].map(|port| director.serve(port));
    let host = &director.host;
    let watch = host.spawn(&pre_upgrade_command(WATCH_RULES));
    watch.wait_for_line("watching", 5 * SECONDS);
    host.ok(&pre_upgrade_command(&format!("ipvsctl {UNSAVED_EDIT}")));
    host.ok(&pre_upgrade_command("tcpcheck drain 10.0.0.9"));
    second.kill();
    let has_failed_server = || director.table().contains(":80 -r 10.0.0.2:1002");
    wait(60 * SECONDS, "the failed server to be removed", || !has_failed_server());
    host.run(&pre_upgrade_command("tcpcheck status"));
    watch.kill();
    use_released_file(release, host, "rules.json", RUNNING_TABLE);
    use_released_file(release, host, "rules-withheld.json", "/run/lvs/rules-*.withheld.json");
    use_released_file(release, host, "tcpcheck-rules.json", "/run/lvs/tcpcheck-*.json");

    let saved = host.ok("ipvsctl -Sn");
    assert!(RULES.lines().chain([UNSAVED_EDIT]).all(|rule| saved.contains(rule)), "{saved}");
    let explanation = host.ok("tcpcheck explain 10.0.0.1:1003");
    assert!(explanation.contains("timeout 7s"), "{explanation}");
    let before = director.table();
    host.ok("ipvsctl -e -t 10.0.0.100:80 -r 10.0.0.2:1002 -m -w 4");
    host.ok("ipvsctl -e -t 10.0.0.100:80 -r 10.0.0.9:1009 -m -w 8");
    assert_eq!(director.table(), before, "the failed and the drained server get no clients");

    let watch = host.spawn(WATCH_RULES);
    watch.wait_for_line("watching", 5 * SECONDS);
    assert_eq!(director.table(), before, "{}", watch.log());
    let status = host.run("tcpcheck status");
    assert!(status.stdout.contains("3 unsaved changes"), "{status}");
    let _second = director.serve(1002);
    host.ok("tcpcheck resume 10.0.0.9");
    wait(10 * SECONDS, "both servers to return with their new weights", || {
        let table = director.table();
        table.contains("10.0.0.2:1002 -m -w 4") && table.contains("10.0.0.9:1009 -m -w 8")
    });
}

pub(crate) fn tcpcheck_stores_the_drains_of_the_running_release(release: &str) {
    let director = Director::new(RULES);
    let _servers = [1001, 1002, 1009].map(|port| director.serve(port));
    let host = &director.host;
    let watch = host.spawn(&pre_upgrade_command(WATCH_RULES));
    watch.wait_for_line("watching", 5 * SECONDS);
    host.ok(&pre_upgrade_command("tcpcheck drain 10.0.0.9"));
    watch.kill();
    // Another scenario records this file.
    let state = host.ok(&["sh", "-c", "ls /run/lvs/tcpcheck-*.json"]);
    host.write(state.trim_end(), &released(release, "tcpcheck-rules.json"));
    host.ok("rm -rf /var/lib/lvs");

    let watch = host.spawn(WATCH_RULES);
    wait_for_stored_drain(host, "10.0.0.9");
    watch.kill();

    // A reboot empties the table and /run.
    host.ok("ipvsadm -C");
    host.ok("rm -r /run/lvs");
    let watch = host.spawn(WATCH_RULES);
    watch.wait_for_line("watching", 5 * SECONDS);
    assert!(director.table().contains("10.0.0.9:1009 -m -w 0"), "{}", watch.log());
}

pub(crate) fn stored_drain_follows_its_name_after_a_boot(release: &str) {
    let director = Director::new(&RULES.replace("10.0.0.9:1009", "web:1009"));
    let host = &director.host;
    host.write("/etc/hosts", "10.0.0.9 web\n");
    let watch = host.spawn(&pre_upgrade_command(WATCH_RULES));
    watch.wait_for_line("watching", 5 * SECONDS);
    host.ok(&pre_upgrade_command("tcpcheck drain --force 10.0.0.9"));
    wait_for_stored_drain(host, "10.0.0.9");
    watch.kill();
    use_released_file(release, host, "drains.json", "/var/lib/lvs/drains.json");

    host.ok("ipvsadm -C");
    host.ok("rm -r /run/lvs");
    host.write("/etc/hosts", "10.0.0.8 web\n");
    let watch = host.spawn(WATCH_RULES);
    watch.wait_for_line("10.0.0.8 stays drained, as before the boot", 5 * SECONDS);
}

#[track_caller]
pub(crate) fn wait_for_stored_drain(host: &Host, server: &str) {
    wait(10 * SECONDS, &format!("the stored drain on {}", host.name()), || {
        let stored = host.try_read("/var/lib/lvs/drains.json").unwrap_or_default();
        stored.contains(&format!(r#""drained":"{server}\n""#))
    });
}

pub(crate) fn running_table_is_restored_after_a_clear(release: &str) {
    let director = Director::new(RULES);
    let _servers = [1001, 1002, 1003, 1009].map(|port| director.serve(port));
    let host = &director.host;
    let watch = host.spawn(&pre_upgrade_command(WATCH_RULES));
    watch.wait_for_line("watching", 5 * SECONDS);
    watch.kill();
    host.ok(&pre_upgrade_command(&format!("ipvsctl {UNSAVED_EDIT}")));
    host.ok(&pre_upgrade_command("ipvsctl -C"));
    use_released_file(release, host, "rules-cleared.json", RUNNING_TABLE);

    let _watch = host.spawn(WATCH_RULES);
    wait(10 * SECONDS, "the unsaved edit", || director.table().contains(UNSAVED_EDIT));
}

pub(crate) fn tcpcheck_keeps_settings_names_and_a_borrowed_sysctl(release: &str) {
    let director = Director::new(&RULES.replace("10.0.0.1:1001", "web:1001"));
    let [server, _others @ ..] = [1001, 1002, 1009].map(|port| director.serve(port));
    let host = &director.host;
    let sysctl = || host.ok("sysctl -n net.ipv4.vs.expire_nodest_conn");
    host.write("/etc/hosts", "10.0.0.1 web\n");
    let options = "--timeout 10.0.0.100:80=9 --reset-after 0";
    let watch = host.spawn(&pre_upgrade_command(&format!("{WATCH_RULES} {options}")));
    watch.wait_for_line("watching", 5 * SECONDS);
    host.ok(&pre_upgrade_command("ipvsctl -e -t 10.0.0.100:80 -r 10.0.0.1:1001 -m -w 5"));
    server.kill();
    wait(10 * SECONDS, "the borrowed sysctl", || sysctl() != "0\n");
    watch.kill();
    use_released_file(release, host, "rules-names.json", RUNNING_TABLE);
    use_released_file(release, host, "tcpcheck-settings.json", "/run/lvs/tcpcheck-*.json");
    use_retired_file(release, host, "reset-marker", "reset");

    let _server = director.serve(1001);
    let explanation = host.ok("tcpcheck explain 10.0.0.1:1001");
    assert!(explanation.contains("timeout 9s"), "{explanation}");

    let _watch = host.spawn(WATCH_RULES);
    wait(10 * SECONDS, "the unsaved weight and the restored sysctl", || {
        director.table().contains("10.0.0.1:1001 -m -w 5") && sysctl() == "0\n"
    });
}

pub(crate) fn tcpcheck_ends_a_killed_evacuation(release: &str) {
    let director = Director::new(&RULES.replace("-s rr", "-s rr -p 600"));
    let _servers = [1001, 1002, 1009].map(|port| director.serve(port));
    let host = &director.host;
    let sysctls =
        || host.ok("sysctl -n net.ipv4.vs.expire_nodest_conn net.ipv4.vs.expire_quiescent_template");
    host.ok("ip address add 10.0.0.100/24 dev ens192");
    let watch = host.spawn(&pre_upgrade_command(WATCH_RULES));
    watch.wait_for_line("watching", 5 * SECONDS);
    // Port 81 has only the second server, so the evacuation waits for this connection.
    let _client = host.on_net(|| TcpStream::connect("10.0.0.100:81").expect("a connection"));
    host.ok(&pre_upgrade_command("ipvsctl -a -t 10.0.0.100:81 -r 10.0.0.1:1001 -m"));
    let evacuation = host.spawn(&pre_upgrade_command("tcpcheck drain 10.0.0.2 --evacuate --wait 10m"));
    wait(10 * SECONDS, "both sysctls", || sysctls() == "2\n2\n");
    evacuation.wait_for_line("left:", 60 * SECONDS);
    watch.kill();
    evacuation.kill();
    use_retired_file(release, host, "evacuation-marker", "evacuation");
    use_retired_file(release, host, "evacuation-sysctls.json", "roll");
    use_retired_file(release, host, "unbind-marker", "unbind");

    let _watch = host.spawn(WATCH_RULES);
    // A plain drain remains. Like any other, it needs the first sysctl for as long as its server has connections.
    wait(10 * SECONDS, "the end of the second sysctl", || sysctls() == "2\n0\n");
    host.ok("tcpcheck resume 10.0.0.2");
    wait(10 * SECONDS, "the restored sysctls", || sysctls() == "0\n0\n");
}
