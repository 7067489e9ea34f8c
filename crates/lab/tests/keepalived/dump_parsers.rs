//! Parsers for keepalived's three dump files, as strict as those of exporters and VyOS.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use lab::{Host, SECONDS, wait};
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};
use serde_json::Value;

/// Signals the process in `pid_file`, then reads and removes the dump file `name`. The file must be complete when
/// inotify reports that it was closed after writing.
pub(crate) fn request_dump(host: &Host, signal: &str, pid_file: &str, name: &str) -> String {
    let dir = PathBuf::from(format!("/proc/{}/root/tmp", host.pid()));
    let inotify = Inotify::init(InitFlags::IN_NONBLOCK).expect("inotify");
    inotify.add_watch(&dir, AddWatchFlags::IN_CLOSE_WRITE).expect("the host's /tmp can be watched");
    host.ok(&["sh", "-c", &format!("kill -{signal} $(cat {pid_file})")]);
    let mut text = String::new();
    wait(10 * SECONDS, name, || {
        let events = inotify.read_events().unwrap_or_default();
        let is_done = events.iter().any(|e| e.name.as_deref().is_some_and(|n| n == name));
        if is_done {
            text = fs::read_to_string(dir.join(name)).expect(name);
        }
        is_done
    });
    assert_eq!(host.ok(&format!("stat -c %a:%U /tmp/{name}")), "600:root\n");
    host.ok(&format!("rm /tmp/{name}"));
    text
}

/// Parses the fields of keepalived.json that a Go exporter uses. That exporter rejects fields of another type.
pub(crate) fn json(text: &str) -> Vec<(String, i64, Vec<String>)> {
    let all: Value = serde_json::from_str(text).expect("JSON");
    let instance = |i: &Value| {
        for field in ["garp_delay", "vrid", "state", "wantstate", "effective_priority"] {
            assert!(i["data"][field].is_i64(), "{field} of {i}");
        }
        assert!(i["data"]["last_transition"].is_f64() && i["data"]["ifp_ifname"].is_string(), "{i}");
        let counters = [
            "advert_rcvd",
            "advert_sent",
            "become_master",
            "release_master",
            "packet_len_err",
            "advert_interval_err",
            "ip_ttl_err",
            "invalid_type_rcvd",
            "addr_list_err",
            "invalid_authtype",
            "authtype_mismatch",
            "auth_failure",
            "pri_zero_rcvd",
            "pri_zero_sent",
        ];
        assert!(counters.iter().all(|counter| i["stats"][counter].is_i64()), "{i}");
        let vips =
            ["vips", "evips"].iter().flat_map(|list| i["data"][list].as_array().cloned().unwrap_or_default());
        let vips = vips.map(|vip| vip.as_str().map(address_and_interface).expect("an address"));
        (
            i["data"]["iname"].as_str().expect("a name").to_owned(),
            i["data"]["state"].as_i64().unwrap_or_default(),
            vips.collect(),
        )
    };
    all.as_array().expect("an array").iter().map(instance).collect()
}

/// Extracts the address and the interface from a line such as `10.9.0.100/24 dev eth0 ..`.
fn address_and_interface(line: &str) -> String {
    let words: Vec<&str> = line.split(' ').collect();
    assert!(words.len() >= 3 && words[1] == "dev", "{line}");
    format!("{} {}", words[0], words[2])
}

/// Parses the `VRRP Instance` and `VRRP Script` sections of keepalived.data into fields, with the VIPs under
/// `addresses`. Indentation by one, three and five spaces marks sections, fields and list items.
pub(crate) fn data(text: &str) -> BTreeMap<String, BTreeMap<String, String>> {
    let mut sections: BTreeMap<String, BTreeMap<String, String>> = BTreeMap::new();
    let (mut section, mut field) = (None, "");
    for line in text.lines() {
        let blanks = line.len() - line.trim_start().len();
        let (key, value) = line.trim_start().split_once(" = ").unwrap_or((line.trim_start(), ""));
        match blanks {
            1 if ["VRRP Instance", "VRRP Script"].contains(&key) => {
                section = Some(sections.entry(format!("{key} {value}")).or_default());
            }
            0 | 1 => section = None,
            3 => {
                field = key;
                if let Some(section) = &mut section {
                    section.insert(key.to_owned(), value.to_owned());
                }
            }
            5 if field.starts_with("Virtual IP") => {
                if let Some(section) = &mut section {
                    section
                        .entry("addresses".to_owned())
                        .or_default()
                        .push_str(&(address_and_interface(line.trim()) + "\n"));
                }
            }
            _ => {}
        }
    }
    sections
}

/// Returns keepalived.stats with every number replaced by N.
pub(crate) fn stats(text: &str) -> String {
    let number = |line: &str| match line.rsplit_once(": ") {
        Some((key, value)) if value.parse::<u64>().is_ok() => format!("{key}: N\n"),
        _ => format!("{line}\n"),
    };
    text.lines().map(number).collect()
}
