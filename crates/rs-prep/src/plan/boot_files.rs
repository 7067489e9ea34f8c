//! Generates the files that restore the VIPs and settings at boot, for each network configuration system. No I/O.
//!
//! Every format applies the ARP settings before the address: systemd-sysctl runs before networking starts, ifupdown
//! uses `pre-up` lines, and the unit calls `rs-prep up`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use clap::ValueEnum;
use lvs_core::addr::Family;

use crate::cluster::role::SyncMode;
use crate::cluster::vip::{self, Forwarding, Vip};
use crate::error::UsageError;
use crate::host::arp_settings::{ARP_ANNOUNCE, ARP_IGNORE};
use crate::host::step::backup_only;

/// The first line of every file; only files that begin with it are replaced or removed.
pub(crate) const FILE_HEADER: &str = "# Written by rs-prep persist; rs-prep unpersist removes it.";

/// Begins the comment that lists the VIPs which `up` has added to a file. The units of earlier releases run a plain `down` at
/// each shutdown, so that command must not remove any other VIP.
const REMOVABLE_VIPS: &str = "# A plain rs-prep down removes:";

/// The comment in a file of settings that `up` has created for the unit.
pub(crate) const REMOVABLE_FILE: &str = "# A plain rs-prep down removes this file with the last VIP.";

/// The network configuration system for which files are generated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Only the sysctls; the address is added by other means
    #[value(name = "sysctl.d")]
    Sysctl,
    /// systemd-networkd
    Networkd,
    /// /etc/network/interfaces of Debian
    Ifupdown,
    /// netplan with the networkd renderer
    Netplan,
    /// NetworkManager 1.42 or newer
    #[value(name = "networkmanager")]
    NetworkManager,
    /// A systemd unit that runs rs-prep itself
    Unit,
}

/// A file to be written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct File {
    /// The path relative to the root directory.
    pub path: &'static str,
    pub mode: u32,
    pub text: String,
}

impl File {
    /// Inserts a comment below the header.
    pub(crate) fn add_comment(&mut self, comment: &str) {
        self.text.insert_str(FILE_HEADER.len(), &format!("\n{comment}"));
    }
}

const SYSCTL: &str = "etc/sysctl.d/90-lvs-real-server.conf";

/// Loads ip_vs at boot, because its sysctls do not exist until then.
pub(crate) const MODULES: &str = "etc/modules-load.d/lvs-real-server.conf";

/// Exempts tunl0 from wildcard `rp_filter` lines, which udev and `sysctl --system` would apply to it.
pub(crate) const TUNNEL_SYSCTL: &str = "etc/sysctl.d/90-lvs-tunnel.conf";

/// Every path that any format writes, in removal order: addresses before ARP settings.
pub(crate) const PATHS: [&str; 8] = [
    "etc/systemd/network/90-lvs-real-server.network",
    "etc/network/interfaces.d/lvs-real-server",
    "etc/netplan/90-lvs-real-server.yaml",
    "etc/NetworkManager/system-connections/lvs-real-server.nmconnection",
    "etc/systemd/system/rs-prep.service",
    MODULES,
    TUNNEL_SYSCTL,
    SYSCTL,
];

/// The symlink that enables the unit. Both `systemctl enable` and `persist --write` create it.
pub(crate) const UNIT_SYMLINK: &str = "etc/systemd/system/multi-user.target.wants/rs-prep.service";

impl Format {
    /// Returns the format's name on the command line.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// Returns the path of the format's main file. That file lists the VIPs, except in the `sysctl.d` format.
    pub(crate) fn path(self) -> &'static str {
        let [networkd, ifupdown, netplan, manager, unit, .., settings] = PATHS;
        match self {
            Self::Sysctl => settings,
            Self::Networkd => networkd,
            Self::Ifupdown => ifupdown,
            Self::Netplan => netplan,
            Self::NetworkManager => manager,
            Self::Unit => unit,
        }
    }
}

/// Returns the systemd unit that must be enabled for the files of `format` to be read at boot.
pub(crate) fn reader(format: Format) -> Option<&'static str> {
    match format {
        Format::Networkd => Some("systemd-networkd.service"),
        Format::Ifupdown => Some("networking.service"),
        Format::NetworkManager => Some("NetworkManager.service"),
        // systemd reads these itself, and netplan's generator creates the units that it needs.
        Format::Sysctl | Format::Netplan | Format::Unit => None,
    }
}

/// Returns a warning if the output of `NetworkManager --version` shows a version that cannot manage `lo`.
pub(crate) fn outdated_network_manager(version: &str) -> Option<String> {
    let version = version.trim();
    let mut numbers = version.split(['.', '-']).map_while(|part| part.parse::<u32>().ok());
    let (major, minor) = (numbers.next()?, numbers.next()?);
    ((major, minor) < (1, 42)).then(|| {
        format!("NetworkManager {version} cannot manage lo, 1.42 is needed: rs-prep unpersist, and then --format unit")
    })
}

/// Returns true if the given contents of /etc/network/interfaces include interfaces.d.
pub(crate) fn sources_interfaces_d(interfaces: &str) -> bool {
    let mut lines = interfaces.lines().map(str::trim_start);
    lines.any(|line| line.starts_with("source") && line.contains("interfaces.d"))
}

/// Extracts the VIPs from a generated file of any format.
pub(crate) fn vips_in(text: &str) -> Vec<Vip> {
    let mut found = Vec::new();
    // ExecStop repeats all VIPs without distinguishing tunnels.
    for line in text.lines().filter(|line| !line.starts_with("ExecStop=") && !line.starts_with('#')) {
        // The program path before the subcommand may contain anything, even an address.
        let after = line.rsplit_once(" up ").map(|(_, after)| after);
        let tunnel = after.is_some_and(|after| after.starts_with("--tunnel "));
        let make = if tunnel { Vip::tunnel } else { Vip::direct };
        let words = after.unwrap_or(line).split(|c: char| c.is_whitespace() || matches!(c, '=' | '"'));
        found.extend(words.filter_map(|word| vip::parse(word).ok()).map(make));
    }
    vip::dedup(&found)
}

/// Returns the VIPs that a generated unit adds with scope host.
pub(crate) fn host_scoped_in(text: &str) -> BTreeSet<IpAddr> {
    let lines = text.lines().filter(|line| line.starts_with("ExecStart=") && line.contains(" --scope host "));
    lines.flat_map(vips_in).map(|vip| vip.addr).filter(IpAddr::is_ipv4).collect()
}

/// Returns the VIPs that a plain `down` may take out of a generated file.
pub(crate) fn removable_in(text: &str) -> BTreeSet<IpAddr> {
    let list = text.lines().find_map(|line| line.strip_prefix(REMOVABLE_VIPS)).unwrap_or_default();
    list.split_whitespace().filter_map(|word| word.parse().ok()).collect()
}

/// Returns the words of the command that stops a generated unit.
fn stop_command_in(text: &str) -> Option<Vec<String>> {
    // The quoting of `unit_word` is also valid in a shell.
    shlex::split(text.lines().find_map(|line| line.strip_prefix("ExecStop="))?)
}

/// Returns the executable of a generated unit.
pub(crate) fn executable_in(text: &str) -> Option<PathBuf> {
    Some(stop_command_in(text)?.first()?.replace("%%", "%").into())
}

/// Returns the `--state-dir` of a generated unit.
pub(crate) fn state_dir_in(text: &str) -> Option<PathBuf> {
    let words = stop_command_in(text)?;
    let [_, option, dir, ..] = &words[..] else { return None };
    (option == "--state-dir").then(|| dir.replace("%%", "%").replace("$$", "$").into())
}

/// Groups VIPs by the options that they need, and returns the arguments of `up` or `persist` for each group.
pub(crate) fn arguments(vips: &[Vip], host_scoped: &BTreeSet<IpAddr>) -> Vec<String> {
    let mut groups = BTreeMap::<_, Vec<String>>::new();
    for vip in vips {
        let tunnel = if vip.forwarding == Forwarding::Tunnel { "--tunnel " } else { "" };
        let scope = if host_scoped.contains(&vip.addr) { "--scope host " } else { "" };
        groups.entry((tunnel, scope)).or_default().push(vip.to_string());
    }
    groups.into_iter().map(|((tunnel, scope), vips)| format!("{tunnel}{scope}{}", vips.join(" "))).collect()
}

/// Returns true if `text` is a unit generated by `persist`, with any program path and options.
pub(crate) fn is_generated_unit(text: &str) -> bool {
    text.starts_with(FILE_HEADER) && text.contains("\nExecStart=")
}

/// Returns the connection sync mode that the `backup_only` line of a generated sysctl file implies.
pub(crate) fn sync_mode_in(text: &str) -> Option<SyncMode> {
    let is_line = |sync_mode: &SyncMode| text.lines().any(|line| line == backup_only_line(*sync_mode));
    [SyncMode::AsBackup, SyncMode::Always].into_iter().find(is_line)
}

fn backup_only_line(sync_mode: SyncMode) -> String {
    format!("{} = {}", backup_only(), sync_mode.backup_only())
}

/// Merges already persisted VIPs with requested ones. The order is kept, and the requested forwarding method wins.
pub(crate) fn merge(persisted: &[Vip], requested: &[Vip]) -> Vec<Vip> {
    let now = |vip: &Vip| requested.iter().find(|other| other.addr == vip.addr).copied().unwrap_or(*vip);
    let mut all: Vec<_> = persisted.iter().map(now).collect();
    all.extend(requested.iter().filter(|vip| !persisted.iter().any(|other| other.addr == vip.addr)));
    all
}

/// The rs-prep invocation that the generated unit runs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Program<'a> {
    /// The path of the rs-prep executable.
    pub file: &'a Path,
    /// The `--state-dir`, if it is not the default.
    pub state_dir: Option<&'a Path>,
    /// The VIPs that get `--scope host`.
    pub host_scoped: &'a BTreeSet<IpAddr>,
    /// The VIPs that a plain `down` may remove, in any format.
    pub removable: &'a BTreeSet<IpAddr>,
}

/// Returns the file of sysctl.d with the ARP settings, after the one that loads ip_vs if `sync_mode` needs that.
pub(crate) fn settings_files(sync_mode: Option<SyncMode>) -> Vec<File> {
    let mut settings = vec![File { path: SYSCTL, mode: 0o644, text: sysctl(sync_mode) }];
    if sync_mode.is_some() {
        settings.insert(0, File { path: MODULES, mode: 0o644, text: format!("{FILE_HEADER}\nip_vs\n") });
    }
    settings
}

/// Returns the files of `format`, settings first, and the command that applies them without a reboot. `sync_mode` adds
/// the ip_vs setting for a real server that is also a director.
///
/// # Errors
/// Fails if a tunnel VIP is given for a format other than `unit`.
pub(crate) fn files(
    format: Format,
    vips: &[Vip],
    program: Program<'_>,
    sync_mode: Option<SyncMode>,
) -> Result<(Vec<File>, String), UsageError> {
    let tunnel = vips.iter().find(|vip| vip.forwarding == Forwarding::Tunnel);
    if let Some(vip) = tunnel.filter(|_| format != Format::Unit) {
        return Err(UsageError(format!(
            "{vip}: a tunnel needs --format unit, which loads its module and sets rp_filter"
        )));
    }

    let mut settings = settings_files(sync_mode);

    let path = format.path();
    let (mode, text, apply_command) = match format {
        Format::Sysctl => return Ok((settings, "sysctl --system".to_owned())),
        Format::Networkd => (0o644, networkd_text(vips), "sysctl --system; networkctl reload".to_owned()),
        Format::Ifupdown => (0o644, ifupdown_text(vips), ifup(vips)),
        Format::Netplan => (0o600, netplan_text(vips), "sysctl --system; netplan apply".to_owned()),
        Format::NetworkManager => {
            let apply_command =
                "sysctl --system; nmcli connection reload; nmcli connection up lvs-real-server";
            (0o600, network_manager_text(vips), apply_command.to_owned())
        }
        Format::Unit => {
            let text = unit_text(vips, program);
            // `systemctl start` does nothing if the unit is already active.
            let apply_command = "systemctl daemon-reload; systemctl start rs-prep.service (or rs-prep up, if that runs already)";
            // The unit applies the ARP settings itself, so their file is needed only for backup_only.
            settings.retain(|_| sync_mode.is_some());
            (0o644, text, apply_command.to_owned())
        }
    };

    if vips.iter().any(|vip| vip.device() == "tunl0") {
        // The dash suppresses the error while the device does not exist yet.
        let text = format!("{FILE_HEADER}\n-net.ipv4.conf.tunl0.rp_filter = 2\n");
        settings.push(File { path: TUNNEL_SYSCTL, mode: 0o644, text });
    }
    let mut file = File { path, mode, text };
    if !program.removable.is_empty() {
        let list: Vec<_> = program.removable.iter().map(ToString::to_string).collect();
        file.add_comment(&format!("{REMOVABLE_VIPS} {}", list.join(" ")));
    }
    settings.push(file);
    Ok((settings, apply_command))
}

fn sysctl(sync_mode: Option<SyncMode>) -> String {
    let backup_only = sync_mode.map(|sync_mode| backup_only_line(sync_mode) + "\n").unwrap_or_default();
    format!(
        "{FILE_HEADER}\nnet.ipv4.conf.all.arp_announce = {ARP_ANNOUNCE}\nnet.ipv4.conf.all.arp_ignore = {ARP_IGNORE}\n{backup_only}"
    )
}

/// Returns the IPv4 VIPs with the labels `lo:0`, `lo:1` and so on.
fn ipv4_with_labels(vips: &[Vip]) -> impl Iterator<Item = (String, Vip)> {
    let v4 = vips.iter().filter(|vip| vip.family() == Family::Inet);
    v4.enumerate().map(|(n, vip)| (format!("lo:{n}"), *vip))
}

fn ipv6_vips(vips: &[Vip]) -> impl Iterator<Item = Vip> {
    vips.iter().filter(|vip| vip.family() == Family::Inet6).copied()
}

/// Appends a line to a `String`, which cannot fail.
macro_rules! add {
    ($text:expr, $($words:tt)*) => { let _ = writeln!($text, $($words)*); };
}

fn networkd_text(vips: &[Vip]) -> String {
    let mut text = format!("{FILE_HEADER}\n[Match]\nName=lo\n");
    for (label, vip) in ipv4_with_labels(vips) {
        add!(text, "\n[Address]\nAddress={}\nLabel={label}", vip.prefix());
        add!(text, "\n[Route]\nDestination={}\nScope=link\nPreferredSource={vip}", vip.prefix());
    }
    for vip in ipv6_vips(vips) {
        add!(text, "\n[Address]\nAddress={}\nDuplicateAddressDetection=none", vip.prefix());
    }
    text
}

fn ifupdown_text(vips: &[Vip]) -> String {
    let mut text = format!("{FILE_HEADER}\n");
    for (label, vip) in ipv4_with_labels(vips) {
        add!(text, "auto {label}\niface {label} inet static");
        add!(text, "    pre-up sysctl -qw net.ipv4.conf.all.arp_announce={ARP_ANNOUNCE}");
        add!(text, "    pre-up sysctl -qw net.ipv4.conf.all.arp_ignore={ARP_IGNORE}");
        add!(text, "    address {vip}\n    netmask 255.255.255.255\n    broadcast {vip}");
        add!(text, "    up ip route replace {} dev lo src {vip}", vip.prefix());
    }
    for vip in ipv6_vips(vips) {
        add!(text, "iface lo inet6 static\n    address {vip}\n    netmask 128\n    dad-attempts 0");
    }
    text
}

/// Returns the command that applies the ifupdown file. `ifup -a` skips IPv6 VIPs, because `lo` is already up.
fn ifup(vips: &[Vip]) -> String {
    let ipv4_command = ipv4_with_labels(vips).next().map(|_| "ifup -a".to_owned());
    let rest: String = ipv6_vips(vips).map(|vip| format!(" {vip}")).collect();
    let rest = Some(format!("rs-prep up{rest}")).filter(|_| !rest.is_empty());
    ipv4_command.into_iter().chain(rest).collect::<Vec<_>>().join("; ")
}

fn netplan_text(vips: &[Vip]) -> String {
    let mut text = format!("{FILE_HEADER}\nnetwork:\n  version: 2\n  ethernets:\n    lo:\n");
    // Set the renderer for lo only. At the top level it would take the other interfaces from NetworkManager.
    add!(text, "      renderer: networkd\n      match:\n        name: lo\n      addresses:");
    for (label, vip) in ipv4_with_labels(vips) {
        add!(text, "        - \"{}\":\n            label: \"{label}\"", vip.prefix());
    }
    ipv6_vips(vips).for_each(|vip| {
        add!(text, "        - \"{}\"", vip.prefix());
    });
    text
}

fn network_manager_text(vips: &[Vip]) -> String {
    let mut text =
        format!("{FILE_HEADER}\n[connection]\nid=lvs-real-server\ntype=loopback\ninterface-name=lo\n");
    // A profile replaces all addresses of lo, so it must include the loopback addresses.
    add!(text, "\n[ipv4]\nmethod=manual\naddress1=127.0.0.1/8");
    for (n, (_, vip)) in ipv4_with_labels(vips).enumerate() {
        add!(text, "address{}={}", n + 2, vip.prefix());
    }
    add!(text, "\n[ipv6]\nmethod=manual\naddress1=::1/128");
    for (n, vip) in ipv6_vips(vips).enumerate() {
        add!(text, "address{}={}", n + 2, vip.prefix());
    }
    text
}

fn unit_text(vips: &[Vip], program: Program<'_>) -> String {
    let mut on_scoped_line = program.host_scoped.clone();
    // The option does not affect IPv6, so one command can add both families. Units without a removable VIP keep the released text.
    for vip in ipv6_vips(vips).filter(|_| !program.removable.is_empty()) {
        if vips
            .iter()
            .any(|other| other.forwarding == vip.forwarding && program.host_scoped.contains(&other.addr))
        {
            on_scoped_line.insert(vip.addr);
        }
    }
    let groups = arguments(vips, &on_scoped_line);
    let runtime = if program.removable.is_empty() { "" } else { " --runtime" };
    let program = command(program);
    let of = |forwarding| vips.iter().filter(move |vip| vip.forwarding == forwarding);
    let words = |list: &mut dyn Iterator<Item = &Vip>| list.map(|vip| format!(" {vip}")).collect::<String>();
    let (direct, tunnel) = (words(&mut of(Forwarding::Direct)), words(&mut of(Forwarding::Tunnel)));
    let mut text = format!("{FILE_HEADER}\n[Unit]\nDescription=VIPs of an LVS real server\n");
    // Before network.target: services that bind to a VIP start after it.
    add!(text, "Documentation=man:rs-prep(8)\nAfter=systemd-sysctl.service\nBefore=network.target");
    add!(text, "\n[Service]\nType=oneshot\nRemainAfterExit=yes");
    for group in groups {
        add!(text, "ExecStart={program} up {group}");
    }
    add!(text, "ExecStop={program} down{runtime}{direct}{tunnel}");
    add!(text, "\n[Install]\nWantedBy=multi-user.target");
    text
}

/// Formats the program and its options with the quoting of systemd.service(5).
fn command(program: Program<'_>) -> String {
    // systemd expands variables only in arguments, so `$` in the program path is not escaped.
    let mut text = unit_word(&program.file.display().to_string());
    if let Some(dir) = program.state_dir {
        add!(text, " --state-dir {}", unit_word(&dir.display().to_string()).replace('$', "$$"));
    }
    text.trim_end().to_owned()
}

/// Quotes an argument for a unit file if needed. `%` is always escaped, since specifiers also expand in quotes.
fn unit_word(word: &str) -> String {
    let text = word.replace('\\', r"\\").replace('"', "\\\"").replace('%', "%%");
    let plain = |c: char| !c.is_whitespace() && !matches!(c, '"' | '\'' | '\\' | ';');
    if word.chars().all(plain) { text } else { format!("\"{text}\"") }
}

#[cfg(test)]
mod tests;
