//! The running table after its daemon has stopped, and a start or reload during a suspended edit.

use lab::SECONDS;

use crate::site::{FILE, Site, WEB, web};

#[test]
fn prune_deletes_a_service_that_only_the_running_table_has() {
    let site = Site::new(&web(&[(1, 1)]));
    let daemon = site.watch("--clear-on-exit");
    site.director.ok("ipvsctl -A -t 10.0.0.100:81 -s rr");
    site.status();
    daemon.stop(5 * SECONDS);
    let planned = site.director.ok(&format!("ipvsctl apply --prune --dry-run {FILE}"));
    assert_eq!(site.director.ok(&format!("ipvsctl apply --prune {FILE}")), planned);
    let _daemon = site.watch("");
    assert_eq!(site.saved(), web(&[(1, 1)]));
}
