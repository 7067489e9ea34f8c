//! Reads back the VIPs that `persist` has stored for the next boot.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use clap::ValueEnum;
use lvs_core::shell;
use lvs_core::sys::file;

use crate::cluster::vip::Vip;
use crate::plan::boot_files::{self, FILE_HEADER, Format, UNIT_SYMLINK};

/// The contents of the boot file that adds this host's VIPs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Persisted {
    pub format: Format,
    pub vips: Vec<Vip>,
    pub host_scoped: BTreeSet<IpAddr>,
    /// The VIPs that a plain `down` may take out of the file.
    pub removable: BTreeSet<IpAddr>,
    /// The unit's `--state-dir`, if it has one.
    pub state_dir: Option<PathBuf>,
}

impl Persisted {
    /// Returns `None` unless a readable file of `persist` lists VIPs. A disabled unit does not count.
    pub(crate) fn read() -> Option<Self> {
        for &format in Format::value_variants() {
            let path = if format == Format::Unit { UNIT_SYMLINK } else { format.path() };
            let text = file::read_to_string(Path::new("/").join(path)).unwrap_or_default();
            let vips = boot_files::vips_in(&text);
            if text.starts_with(FILE_HEADER) && !vips.is_empty() {
                let (host_scoped, state_dir) =
                    (boot_files::host_scoped_in(&text), boot_files::state_dir_in(&text));
                let removable = boot_files::removable_in(&text);
                return Some(Self { format, vips, host_scoped, removable, state_dir });
            }
        }
        None
    }

    pub(crate) fn has(&self, addr: IpAddr) -> bool {
        self.vips.iter().any(|vip| vip.addr == addr)
    }

    /// Returns the command that takes `retired` out of the boot file, and keeps the other VIPs as they are.
    pub(crate) fn retire_command(&self, retired: &[Vip]) -> String {
        let listed: Vec<_> = retired.iter().filter(|vip| self.has(vip.addr)).map(Vip::to_string).collect();
        format!("{} down {} --persist", self.program(), listed.join(" "))
    }

    /// Returns the beginning of a command that uses the same state as the boot file.
    pub(crate) fn program(&self) -> String {
        match &self.state_dir {
            Some(dir) => format!("rs-prep --state-dir {}", shell::path(dir)),
            None => "rs-prep".to_owned(),
        }
    }
}

/// Returns the VIPs that get scope host by default: those that are persisted with it, and the new IPv4 ones among `vips`
/// unless this host's format cannot store that scope.
pub(crate) fn host_scoped(vips: &[Vip]) -> BTreeSet<IpAddr> {
    let ipv4 = vips.iter().map(|vip| vip.addr).filter(IpAddr::is_ipv4);
    match Persisted::read() {
        None => ipv4.collect(),
        Some(persisted) if persisted.format == Format::Unit => {
            ipv4.filter(|addr| !persisted.has(*addr)).chain(persisted.host_scoped.iter().copied()).collect()
        }
        Some(_) => BTreeSet::new(),
    }
}
