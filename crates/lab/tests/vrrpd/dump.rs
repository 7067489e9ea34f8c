//! Compares vrrpd's effective parameters with keepalived's dump of the same configuration, field by field.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use lab::fixtures::corpus::{self, Copies};
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::Config;
use lvs_core::conf::schema::Tool;
use lvs_core::runtime::config::load;

mod forms;
mod ours;
mod quoting;
mod theirs;

/// Number of files compared in parallel.
const WORKERS: usize = 4;

/// Known differences: file, field and reason.
const KNOWN_DIFFERENCES: [(&str, &str, &str); 8] = [
    (
        "005.conf",
        "Wantstate",
        "keepalived ignores the `state MASTER` of an instance with AH; vrrpd elects by priority alone",
    ),
    ("018.conf", "addresses", "vrrpd adds a duplicate address once, while keepalived lists it twice"),
    ("029.conf", "Tracked files", NO_DIRECTORY),
    ("034.conf", "Tracked files", NO_DIRECTORY),
    ("053.conf", "Tracked BFDs", NO_NEIGHBOR),
    ("057.conf", "Tracked BFDs", NO_NEIGHBOR),
    ("085.conf", "Tracked BFDs", NO_NEIGHBOR),
    ("", START, "files that keepalived refuses to run"),
];
const NO_NEIGHBOR: &str = "the session has no neighbor: vrrpd ignores it, keepalived tracks it as down";
const NO_DIRECTORY: &str = "the files' directory is missing: vrrpd waits for them, keepalived ignores them";
/// Pseudo field for a configuration that keepalived refuses to run.
const START: &str = "start";
/// Maximum number of files per thousand that keepalived may refuse.
const MAX_REFUSED_PER_MILLE: usize = 150;
/// Known differences from keepalived in the syntax samples of `forms.rs`: sample name, field and reason.
const OTHER_FORMS: [(&str, &str, &str); 1] =
    [("sequences-in-a-row", "", "it expands to invalid addresses, so the instance is skipped")];

/// Run as `sh -c SCRIPT FILE INTERFACE...`. keepalived dumps its configuration, starts, and is killed with its
/// namespaces. Without -B the BFD process would interleave its own dump. The script gives up after two respawns.
const SCRIPT: &str = r#"
ip link set lo up
n=0
for i in "$@"; do
    n=$((n + 1))
    printf 'link add %s type veth peer name peer%s\nlink set %s up\nlink set peer%s up\n' $i $n $i $n
    printf 'address add 10.%s.%s.1/24 dev %s\n' $((250 + n / 250)) $((n % 250)) $i
done | ip -batch - || exit 9
d=$(mktemp -d)
mkfifo $d/log
keepalived -n -l -d -G -P -B -f "$0" -p $d/p -r $d/r -b $d/b >$d/log 2>&1 &
timeout 120 sed -u '/< Interfaces >/q; /died: Respawning/{x; s/$/x/; /xx/{x; q}; x}' <$d/log
rm -r $d
"#;

/// Length of the timestamp that starts each line, such as `Sun Nov 22 21:50:09 2026: `.
const TIMESTAMP_LEN: usize = 26;

/// Returns keepalived's dump of a file without timestamps, or its log if it does not start.
fn dump(file: &Path, interfaces: &BTreeSet<String>) -> Result<String, String> {
    let mut command = Command::new("unshare");
    command
        .args(["-n", "-p", "--fork", "--kill-child", "sh", "-c", SCRIPT])
        .arg(file)
        .args(interfaces)
        .env("LC_ALL", "C");
    let output = command.output().map_err(|e| e.to_string())?;
    let log = String::from_utf8_lossy(&output.stdout).into_owned();
    if !log.contains("< Interfaces >") {
        return Err(format!("{log}{}", String::from_utf8_lossy(&output.stderr)));
    }
    Ok(log.lines().map(|l| l.get(TIMESTAMP_LEN..).unwrap_or("").to_owned() + "\n").collect())
}

/// Returns the interfaces that keepalived needs in order to start.
fn interfaces(config: &Config) -> BTreeSet<String> {
    let of = |i: &lvs_core::conf::model::Instance| {
        let vips = i.addresses.iter().chain(&i.excluded).map(|a| a.dev.value.clone());
        let tracked = i.track.interfaces.iter().map(|r| r.name.value.clone());
        let vmac = i.vmac.as_ref().map(|v| v.name.value.clone());
        let own = i.interface.iter().map(|n| n.value.clone());
        own.chain(vips).chain(tracked).filter(move |n| Some(n) != vmac.as_ref()).collect::<Vec<_>>()
    };
    let common_interfaces = ["eth0", "eth1", "eth2", "eth3"].map(str::to_owned);
    config
        .instances
        .iter()
        .flat_map(of)
        .filter(|n| !n.is_empty() && n != "lo")
        .chain(common_interfaces)
        .collect()
}

/// A field that differs. An empty field name stands for a whole instance or file.
struct Difference {
    file: String,
    field: String,
    text: String,
}

impl Difference {
    fn of(file: &str, field: &str, text: String) -> Self {
        Self { file: file.to_owned(), field: field.to_owned(), text }
    }
}

/// Returns the differences for one file.
fn differences(file: &Path) -> Vec<Difference> {
    let name = title(file);
    let parsed =
        load(Compatibility::Native, &file.to_string_lossy(), Tool::Tcpcheck, None).expect("a readable file");
    let mut ours = ours::routers(&parsed);
    let config = parsed.config;
    let dump = match dump(file, &interfaces(&config)) {
        Ok(dump) => dump,
        // keepalived rejects the file or keeps crashing on it. Any other failure is a bug in this test.
        Err(log) if ["exited with permanent error", "died: Respawning"].iter().any(|w| log.contains(w)) => {
            return vec![Difference::of("", START, name)];
        }
        Err(log) => return vec![Difference::of(&name, "", format!("keepalived does not start:\n{log}"))],
    };
    let (theirs, missing) = (theirs::routers(&dump), theirs::missing_scripts(&dump));
    ours.values_mut().for_each(|fields| omit_missing(fields, &missing));
    compare(&name, &ours, &theirs)
}

/// Returns the name of a corpus file, or the directory name of a syntax sample from `forms.rs`.
fn title(file: &Path) -> String {
    let dir = file.parent().filter(|_| file.extension().is_none());
    corpus::name(dir.unwrap_or(file))
}

fn compare(
    name: &str,
    ours: &BTreeMap<String, Fields>,
    theirs: &BTreeMap<String, Fields>,
) -> Vec<Difference> {
    let mut found = Vec::new();
    for router in ours.keys().chain(theirs.keys()).collect::<BTreeSet<_>>() {
        let (Some(a), Some(b)) = (ours.get(router), theirs.get(router)) else {
            found.push(Difference::of(
                name,
                "",
                format!("{router}: only one of the two programs has this instance"),
            ));
            continue;
        };
        for field in a.keys().chain(b.keys()).collect::<BTreeSet<_>>() {
            let (a, b) = (a.get(field), b.get(field));
            if a != b {
                found.push(Difference::of(name, field, format!("{router}: {a:?}, keepalived {b:?}")));
            }
        }
    }
    found
}

/// Describes unexpected differences and known ones that no longer occur, one per line.
fn unexpected(found: &[Difference], listed: &[(&str, &str, &str)]) -> String {
    let is = |d: &Difference, l: &(&str, &str, &str)| (d.file.as_str(), d.field.as_str()) == (l.0, l.1);
    let new = found.iter().filter(|d| !listed.iter().any(|l| is(d, l)));
    let new = new.map(|d| format!("{}: {}: {}\n", d.file, d.field, d.text));
    let stale = listed.iter().filter(|l| !found.iter().any(|d| is(d, l)));
    new.chain(
        stale.map(|l| format!("{}: {}: listed as a known difference, but the values are equal\n", l.0, l.1)),
    )
    .collect()
}

/// Removes scripts that are missing on this host. vrrpd tracks them as failed, while keepalived ignores them.
fn omit_missing(ours: &mut Fields, missing: &BTreeSet<&str>) {
    let all = ours.remove("Tracked scripts").unwrap_or_default();
    let gone = |item: &&str| item.split(' ').next().is_none_or(|name| missing.contains(name));
    let left: Vec<&str> = all.split("; ").filter(|i| !i.is_empty() && !gone(i)).collect();
    if !left.is_empty() {
        ours.insert("Tracked scripts".to_owned(), left.join("; "));
    }
}

/// A virtual router's fields, keyed by keepalived's names.
type Fields = BTreeMap<String, String>;

/// Compares all files in parallel and returns their differences.
fn all_differences(files: &[PathBuf]) -> Vec<Difference> {
    let queue = Mutex::new(files.iter());
    let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();
    let work = || {
        let mut found = Vec::new();
        while let Some(file) = next() {
            found.extend(differences(file));
        }
        found
    };
    std::thread::scope(|s| {
        let workers: Vec<_> = (0..WORKERS).map(|_| s.spawn(work)).collect();
        workers
            .into_iter()
            .flat_map(|w| w.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    })
}

#[test]
fn example_parameters_match_keepalived_dump() {
    let copies = Copies::mentioning("vrrp_instance", &corpus::examples()).expect("copies of the files");
    for file in &copies.files {
        // keepalived crashes on this line if the kernel lacks IPVS.
        let text = std::fs::read_to_string(file).unwrap().replace("lvs_sync_daemon", "# lvs_sync_daemon");
        std::fs::write(file, text).unwrap();
    }
    let found = unexpected(&all_differences(&copies.files), &[]);
    assert!(found.is_empty(), "{found}");
}

#[test]
fn outside_corpus_parameters_match_keepalived_dump() {
    let Some(files) = corpus::outside(&["ok", "complains"]) else { return };
    let copies = Copies::mentioning("vrrp_instance", &files).expect("copies of the files");
    let found = all_differences(&copies.files);
    let refused: Vec<&str> = found.iter().filter(|d| d.field == START).map(|d| d.text.as_str()).collect();
    assert!(
        refused.len() * 1000 <= copies.files.len() * MAX_REFUSED_PER_MILLE,
        "keepalived refuses too many files: {refused:?}"
    );
    let found = unexpected(&found, &KNOWN_DIFFERENCES);
    assert!(found.is_empty(), "{found}");
}

#[test]
fn syntax_forms_match_keepalived_dump() {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").expect("the host's name");
    let id = host.trim().split('.').next().unwrap_or_default();
    let temp = tempfile::tempdir().expect("a temporary directory");
    let top = temp.path();
    let mut files = Vec::new();
    for (name, texts) in forms::FORMS {
        let dir = top.join(name.replace([' ', ','], "-"));
        for (path, text) in texts {
            let path = dir.join(path);
            std::fs::create_dir_all(path.parent().expect("a parent directory"))
                .expect("the directory is created");
            let written = match std::str::from_utf8(text) {
                Ok(text) => std::fs::write(&path, text.replace("HOST", id)),
                Err(_) => std::fs::write(&path, text),
            };
            written.expect("the sample is written");
        }
        files.push(dir.join(texts[0].0));
    }
    let found = unexpected(&all_differences(&files), &OTHER_FORMS);
    assert!(found.is_empty(), "{found}");
}
