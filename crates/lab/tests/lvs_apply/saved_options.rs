//! An options file of several lines, as editors save it. tests/keepalived/separate_units.rs compares its reader with systemd.

use lab::fixtures::units::OPTIONS_FILE;

use crate::cluster::Cluster;
use crate::files::{CANDIDATES, Files, Setup, leaves_etc_alone};
use crate::run::lvs_apply;

/// Returns the options with each one on its own line.
fn on_several_lines(files: &Files) -> String {
    files.options().replace(" --", "\n  --")
}

#[test]
fn line_ends_and_white_space_do_not_change_the_options() {
    let mut cluster = Cluster::boot(Files::new(Setup::Recommended));
    let text = on_several_lines(&cluster.files);
    cluster.master.host.write(OPTIONS_FILE, &text.replace('\n', "\r\n"));
    cluster.start();
    let host = &cluster.master.host;

    for saved in [
        text.replace('\n', "\r\n"),
        text.replace(' ', "\t"),
        text.replace('\n', " \t\n"),
        text.replace("\n  ", " \\\n  "),
        text.trim_end().to_owned(),
        format!("\u{feff}# The shop\n{text}"),
    ] {
        host.write(OPTIONS_FILE, &saved);

        // This runs the plans of both daemons, and lvs-doctor.
        lvs_apply(host, "--strict", "unchanged");
        let output =
            host.sh("tcpcheck check --strict && vrrpd check --strict && vrrpd reload --all --strict");
        assert!(output.status == 0 && output.stderr.is_empty(), "{saved:?}\n{output}");
    }

    let changed = text.replace("timeout 1s", "timeout 2s").replace('\n', "\r\n");
    host.write(CANDIDATES[1], &changed);
    lvs_apply(host, &format!("--options {}", CANDIDATES[1]), "applied").lists("changes", &["10.0.0.111:80"]);
    assert_eq!(host.read(OPTIONS_FILE), changed);
}

#[test]
fn text_that_systemd_would_misread_is_refused_with_its_cause() {
    let cluster = Cluster::running(Setup::Recommended);
    let (host, text) = (&cluster.master.host, on_several_lines(&cluster.files));

    for (saved, cause) in [
        (format!("\u{feff}{text}"), "byte order mark"),
        (text.replace("\n  ", " \\\r\n  "), "carriage return"),
        (text.replace("\n  ", " \\ \n  "), "a space follows"),
        (text.replace("  --timeout", "# --timeout"), "comment"),
    ] {
        host.write(CANDIDATES[1], &saved);
        let output = leaves_etc_alone(host, || host.run(&format!("lvs-apply --options {}", CANDIDATES[1])));
        assert!(output.status == 2 && output.stderr.contains(cause), "{saved:?}\n{output}");
    }
}
