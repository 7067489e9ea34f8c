//! Cases that need only one user. The lab's `hardening` tests cover files of other users.

use std::fs;
use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::os::unix::net::UnixStream;
use std::path::Path;

use super::trust_policy::UnsafePath;
use super::*;

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o7777
}

fn unsafe_reason<T>(result: io::Result<T>) -> Option<UnsafePath> {
    result.err()?.downcast().ok()
}

#[test]
fn replace_sets_the_mode_and_leaves_no_temporary_file() {
    let dir = tempfile::tempdir().unwrap();
    create_dirs(dir.path().join("taken/full")).unwrap();
    let path = dir.path().join("state");
    fs::write(&path, "old").unwrap();
    fs::write(dir.path().join(format!(".state.{}", std::process::id())), "left by a killed process").unwrap();
    replace_file(&path, b"new", 0o600).unwrap();
    assert_eq!((read_to_string(&path).unwrap().as_str(), mode(&path)), ("new", 0o600));
    replace_run_file(&path, b"newer").unwrap();
    assert_eq!((read_to_string(&path).unwrap().as_str(), mode(&path)), ("newer", 0o644));
    replace_file(&path, b"", 0o666).unwrap();
    assert_eq!(mode(&path), 0o644);
    // Only the rename fails here.
    replace_file(&dir.path().join("taken"), b"new", 0o600).unwrap_err();
    let mut left: Vec<_> = list_dir(dir.path()).unwrap().collect();
    left.sort();
    assert_eq!(left, ["state", "taken"]);
}

#[test]
fn paths_resolve_as_in_the_kernel() {
    let dir = tempfile::tempdir().unwrap();
    // The layout of a Kubernetes ConfigMap volume.
    create_dirs(dir.path().join("..2026/sub")).unwrap();
    fs::write(dir.path().join("..2026/conf"), "text").unwrap();
    for (link, target) in [
        ("..data", "..2026"),
        ("conf", "..data/conf"),
        ("sub", "..data/sub/"),
        ("loop", "loop"),
        ("gone", "x"),
    ] {
        symlink(target, dir.path().join(link)).unwrap();
    }
    for name in ["conf", "sub/../conf", ".//conf", "conf/", "conf/x", "sub", "loop", "gone", "gone/x", ""] {
        let outcome = |result: io::Result<Vec<u8>>| result.map_err(|e| e.raw_os_error());
        assert_eq!(outcome(read(dir.path().join(name))), outcome(fs::read(dir.path().join(name))), "{name}");
    }
    assert_eq!(read("").unwrap_err().kind(), ErrorKind::NotFound);
    assert_eq!(read("Cargo.toml").unwrap(), fs::read("Cargo.toml").unwrap());
}

#[test]
fn output_replaces_the_target_of_a_link() {
    let dir = tempfile::tempdir().unwrap();
    create_dirs(dir.path().join("far")).unwrap();
    symlink("b", dir.path().join("a")).unwrap();
    symlink(dir.path().join("far/x.prom"), dir.path().join("b")).unwrap();
    // The links dangle at first.
    for text in ["one\n", "two\n"] {
        write_output(&dir.path().join("a"), text.as_bytes()).unwrap();
        assert_eq!(fs::read_to_string(dir.path().join("far/x.prom")).unwrap(), text);
        assert!(dir.path().join("a").is_symlink() && dir.path().join("b").is_symlink());
    }
    assert_eq!(list_dir(dir.path().join("far")).unwrap().count(), 1);
    assert_eq!(write_output(dir.path(), b"text").unwrap_err().kind(), ErrorKind::IsADirectory);
}

#[test]
fn pipes_and_devices_are_opened_only_on_request() {
    let dir = tempfile::tempdir().unwrap();
    let fifo = dir.path().join("fifo");
    assert!(create_fifo(&fifo, 0o600).unwrap());
    assert!(!create_fifo(&fifo, 0o600).unwrap());
    for path in [&fifo, Path::new("/dev/zero")] {
        assert_eq!(unsafe_reason(open(path)), Some(UnsafePath::WrongType("regular file")));
        assert_eq!(
            unsafe_reason(Open::write().create(0o600).open(path)),
            Some(UnsafePath::WrongType("regular file"))
        );
    }
    std::thread::scope(|scope| {
        scope.spawn(|| write_output(&fifo, b"text\n").unwrap());
        assert_eq!(io::read_to_string(Open::read().allow_streams().open(&fifo).unwrap()).unwrap(), "text\n");
    });
    assert!(fs::metadata(&fifo).unwrap().file_type().is_fifo());
    let endless = Open::read().allow_streams().open("/dev/zero").unwrap();
    assert_eq!(read_limited(endless, 1 << 20).unwrap_err().kind(), ErrorKind::FileTooLarge);
}

#[test]
fn process_substitution_is_readable() {
    let (reader, writer) = nix::unistd::pipe().unwrap();
    let mut writer = fs::File::from(writer);
    writer.write_all(b"text").unwrap();
    let mut text = [0; 4];
    let path = format!("/dev/fd/{}", reader.as_raw_fd());
    Open::read().allow_streams().open(path).unwrap().read_exact(&mut text).unwrap();
    assert_eq!(&text, b"text");
}

#[test]
fn hard_link_in_a_shared_directory_is_not_truncated() {
    let dir = tempfile::tempdir().unwrap();
    replace_file(&dir.path().join("secret"), b"precious", 0o600).unwrap();
    fs::hard_link(dir.path().join("secret"), dir.path().join("link")).unwrap();
    assert_eq!(read(dir.path().join("link")).unwrap(), b"precious");
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o1777)).unwrap();
    assert_eq!(unsafe_reason(read(dir.path().join("link"))), Some(UnsafePath::HardLink));
    assert_eq!(
        unsafe_reason(Open::write().truncate().open(dir.path().join("link"))),
        Some(UnsafePath::HardLink)
    );
    assert_eq!(fs::read(dir.path().join("secret")).unwrap(), b"precious");
}

#[test]
fn world_writable_run_directory_is_restricted_unless_sticky() {
    let dir = tempfile::tempdir().unwrap();
    for (before, after) in [(0o777, 0o755), (0o1777, 0o1777), (0o770, 0o770)] {
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(before)).unwrap();
        create_run_dir(dir.path()).unwrap();
        assert_eq!(mode(dir.path()), after);
    }
}

#[test]
fn socket_below_a_shared_directory_gets_its_mode_and_accepts_clients() {
    let dir = tempfile::tempdir().unwrap();
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o1777)).unwrap();
    let _listener = bind_socket(&dir.path().join("s"), 0o666).unwrap();
    assert_eq!(mode(&dir.path().join("s")), 0o666);
    UnixStream::connect(pin_socket(&dir.path().join("s")).unwrap().path()).unwrap();
}
