//! Notes a kernel that is older than lvs-tools supports.

use lvs_core::sys::kernel_version::KernelVersion;

use crate::report::Severity::Note;
use crate::report::{Code, Problems};

const OLDEST_SUPPORTED: KernelVersion = KernelVersion::new(4, 18);

/// An old kernel is only a note, because the site may use none of the features that it lacks.
pub(in crate::diagnose) fn diagnose(kernel: Option<KernelVersion>, found: &mut Problems) {
    let Some(version) = kernel.filter(|version| *version < OLDEST_SUPPORTED) else { return };
    let cause = format!("Linux {version} is older than {OLDEST_SUPPORTED}, so some features may fail");
    found.add(
        Note,
        Code::OldKernel,
        "kernel",
        &cause,
        &format!("upgrade to Linux {OLDEST_SUPPORTED} or newer"),
    );
}
