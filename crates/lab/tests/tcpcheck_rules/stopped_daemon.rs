//! The running table after its daemon has stopped, and a start or reload during a suspended edit.

use lab::SECONDS;

use crate::site::{FILE, Site, WEB, web};

#[test]
fn prune_deletes_a_service_that_only_the_running_table_has() {
    let site = Site::new(&web(&[(1, 1)]));
    let daemon = site.watch("--clear-on-exit");
    site.director.ok("ipvsctl -A -t 10.0.0.100:81 -s rr");
    site.director.tcpcheck_status();
    daemon.stop(5 * SECONDS);
    let planned = site.director.ok(&format!("ipvsctl apply --prune --dry-run {FILE}"));
    assert_eq!(site.director.ok(&format!("ipvsctl apply --prune {FILE}")), planned);
    let _daemon = site.watch("");
    assert_eq!(site.saved(), web(&[(1, 1)]));
}

#[test]
fn edit_of_a_withheld_server_says_how_to_go_on_without_the_daemon() {
    let mut site = Site::new(&web(&[(1, 1), (2, 1)]));
    let daemon = site.watch("");
    site.fail(2);
    site.expect_removal(2);
    let [add, delete] = ["-a", "-d"].map(|command| format!("ipvsctl {command} {WEB} -r 10.0.0.2"));
    let replace = format!("{delete} && {add}");
    assert_eq!(site.director.sh(&replace).stderr, "");
    daemon.stop(5 * SECONDS);

    let mut warning = String::new();
    for command in
        [add, replace, format!("ipvsctl -C && ipvsctl -R <{FILE}"), format!("ipvsctl apply {FILE}")]
    {
        warning = site.director.sh(&command).stderr;
        assert!(warning.contains("no clients go to 10.0.0.2:80"), "{command}: {warning}");
        assert_eq!(site.weights(), [(1, 1)]);
    }
    let (_, remedy) = warning.split_once("without it: ").unwrap();
    assert_eq!(site.director.sh(remedy).status, 0);
    assert_eq!(site.weights(), [(1, 1), (2, 1)]);
}

#[test]
fn start_and_reload_do_not_wait_for_a_suspended_edit() {
    let site = Site::new(&web(&[(1, 1)]));
    site.watch("").stop(5 * SECONDS);
    site.director.script(
        "/run/hold",
        "#!/bin/sh\nexec flock /run/lvs/rules-*.edit.lock sh -c 'echo held; exec sleep 600'\n",
    );
    let holder = site.director.spawn("/run/hold");
    holder.wait_for_line("held", 10 * SECONDS);

    site.director.write(FILE, &web(&[(1, 2)]));
    let daemon = site.watch("");
    assert!(daemon.log().contains("not waiting any longer"), "{}", daemon.log());
    assert_eq!(site.weights(), [(1, 2)]);
    site.director.write(FILE, &web(&[(1, 3)]));
    assert!(site.director.ok("tcpcheck reload").contains("not waiting any longer"));
    assert_eq!(site.weights(), [(1, 3)]);
}
