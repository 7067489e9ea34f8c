//! Drops the capabilities that a thread does not need. Every function here affects the calling thread and the threads that it
//! creates later.

use std::io;

use caps::errors::CapsError;
use caps::{CapSet, Capability, CapsHashSet};
use nix::sys::prctl::{get_no_new_privs, set_no_new_privs};
use nix::unistd::{geteuid, getuid};

/// The capabilities that a daemon keeps. NET_* are needed for packets, addresses and the IPVS table. SETUID, SETGID and
/// KILL are needed for other users' scripts, CHOWN for their pipes, and DAC_READ_SEARCH for their private files.
/// SYS_NICE and IPC_LOCK are needed for the real-time options.
const KEPT: [Capability; 10] = [
    Capability::CAP_NET_ADMIN,
    Capability::CAP_NET_RAW,
    Capability::CAP_NET_BIND_SERVICE,
    Capability::CAP_SETUID,
    Capability::CAP_SETGID,
    Capability::CAP_KILL,
    Capability::CAP_CHOWN,
    Capability::CAP_DAC_READ_SEARCH,
    Capability::CAP_SYS_NICE,
    Capability::CAP_IPC_LOCK,
];

/// Lets root execute a script that only another user may execute.
const FOR_SCRIPTS: Capability = Capability::CAP_DAC_OVERRIDE;

/// A supervisor reads the configuration and writes pid files, possibly in another user's directory. It also runs the
/// startup and shutdown scripts, possibly as another user.
const FOR_SUPERVISOR: [Capability; 5] = [
    Capability::CAP_DAC_READ_SEARCH,
    Capability::CAP_DAC_OVERRIDE,
    Capability::CAP_SETUID,
    Capability::CAP_SETGID,
    Capability::CAP_KILL,
];

/// Drops the capabilities that the thread that starts scripts does not need. It keeps its permitted set, because the kernel
/// clears the parent-death signal of a script that gains capabilities when it is executed.
pub(super) fn keep_for_scripts() -> Result<(), CapsError> {
    let kept = KEPT.into_iter().chain([FOR_SCRIPTS]).collect();
    restrict(&kept, None)
}

/// Drops the capabilities that a process does not need to supervise the daemons. The daemons that it starts still get
/// all of its original capabilities.
///
/// # Errors
/// The kernel refused the change.
pub fn keep_for_supervisor() -> Result<(), CapsError> {
    pass_on_network_capabilities();
    let kept = FOR_SUPERVISOR.into_iter().collect();
    restrict(&kept, regains_on_exec().then_some(&kept))
}

/// Drops all capabilities.
pub(super) fn drop_all() -> Result<(), CapsError> {
    restrict(&CapsHashSet::new(), Some(&CapsHashSet::new()))
}

/// Permanently drops the capabilities that no daemon needs: executing a program does not bring them back.
pub(crate) fn confine() -> io::Result<()> {
    pass_on_network_capabilities();
    let kept = for_daemon().map_err(io::Error::other)?;
    for capability in caps::all().difference(&kept) {
        // Fails without CAP_SETPCAP and for a capability that the kernel does not know. `no_new_privs` covers both cases.
        let _ = caps::drop(None, CapSet::Bounding, *capability);
    }
    // The BFD thread raises this capability to connect to BIRD's socket, which belongs to BIRD's own user.
    let permitted = kept.iter().copied().chain([Capability::CAP_DAC_OVERRIDE]).collect();
    restrict(&kept, Some(&permitted)).map_err(io::Error::other)?;
    Ok(set_no_new_privs()?)
}

/// Lets the programs that this thread starts use its network capabilities. A user other than root may have them from the
/// file capabilities of this program only, which the other daemon and `nft` lack.
fn pass_on_network_capabilities() {
    if geteuid().is_root() {
        return;
    }
    for capability in [Capability::CAP_NET_ADMIN, Capability::CAP_NET_RAW] {
        // This fails for a capability that the thread lacks, which the program that needs it reports.
        let _ = caps::raise(None, CapSet::Inheritable, capability)
            .and_then(|()| caps::raise(None, CapSet::Ambient, capability));
    }
}

fn for_daemon() -> Result<CapsHashSet, CapsError> {
    let can_read = caps::has_cap(None, CapSet::Permitted, Capability::CAP_DAC_READ_SEARCH)?;
    // Containers often grant only CAP_DAC_OVERRIDE for reading other users' files.
    Ok(KEPT.into_iter().chain((!can_read).then_some(Capability::CAP_DAC_OVERRIDE)).collect())
}

/// Returns true if an executed program gets the whole bounding set, as root's programs do; see capabilities(7). Otherwise it can
/// get only what this thread still holds.
fn regains_on_exec() -> bool {
    getuid().is_root() && geteuid().is_root() && !get_no_new_privs().unwrap_or(true)
}

/// Reduces the effective set, and the permitted and inheritable sets if `permitted` is given.
fn restrict(effective: &CapsHashSet, permitted: Option<&CapsHashSet>) -> Result<(), CapsError> {
    let held = caps::read(None, CapSet::Permitted)?;
    // The effective set goes first, because it must stay a subset of the permitted set.
    caps::set(None, CapSet::Effective, &(&held & effective))?;
    let Some(permitted) = permitted else { return Ok(()) };
    caps::set(None, CapSet::Permitted, &(&held & permitted))?;
    caps::set(None, CapSet::Inheritable, &(&caps::read(None, CapSet::Inheritable)? & permitted))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thread_keeps_only_needed_capabilities() {
        std::thread::spawn(|| {
            let before = caps::read(None, CapSet::Permitted).unwrap();
            confine().unwrap();
            let after = caps::read(None, CapSet::Permitted).unwrap();
            let is_needed = |c: &Capability| KEPT.contains(c) || *c == Capability::CAP_DAC_OVERRIDE;
            assert!(after.iter().all(|c| is_needed(c) && before.contains(c)));
            assert_eq!(after.contains(&Capability::CAP_NET_RAW), before.contains(&Capability::CAP_NET_RAW));
            let effective = caps::read(None, CapSet::Effective).unwrap();
            assert!(effective.iter().all(|c| KEPT.contains(c) && after.contains(c)));
        })
        .join()
        .unwrap();
    }
}
