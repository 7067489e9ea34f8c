//! The warning of a daemon that cannot use inotify.
//!
//! All processes of a user share its limits, so containers can leave none of root's instances or watches.

use std::io;
use std::sync::Once;

use nix::libc::{EMFILE, ENOSPC};

/// Logs that files are polled because a call to inotify has failed. Only the first call in a process logs.
pub fn warn_of_polling(error: &io::Error) {
    static WARNING: Once = Once::new();

    // The usual texts of these two errors refer to open files and to a full disk.
    let cause = match error.raw_os_error() {
        Some(EMFILE) => "no instance is left; raise the sysctl fs.inotify.max_user_instances".to_owned(),
        Some(ENOSPC) => "no watch is left; raise the sysctl fs.inotify.max_user_watches".to_owned(),
        _ => error.to_string(),
    };
    WARNING.call_once(|| log::warn!("polling files once a second, because inotify is unavailable: {cause}"));
}
