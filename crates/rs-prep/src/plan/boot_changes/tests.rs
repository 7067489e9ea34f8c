use super::*;
use crate::host::Address;
use crate::host::testing::{bare_host, held};
use crate::plan::boot_files::FILE_HEADER;

const PROGRAM: &str = "/sbin/rs-prep";

fn vip(addr: &str) -> Vip {
    Vip::direct(addr.parse().unwrap())
}

fn host_scope() -> UpOptions {
    UpOptions { host_scope: Some(true), ..UpOptions::default() }
}

fn apply(installed: &mut Installed, changes: Vec<Change>) {
    for change in changes {
        match change {
            Change::Write(file) => drop(installed.files.insert(file.path, file.text)),
            Change::Remove(UNIT_SYMLINK) => installed.is_enabled = false,
            Change::Remove(path) => drop(installed.files.remove(path)),
            Change::Enable => installed.is_enabled = true,
        }
    }
}

fn up(installed: &mut Installed, vips: &[Vip], options: &UpOptions) -> Result<usize> {
    let changes = add(installed, &bare_host(), vips, options, Path::new(PROGRAM), None)?;
    let count = changes.len();
    apply(installed, changes);
    Ok(count)
}

fn down(installed: &mut Installed, vips: &[Vip]) {
    let changes = remove(installed, &bare_host(), vips, Path::new(PROGRAM)).unwrap();
    apply(installed, changes);
}

fn using(format: Format) -> Installed {
    Installed { files: [(format.path(), FILE_HEADER.to_owned())].into(), is_enabled: false }
}

#[test]
fn only_ipv4_gets_scope_host_and_a_second_run_changes_nothing() {
    let (mut installed, vips) = (Installed::default(), [vip("10.0.0.1"), vip("fd00::1")]);
    assert_eq!(up(&mut installed, &vips, &host_scope()).unwrap(), 2);
    assert_eq!(boot_files::host_scoped_in(installed.text(Format::Unit)), [vips[0].addr].into());
    assert_eq!(up(&mut installed, &vips, &host_scope()).unwrap(), 0);
}

#[test]
fn current_scope_replaces_the_persisted_one() {
    let (mut installed, vips) = (Installed::default(), [vip("10.0.0.1"), vip("10.0.0.2")]);
    up(&mut installed, &vips[..1], &host_scope()).unwrap();
    let mut host = bare_host();
    host.addresses.push(held("10.0.0.1/32", "lo", "lo:0"));
    host.addresses.push(Address { host_scope: true, ..held("10.0.0.2/32", "lo", "lo:1") });
    let changes = add(&installed, &host, &vips, &UpOptions::default(), Path::new(PROGRAM), None).unwrap();
    apply(&mut installed, changes);
    assert_eq!(boot_files::host_scoped_in(installed.text(Format::Unit)), [vips[1].addr].into());
}

#[test]
fn another_format_is_kept_or_the_vip_is_refused() {
    for format in [Format::Networkd, Format::Ifupdown, Format::Netplan, Format::NetworkManager] {
        let (mut installed, vips) = (using(format), [vip("10.0.0.1"), vip("fd00::1")]);
        assert!(up(&mut installed, &vips, &host_scope()).is_err());
        assert!(up(&mut installed, &[Vip::tunnel(vips[0].addr)], &UpOptions::default()).is_err());
        up(&mut installed, &vips, &UpOptions::default()).unwrap();
        down(&mut installed, &vips[..1]);
        assert_eq!(boot_files::vips_in(installed.text(format)), vips[1..]);
        down(&mut installed, &vips);
        assert_eq!(Vec::from_iter(installed.files.into_keys()), [Format::Sysctl.path()]);
    }
}

#[test]
fn two_formats_are_refused() {
    let mut installed = using(Format::Networkd);
    installed.files.extend(using(Format::Unit).files);
    assert!(installed.format().is_err());
    assert_eq!(using(Format::Sysctl).format().unwrap(), Format::Unit);
}

#[test]
fn last_removal_leaves_only_the_settings_that_were_there() {
    let (mut installed, vips) = (using(Format::Sysctl), [Vip::tunnel("10.0.0.1".parse().unwrap())]);
    up(&mut installed, &vips, &UpOptions { sync_mode: Some(SyncMode::AsBackup), ..UpOptions::default() })
        .unwrap();
    assert!(installed.files.contains_key(TUNNEL_SYSCTL));
    down(&mut installed, &[vip("10.0.0.1")]);
    assert!(!installed.is_enabled);
    assert_eq!(Vec::from_iter(installed.files.into_keys()), [Format::Sysctl.path()]);
}

#[test]
fn created_settings_stay_for_a_vip_of_another_program() {
    let (mut installed, vips) = (Installed::default(), [vip("10.0.0.1")]);
    up(&mut installed, &vips, &UpOptions { sync_mode: Some(SyncMode::AsBackup), ..UpOptions::default() })
        .unwrap();
    let mut host = bare_host();
    host.addresses.push(held("10.0.0.2/32", "lo", "lo:1"));
    let changes = remove(&installed, &host, &vips, Path::new(PROGRAM)).unwrap();
    apply(&mut installed, changes);
    assert_eq!(Vec::from_iter(installed.files.into_keys()), [MODULES, Format::Sysctl.path()]);
}

#[test]
fn state_directory_stays_and_removal_does_not_enable_the_unit() {
    let (mut installed, options, dir) = (Installed::default(), UpOptions::default(), Path::new("/run/other"));
    let first = add(&installed, &bare_host(), &[vip("10.0.0.1")], &options, Path::new(PROGRAM), Some(dir));
    apply(&mut installed, first.unwrap());
    up(&mut installed, &[vip("10.0.0.2")], &options).unwrap();
    installed.is_enabled = false;
    down(&mut installed, &[vip("10.0.0.1")]);
    assert_eq!(boot_files::state_dir_in(installed.text(Format::Unit)).as_deref(), Some(dir));
    assert!(!installed.is_enabled);
}
