//! Reads the state of systemd's units from its links, because systemctl may be slow or missing.

use std::collections::BTreeSet;
use std::path::Path;

use lvs_core::sys::file;

use super::programs::is_masked;

/// The target that starts both tcpcheck.service and vrrpd.service.
pub(crate) const TARGET: &str = "lvs-director.target";
pub(crate) const KEEPALIVED: &str = "keepalived.service";
const UNITS: [&str; 4] = ["tcpcheck.service", "vrrpd.service", KEEPALIVED, TARGET];
/// The directories whose links survive a reboot.
const UNIT_DIRS: [&str; 3] = ["/etc/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];

/// The units that can run the daemons.
#[derive(Debug, Default)]
pub(crate) struct Units {
    pub active: BTreeSet<&'static str>,
    /// Those that a link makes a dependency of another unit, except a masked keepalived.service.
    pub enabled: BTreeSet<&'static str>,
}

pub(crate) fn read() -> Units {
    let mut dependency_dirs = Vec::new();
    for dir in UNIT_DIRS.map(Path::new) {
        for name in file::list_dir(dir).into_iter().flatten() {
            let path = dir.join(name);
            if path.extension().is_some_and(|kind| kind == "wants" || kind == "requires") {
                dependency_dirs.push(path);
            }
        }
    }
    let mut units = Units::default();
    for unit in UNITS {
        if Path::new(&format!("/run/systemd/units/invocation:{unit}")).is_symlink() {
            units.active.insert(unit);
        }
        if dependency_dirs.iter().any(|dir| dir.join(unit).is_symlink()) {
            units.enabled.insert(unit);
        }
    }

    // Masking a unit leaves the links that enabled it.
    if is_masked("keepalived") {
        units.enabled.remove(KEEPALIVED);
    }
    units
}
