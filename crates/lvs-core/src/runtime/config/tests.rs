use std::fs;
use std::os::unix::fs::PermissionsExt;

use super::disk::path_to_string;
use super::*;
use crate::compatibility::Compatibility;
use crate::conf::schema::Tool;
use crate::conf::{Config, Diag};
use crate::conf::{Loader, MAX_FILE_BYTES};

struct ConfigDir(tempfile::TempDir);

impl ConfigDir {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("conf.d")).unwrap();
        Self(dir)
    }

    fn write(&self, name: &str, text: &str) -> String {
        let path = self.0.path().join(name);
        fs::write(&path, text).unwrap();
        path_to_string(path)
    }
}

fn load_natively(path: &str) -> Result<(Config, Vec<Diag>), String> {
    load(Compatibility::Native, path, Tool::Tcpcheck, None).map(Into::into).map_err(|e| e.to_string())
}

#[test]
fn include_patterns_are_relative_to_the_including_file() {
    let dir = ConfigDir::new();
    let main = dir.write("main.conf", "include conf.d/{a,b}*.conf\n");
    for (file, id) in [("a1", 1), ("b1", 2), ("c1", 3)] {
        let text =
            format!("vrrp_instance {file} {{\n interface e\n virtual_router_id {id}\n include vips\n}}\n");
        dir.write(&format!("conf.d/{file}.conf"), &text);
    }
    dir.write("conf.d/vips", "virtual_ipaddress {\n 10.0.0.1\n nonsense\n}\n");
    let (config, findings) = load_natively(&main).unwrap();
    let names: Vec<&str> = config.instances.iter().map(|i| i.name.as_str()).collect();
    assert_eq!(names, ["a1", "b1"]);
    let bad = findings.iter().find(|d| d.code == "bad-address").unwrap();
    let at = bad.at.as_ref().unwrap();
    assert!(at.file.ends_with("conf.d/vips"), "{}", at.file);
    assert_eq!((at.place.line, at.place.col), (3, 2));
    let include_chain: Vec<String> = bad
        .related
        .iter()
        .map(|(_, e)| format!("{}:{}", e.file.rsplit('/').next().unwrap_or(""), e.place.line))
        .collect();
    assert_eq!(include_chain, ["a1.conf:4", "main.conf:1"]);
}

#[test]
fn include_cycle_is_an_error() {
    let dir = ConfigDir::new();
    let main = dir.write("main.conf", "include main.conf\n");
    let (_, findings) = load_natively(&main).unwrap();
    assert_eq!(findings.iter().map(|d| d.code).collect::<Vec<_>>(), ["include-cycle"]);
}

#[test]
fn missing_file_has_a_plain_error() {
    assert_eq!(load_natively("/nowhere/keepalived.conf").unwrap_err(), "no such file");
}

#[test]
fn missing_or_unsafe_program_is_reported() {
    let dir = ConfigDir::new();
    let executable = dir.write("here", "#!/bin/sh\n");
    fs::set_permissions(&executable, fs::Permissions::from_mode(0o755)).unwrap();
    let service = |program: &str| {
        let check = format!("MISC_CHECK {{\nmisc_path \"{program} -q\"\n}}");
        format!("virtual_server 10.0.0.1 80 {{\nprotocol TCP\nreal_server 10.0.0.2 80 {{\n{check}\n}}\n}}\n")
    };
    let codes = |program: &str| {
        let path = dir.write("main.conf", &service(program));
        let (_, findings) = load_and_validate(Compatibility::Native, &path, None).unwrap();
        findings.iter().map(|d| d.code).collect::<Vec<_>>()
    };
    assert_eq!(codes(&executable), [""; 0]);
    assert_eq!(codes("/nowhere/here"), ["no-program"]);
    let path =
        dir.write("main.conf", &service(&executable).replace("MISC", "notify_down /nowhere/there\nMISC"));
    let (_, findings) = load_and_validate(Compatibility::Native, &path, None).unwrap();
    let reported: Vec<_> =
        findings.iter().filter(|d| d.message.contains("this notify script will not run")).collect();
    assert_eq!(reported.len(), 1, "{findings:?}");
    assert!(reported[0].message.starts_with("/nowhere/there: cannot be run"), "{}", reported[0].message);
    let world_writable = dir.write("open", "#!/bin/sh\n");
    fs::set_permissions(&world_writable, fs::Permissions::from_mode(0o777)).unwrap();
    let secure = "global_defs {\nscript_user root\nenable_script_security\n}\n";
    let text = format!(
        "virtual_server 10.0.0.1 80 {{\nquorum_up {world_writable}\nreal_server 10.0.0.2 80 {{\n}}\n}}\n"
    );
    let path = dir.write("main.conf", &format!("{secure}{text}"));
    let (_, findings) = load_and_validate(Compatibility::Native, &path, None).unwrap();
    assert!(findings.iter().any(|d| d.code == "no-program" && d.line() == 6), "{findings:?}");
}

#[test]
fn help_for_shell_syntax_suggests_a_shell() {
    let dir = ConfigDir::new();
    let check = "MISC_CHECK {\nmisc_path \"[[ -e /up ]]\"\n}";
    let text =
        format!("virtual_server 10.0.0.1 80 {{\nprotocol TCP\nreal_server 10.0.0.2 80 {{\n{check}\n}}\n}}\n");
    let (_, findings) =
        load_and_validate(Compatibility::Native, &dir.write("main.conf", &text), None).unwrap();
    let mut help = findings.iter().filter_map(|finding| finding.help.as_ref());
    assert!(help.any(|help| help.contains("/bin/bash -c")), "{findings:?}");
}

#[test]
fn missing_vrrp_notify_script_is_reported() {
    let dir = ConfigDir::new();
    let router = "interface lo\nvirtual_router_id 5\npriority 9\nvirtual_ipaddress {\n10.0.0.1\n}";
    let text = format!("vrrp_instance V {{\n{router}\nnotify_master /nowhere/there\n}}\n");
    let (_, findings) =
        load_and_validate(Compatibility::Native, &dir.write("main.conf", &text), None).unwrap();
    let reported: Vec<_> = findings.iter().map(|d| (d.code, d.line())).collect();
    assert_eq!(reported, [("no-program", 8)], "{findings:?}");
}

#[test]
fn include_past_a_limit_stops_every_tool() {
    let dir = ConfigDir::new();
    fs::File::create(dir.0.path().join("huge")).unwrap().set_len(MAX_FILE_BYTES as u64 + 1).unwrap();
    for name in ["a", "b", "c", "d"] {
        std::os::unix::fs::symlink(".", dir.0.path().join("conf.d").join(name)).unwrap();
    }
    let endless_search = format!("conf.d/{}x", "*/".repeat(12));
    for pattern in ["huge".to_owned(), "{a,b}".repeat(40), "{a}".repeat(100_000), endless_search] {
        let (_, findings) =
            load_natively(&dir.write("main.conf", &format!("global_defs {{\n}}\ninclude {pattern}\n")))
                .unwrap();
        assert_eq!(findings.iter().map(|d| d.code).collect::<Vec<_>>(), ["too-large"]);
        assert!(findings[0].stops(Tool::Vrrpd, true));
    }
}

#[test]
fn unreadable_include_stops_a_reload_but_not_a_start() {
    let dir = ConfigDir::new();
    std::os::unix::fs::symlink("loop", dir.0.path().join("loop")).unwrap();
    for (pattern, stops_reload) in
        [("loop", true), ("loop/*.conf", true), ("absent", false), ("absent/*", false)]
    {
        let (_, findings) =
            load_natively(&dir.write("main.conf", &format!("global_defs {{\n}}\ninclude {pattern}\n")))
                .unwrap();
        assert_eq!(findings.iter().map(|d| d.code).collect::<Vec<_>>(), ["include-missing"]);
        for tool in [Tool::Vrrpd, Tool::Tcpcheck, Tool::Ipvsctl] {
            assert_eq!(findings[0].stops(tool, false), stops_reload, "{pattern}");
            assert!(!findings[0].stops(tool, true), "{pattern}");
        }
    }
}

#[test]
fn patterns_match_files_in_order() {
    let dir = ConfigDir::new();
    let [b, a, top] = ["conf.d/b.conf", "conf.d/a.conf", "top.conf"].map(|name| dir.write(name, ""));
    let find = |pattern: &str| Disk::default().find(&top, pattern).unwrap();
    assert_eq!(find("*/?.conf"), [a.clone(), b.clone()]);
    assert_eq!(find("conf.d/{b,a}.conf"), [b.clone(), a.clone()]);
    assert_eq!(find("**/*.conf"), [a, b, top.clone()]);
    assert_eq!(find("*"), [top.as_str()]);
}
