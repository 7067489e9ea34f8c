//! The secrets in a private options file stay private while the units run.

use lab::fixtures::units::{self, OPTIONS_FILE, write_options};

use crate::options_file::{CHECKS, ROUTER, start};
use crate::web_site::WebSite;

const TOKEN: &str = "example-token";
const PASSWORD: &str = "example1";
const AS_NOBODY: &str = "setpriv --reuid 65534 --regid 65534 --clear-groups";
/// The command lines and environments of the host's processes, and the daemons' files.
const PLACES: &str = "/proc/[0-9]*/cmdline /proc/[0-9]*/environ /run/lvs /run/vrrpd /var/lib/lvs";

#[test]
fn other_users_find_no_secret_in_proc_or_run() {
    let site = WebSite::new();
    let host = &site.director;
    let checks = CHECKS.replace("healthz", &format!("healthz?token={TOKEN}"));
    write_options(host, &checks, &format!("{ROUTER} --password {PASSWORD}"));
    host.ok(&format!("chmod 600 {OPTIONS_FILE}"));
    let _daemons = start(&site);
    host.ok("tcpcheck drain 10.0.0.1");
    host.ok("vrrpd reload --all");

    // The text comes from standard input, so that the search does not find its own command line.
    let search = |user: &str, text: &str| {
        host.input(&["sh", "-c", &format!("{user} grep -rlsaF -D skip -f - {PLACES}")], text).stdout
    };

    for secret in [TOKEN, PASSWORD] {
        assert!(search("", secret).contains("/environ"), "root finds {secret}");
        assert_eq!(search(AS_NOBODY, secret), "", "{secret}");
    }
    for unit in units::DIRECTOR {
        assert!(search(AS_NOBODY, unit).contains("/cmdline"), "the user sees {unit}");
    }
}
