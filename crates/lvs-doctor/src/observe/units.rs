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
    let mut units = Units {
        active: UNITS.into_iter().filter(|unit| is_active(unit)).collect(),
        enabled: UNITS.into_iter().filter(|unit| is_enabled(unit)).collect(),
    };

    // Masking a unit leaves the links that enabled it.
    if is_masked("keepalived") {
        units.enabled.remove(KEEPALIVED);
    }
    units
}

pub(super) fn is_active(unit: &str) -> bool {
    Path::new(&format!("/run/systemd/units/invocation:{unit}")).is_symlink()
}

pub(super) fn is_enabled(unit: &str) -> bool {
    for dir in UNIT_DIRS.map(Path::new) {
        for name in file::list_dir(dir).into_iter().flatten() {
            let path = dir.join(name);
            let has_dependencies = path.extension().is_some_and(|kind| kind == "wants" || kind == "requires");
            if has_dependencies && path.join(unit).is_symlink() {
                return true;
            }
        }
    }
    false
}
