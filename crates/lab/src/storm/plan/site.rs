//! The surroundings of a site that is played on both keepalived and lvs-tools, and what happens to them.

use super::keywords;
use super::settings::{EVEN, FIXED, Knob, RARELY, TCPCHECK, VRRPD, knob};

keywords! {
    /// Something that an operator or another program does on a director that runs the `keepalived` command.
    SiteOp {
        /// Stops keepalived and starts it again.
        Restart = "restart",
        /// Sends SIGTERM and kills all of keepalived's processes soon after, as the end of a container does.
        Abort = "abort",
        /// Sends SIGKILL to the parent process only.
        Orphan = "orphan",
        /// Runs `keepalived -t`.
        Test = "test",
        /// Sends the signals that request the state and statistics files.
        Dump = "dump",
        /// Installs a new version of the scripts and deletes the old one.
        Publish = "publish",
        /// Deletes the scripts.
        Uninstall = "uninstall",
        /// Deletes the interface's IPv4 addresses and adds its own again, as `nmcli con up` does.
        Reapply = "reapply",
        /// Deletes the first VIP.
        DeleteVip = "delete-vip",
        /// Adds the first VIP by hand.
        AddVip = "add-vip",
        /// Deletes the routes to the virtual route's usual destination.
        DeleteRoutes = "delete-routes",
    }
}

keywords! {
    /// How a script is installed.
    ScriptFile {
        /// Owned by root, with mode 755.
        Plain = "plain",
        /// Behind two symbolic links, like a file of a Kubernetes ConfigMap.
        Linked = "linked",
        /// Behind a symbolic link in another user's directory.
        ForeignLink = "foreign-link",
        /// Mode 700.
        Private = "private",
        /// Mode 644.
        Unexecutable = "unexecutable",
        /// Mode 777.
        Writable = "writable",
        /// Owned by another user.
        Foreign = "foreign",
        /// Named without a directory, and found through `PATH`.
        InPath = "in-path",
        /// Without a `#!` line.
        NoInterpreter = "no-interpreter",
        /// Not installed.
        Missing = "missing",
    }
}

#[rustfmt::skip]
const SCRIPT_FILES: &[&str] = &[
    "plain", "plain", "plain", "plain", "foreign-link", "linked", "linked", "linked", "private", "unexecutable",
    "writable", "foreign", "in-path", "no-interpreter", "missing",
];
#[rustfmt::skip]
const ROUTES: &[&str] = &[
    "none", "none", "none", "via", "via", "src-first", "dev-first", "append", "metric", "table", "blackhole", "default",
    "nexthops", "options", "ipv6",
];

/// The settings that only compared sites have. `config::site` gives them their meaning.
pub(super) const SITE_KNOBS: &[Knob] = &[
    // The schedule is played on both programs. `keepalived=1` then selects the original for both directors.
    knob("compare", EVEN, FIXED),
    knob("notify", &["none", "each", "each", "any", "both"], VRRPD),
    knob("hook", &["quick", "quick", "quick", "slow", "endless", "forks", "fails", "noisy"], FIXED),
    knob("hook-file", SCRIPT_FILES, FIXED),
    knob("tracker", &["script", "script", "script", "file"], FIXED),
    // How the tracked script fails.
    knob("failure", &["exit", "exit", "hang", "signal", "status-127"], FIXED),
    knob("check-file", SCRIPT_FILES, FIXED),
    knob("init-fail", RARELY, FIXED),
    knob("user", &["root", "root", "unset", "nobody"], FIXED),
    knob("security", EVEN, FIXED),
    // `script` lets keepalived create the FIFO and start its reader. With `foreign`, another user has done both.
    knob("fifo", &["none", "none", "script", "foreign"], FIXED),
    // `startup_script` and `shutdown_script`.
    knob("lifecycle", RARELY, FIXED),
    // With `owner`, instance A has priority 255 on d1.
    knob("start", &["backup", "owner", "master", "delayed"], FIXED),
    knob("vip", &["plain", "plain", "label", "dev", "excluded", "no-track"], VRRPD),
    knob("route", ROUTES, VRRPD),
    knob("rule", &["none", "none", "none", "from", "to", "fwmark"], VRRPD),
    knob("static", RARELY, VRRPD),
    knob("typo", &["none", "none", "none", "none", "none", "no-brace", "extra-brace", "keyword"], FIXED),
    // The host has no `ip` command.
    knob("no-iproute2", RARELY, FIXED),
    // The sysctl `promote_secondaries`, which systemd sets.
    knob("promote", EVEN, FIXED),
    // Another program has an address, a route, a rule and an IPVS service.
    knob("foreign", EVEN, FIXED),
    // The health checks leave from the first VIP.
    knob("bindto", RARELY, FIXED),
    // In the layout `local`, each director's only real server is itself.
    knob("own-server", EVEN, FIXED),
    // There is no VRRP instance, and d1 has the first VIP as a static address.
    knob("standalone", &["0", "0", "0", "0", "0", "1"], FIXED),
    // A hashing scheduler that replaces `scheduler`.
    knob("hash", &["none", "sh", "sh", "mh"], TCPCHECK),
    // The order of the real servers in the file.
    knob("order", &["s1,s2,s3", "s3,s1,s2", "s2,s3,s1", "s2,s1,s3"], TCPCHECK),
    // The health check of the main service, and how its `virtual_server` is addressed.
    knob("check", &["tcp", "tcp", "http", "http", "misc"], TCPCHECK),
    knob("target", &["address", "address", "mark", "group"], FIXED),
    // The layout `dr` uses TUN for IPv4.
    knob("tunnel", EVEN, FIXED),
    knob("alpha", RARELY, FIXED),
    knob("omega", EVEN, TCPCHECK),
    // Saved rules are loaded before the first start.
    knob("restored", RARELY, FIXED),
    // This director runs the original on both sites.
    knob("original", &["none", "none", "none", "none", "d1", "d2"], FIXED),
];
