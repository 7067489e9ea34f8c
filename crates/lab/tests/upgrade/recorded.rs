//! Puts the files of a release in place, or records them.

use lab::Host;

/// The release that has a complete set of files.
const BASELINE: &str = "v0_9_0";

/// Returns the command line for the run before the upgrade. It uses the released binary if `LVS_LAB_RELEASED` is set,
/// which is how that release's files are recorded.
pub(crate) fn pre_upgrade_command(line: &str) -> String {
    std::env::var("LVS_LAB_RELEASED").map_or(line.to_owned(), |dir| format!("{dir}/{line}"))
}

/// Replaces the file that the earlier run left at the shell pattern `location` with the release's file `name`.
#[track_caller]
pub(crate) fn use_released_file(release: &str, host: &Host, name: &str, location: &str) {
    let location = host.ok(&["sh", "-c", &format!("ls -d {location}")]);
    let boot = host.read("/proc/sys/kernel/random/boot_id");
    let (location, boot) = (location.trim_end(), boot.trim_end());
    let netns = netns_in(location).unwrap_or("NETNS");
    if let Ok(dir) = std::env::var("LVS_LAB_RELEASED") {
        let text = host.read(location).replace(&dir, "/usr/local/sbin");
        let text = text.replace(boot, "BOOT").replace(netns, "NETNS");
        std::fs::write(format!("{dir}/{name}"), text).expect("a writable directory");
    } else {
        host.write(location, &released(release, name).replace("BOOT", boot).replace("NETNS", netns));
    }
}

/// Like [`use_released_file`], for a file beside tcpcheck's state that the current commands no longer create.
#[track_caller]
pub(crate) fn use_retired_file(release: &str, host: &Host, name: &str, extension: &str) {
    let state = host.ok(&["sh", "-c", "ls /run/lvs/tcpcheck-*.json"]);
    let location = state.trim_end().replace(".json", &format!(".{extension}"));
    host.ok(&["touch", &location]);
    use_released_file(release, host, name, &location);
}

/// Returns the name of the network namespace in a path such as /run/lvs/rules-net-7.json.
fn netns_in(path: &str) -> Option<&str> {
    path[path.find("net-")?..].split(['.', '/']).next()
}

/// Returns a file of the release, or else the one of [`BASELINE`], which has the same shape.
pub(crate) fn released(release: &str, name: &str) -> String {
    let read = |release| std::fs::read_to_string(format!("tests/released/{release}/{name}"));
    read(release).or_else(|_| read(BASELINE)).expect("a recorded file")
}
