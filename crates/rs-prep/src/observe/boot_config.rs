//! Reads the sysctl and network configuration files that will be applied at the next boot.

use std::collections::BTreeMap;
use std::fs;
use std::net::IpAddr;
use std::path::Path;

use crate::plan::boot_files;

use lvs_core::runtime::config;
use lvs_core::sys::file;

/// The host's boot-time sysctl and network configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct BootConfig {
    /// The sysctl assignments in the order in which they are applied.
    lines: Vec<Line>,
    /// The path and contents of each network configuration file.
    network: Vec<(String, String)>,
}

/// A line of a sysctl.d file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Line {
    /// The path below /proc/sys. A component may be `*`.
    key: String,
    pub value: i32,
    /// The location of the line, as `FILE:LINE`.
    pub place: String,
}

/// The directories that systemd-sysctl reads. If a file name occurs in several, the first wins.
const SYSCTL_DIRS: [&str; 5] =
    ["etc/sysctl.d", "run/sysctl.d", "usr/local/lib/sysctl.d", "usr/lib/sysctl.d", "lib/sysctl.d"];
/// The network configuration directories, each with the prefix and suffix of the relevant file names.
const NETWORK_FILES: [(&str, &str, &str); 6] = [
    ("etc/network", "interfaces", "interfaces"),
    ("etc/network/interfaces.d", "", ""),
    ("etc/netplan", "", ".yaml"),
    ("etc/systemd/network", "", ".network"),
    ("etc/NetworkManager/system-connections", "", ""),
    ("etc/sysconfig/network-scripts", "ifcfg-", ""),
];
/// The directories of hooks and units that may add an address at boot.
const SCRIPT_DIRS: [&str; 6] = [
    "etc/network/if-up.d",
    "etc/NetworkManager/dispatcher.d",
    "etc/networkd-dispatcher/routable.d",
    "etc/systemd/system/multi-user.target.wants",
    "etc/systemd/system/network.target.wants",
    "etc/systemd/system/network-online.target.wants",
];
/// Suffixes of editor and package manager backups, which are ignored.
const BACKUP_SUFFIXES: [&str; 8] = ["~", ".bak", ".old", ".orig", ".save", ".swp", ".rpmnew", ".rpmsave"];

/// Reads the boot configuration below `root`.
pub(crate) fn read_config(root: &Path) -> BootConfig {
    let mut settings = BTreeMap::new();
    for path in SYSCTL_DIRS.iter().flat_map(|directory| files(&root.join(directory))) {
        if path.extension().is_some_and(|end| end == "conf") {
            settings.entry(path.file_name().map(ToOwned::to_owned)).or_insert(path);
        }
    }
    let mut settings: Vec<_> = settings.into_values().collect();
    // systemd reads /etc/sysctl.conf only through sysctl.d/99-sysctl.conf. Elsewhere, `sysctl --system` reads it last.
    let systemd = ["usr/lib/systemd/systemd-sysctl", "lib/systemd/systemd-sysctl"];
    if !systemd.iter().any(|program| root.join(program).exists()) {
        settings.push(root.join("etc/sysctl.conf"));
    }
    let mut boot = BootConfig::default();
    for path in settings {
        // Report the file that an administrator edits, not the symlink to it.
        let shown = fs::canonicalize(&path).unwrap_or_else(|_| path.clone());
        boot.read(&shown.display().to_string(), &file::read_to_string(&path).unwrap_or_default());
    }
    let read = |(directory, begin, end): &(&str, &'static str, &'static str)| {
        let (begin, end) = (*begin, *end);
        files(&root.join(directory)).into_iter().filter(move |path| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            name.starts_with(begin) && name.ends_with(end) && !is_backup_file(path)
        })
    };
    let mut network: Vec<_> = NETWORK_FILES.iter().flat_map(read).collect();
    network.push(root.join(boot_files::UNIT_SYMLINK));
    boot.network = network.iter().filter_map(|path| name_and_text(path)).collect();
    boot
}

/// Returns the path of a file of the administrator that adds `addr` to this host at boot.
pub(crate) fn file_adding(addr: IpAddr) -> Option<String> {
    let root = Path::new("/");
    let mut scripts: Vec<_> = SCRIPT_DIRS.iter().flat_map(|directory| files(&root.join(directory))).collect();
    scripts.retain(|path| !is_backup_file(path));
    scripts.push(root.join("etc/rc.local"));

    let mut candidates = read_config(root).network;
    candidates.extend(scripts.iter().filter_map(|path| name_and_text(path)));
    candidates.retain(|(_, text)| !text.starts_with(boot_files::FILE_HEADER));
    let found = candidates.into_iter().find(|(_, text)| text.lines().any(|line| adds_address(line, addr)));
    found.map(|(path, _)| path)
}

/// Returns true if a line of a network configuration or script adds `addr`, as opposed to using it as a name server or in a route.
fn adds_address(line: &str, addr: IpAddr) -> bool {
    let line = line.split('#').next().unwrap_or_default().to_lowercase();
    let is_separator = |c: char| c.is_whitespace() || "=\"'[],;".contains(c);
    let words: Vec<_> = line.split(is_separator).filter(|word| !word.is_empty()).collect();
    let is_addr = |word: &&&str| word.split('/').next().is_some_and(|text| text.parse() == Ok(addr));
    let Some(mention) = words.iter().find(is_addr) else { return false };

    let has =
        |names: &[&str]| words.iter().any(|word| names.contains(&word.rsplit('/').next().unwrap_or(word)));
    let is_command = has(&["rs-prep", "ifconfig"]) && !has(&["down", "check", "probe", "heal"])
        || has(&["ip"]) && has(&["a", "addr", "address"]) && has(&["add", "replace"]);
    match words[0].trim_end_matches(|c: char| c.is_ascii_digit()) {
        // In NetworkManager's files, a gateway may follow the address.
        "address" => words.get(1) == Some(mention),
        "ipaddr" | "ipv6addr" | "ipv6addr_secondaries" => true,
        // In netplan, name servers have no prefix length.
        "addresses:" | "-" => mention.contains('/') && !has(&["to:", "from:"]),
        _ => is_command,
    }
}

fn is_backup_file(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with('.') || BACKUP_SUFFIXES.iter().any(|end| name.ends_with(end))
}

fn name_and_text(path: &Path) -> Option<(String, String)> {
    Some((path.display().to_string(), file::read_to_string(path).ok()?))
}

/// Returns the `ifcfg-lo:N` files without ARPUPDATE=no. Before RHEL 8, initscripts sent gratuitous ARP for them.
pub(super) fn announcing_ifcfg_files() -> Vec<String> {
    let dir = Path::new("/etc/sysconfig/network-scripts");
    let paths = file::list_dir(dir).into_iter().flatten().map(|name| dir.join(name));
    let lo_aliases = paths.filter(|path| {
        path.file_name().and_then(|name| name.to_str()).is_some_and(|name| name.starts_with("ifcfg-lo:"))
    });
    let exposed = lo_aliases.filter(|path| {
        let text = config::text(path).unwrap_or_default();
        !text.lines().any(|line| line.trim().replace(['"', '\''], "") == "ARPUPDATE=no")
    });
    exposed.map(|path| path.display().to_string()).collect()
}

fn files(directory: &Path) -> Vec<std::path::PathBuf> {
    let entries = file::list_dir(directory).into_iter().flatten();
    let mut paths: Vec<_> = entries.map(|name| directory.join(name)).collect();
    paths.sort();
    paths
}

/// Converts a sysctl key to a path. If the first separator is a dot, dots and slashes are swapped (sysctl.d(5)).
fn path(key: &str) -> String {
    if key.find(['.', '/']).is_none_or(|at| key[at..].starts_with('/')) {
        return key.to_owned();
    }
    let swapped = |c| match c {
        '.' => '/',
        '/' => '.',
        c => c,
    };
    key.chars().map(swapped).collect()
}

impl BootConfig {
    /// Appends the assignments of a sysctl file, which override earlier ones.
    fn read(&mut self, file: &str, text: &str) {
        let lines = text.lines().zip(1..).filter_map(|(line, number)| {
            let line = line.trim().trim_start_matches('-');
            let (key, value) = line.split_once('=').filter(|_| !line.starts_with(['#', ';']))?;
            let value = value.trim().parse().ok()?;
            Some(Line { key: path(key.trim()), value, place: format!("{file}:{number}") })
        });
        self.lines.extend(lines);
    }

    /// Returns the line that sets a sysctl of an interface, `all` or `default`. An exact key overrides a glob.
    pub(crate) fn setting(&self, interface: &str, name: &str) -> Option<&Line> {
        let wanted = ["net", "ipv4", "conf", interface, name];
        let matches_key = |line: &&Line| {
            let parts: Vec<_> = line.key.split('/').collect();
            parts.len() == wanted.len()
                && parts.iter().zip(wanted).all(|(part, w)| *part == w || *part == "*")
        };
        let exact = |line: &&Line| !line.key.contains('*');
        let mut last = self.lines.iter().rev().filter(matches_key);
        last.clone().find(exact).or_else(|| last.next())
    }

    /// Returns the path and contents of each network file that mentions `addr` and so may configure it at boot.
    pub(crate) fn files_mentioning(&self, addr: IpAddr) -> impl Iterator<Item = (&str, &str)> {
        let word = addr.to_string();
        let is_separator = |c: char| !(c.is_ascii_hexdigit() || c == '.' || c == ':');
        let mentions_address = move |text: &str| {
            let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
            lines.flat_map(|line| line.split(is_separator)).any(|part| part == word)
        };
        let network = self.network.iter().map(|(file, text)| (file.as_str(), text.as_str()));
        network.filter(move |(_, text)| mentions_address(text))
    }

    #[cfg(test)]
    pub(crate) fn of(settings: &[(&str, &str)], network: &[(&str, &str)]) -> Self {
        let mut boot = Self::default();
        settings.iter().for_each(|(file, text)| boot.read(file, text));
        boot.network = network.iter().map(|(file, text)| ((*file).to_owned(), (*text).to_owned())).collect();
        boot
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_line_wins_and_exact_key_overrides_glob() {
        let all = |files: &[(&str, &str)]| {
            let boot = BootConfig::of(files, &[]);
            boot.setting("all", "arp_ignore").map(|line| (line.value, line.place.clone()))
        };
        let ours = ("90", "# ours\nnet.ipv4.conf.all.arp_ignore = 1\n");
        assert_eq!(all(&[]), None);
        assert_eq!(all(&[ours]), Some((1, "90:2".to_owned())));
        assert_eq!(all(&[ours, ("99", "net/ipv4/conf/all/arp_ignore=0")]), Some((0, "99:1".to_owned())));
        assert_eq!(all(&[ours, ("99", "-net.ipv4.conf.*.arp_ignore = 0")]), Some((1, "90:2".to_owned())));
        assert_eq!(all(&[("99", "net.ipv4.conf.*.arp_ignore = 2")]), Some((2, "99:1".to_owned())));
        assert_eq!(all(&[ours, ("99", "#net.ipv4.conf.all.arp_ignore = 0")]), Some((1, "90:2".to_owned())));
    }

    #[test]
    fn vlan_key_matches_in_both_notations() {
        for key in ["net.ipv4.conf.eth0/100.arp_ignore", "net/ipv4/conf/eth0.100/arp_ignore"] {
            let boot = BootConfig::of(&[("90", &format!("{key} = 1"))], &[]);
            assert_eq!(boot.setting("eth0.100", "arp_ignore").map(|line| line.value), Some(1), "{key}");
        }
    }

    #[test]
    fn backup_files_are_ignored() {
        let temp = tempfile::tempdir().unwrap();
        let root = temp.path().join("prep-boot");
        let write = |file: &str| {
            let path = root.join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "address 10.0.0.1/32").unwrap();
        };
        let mentioning_file = || {
            read_config(&root)
                .files_mentioning("10.0.0.1".parse().unwrap())
                .next()
                .map(|(file, _)| file.to_owned())
        };
        write("etc/network/interfaces.new");
        write("etc/netplan/50.yaml.orig");
        write("etc/sysconfig/network-scripts/ifcfg-lo:0.bak");
        assert_eq!(mentioning_file(), None);
        write("etc/network/interfaces");
        assert!(mentioning_file().is_some_and(|file| file.ends_with("etc/network/interfaces")));
    }

    #[test]
    fn adding_an_address_differs_from_using_it() {
        let adds = |line| adds_address(line, "10.0.0.1".parse().unwrap());
        for line in [
            "    address 10.0.0.1",
            "Address=10.0.0.1/32",
            "address2=10.0.0.1/32",
            "IPADDR=\"10.0.0.1\"",
            "  addresses: [127.0.0.1/8, 10.0.0.1/32]",
            "  - \"10.0.0.1/32\":",
            "post-up /sbin/ip addr add 10.0.0.1/32 dev lo",
            "ifconfig lo:0 10.0.0.1 netmask 255.255.255.255",
            "ExecStart=/usr/sbin/rs-prep up 10.0.0.1",
        ] {
            assert!(adds(line), "{line}");
        }
        for line in [
            "# address 10.0.0.1",
            "address 10.0.0.11",
            "address1=10.0.0.2/24,10.0.0.1",
            "DNS=10.0.0.1",
            "  addresses: [10.0.0.1]",
            "  - to: 10.0.0.1/32",
            "up ip route add 10.0.0.1/32 dev lo",
            "ExecStartPre=rs-prep check 10.0.0.1",
            "ExecStart=vrrpd --vip 10.0.0.1/24",
        ] {
            assert!(!adds(line), "{line}");
        }
    }

    #[test]
    fn address_matches_only_whole_tokens() {
        let boot =
            BootConfig::of(&[], &[("a", "# 10.0.0.1\naddress 10.0.0.11/32"), ("b", "IPADDR=\"10.0.0.1\"")]);
        let file = |addr: &str| boot.files_mentioning(addr.parse().unwrap()).next().map(|(file, _)| file);
        assert_eq!((file("10.0.0.1"), file("10.0.0.11"), file("10.0.0.2")), (Some("b"), Some("a"), None));
    }
}
