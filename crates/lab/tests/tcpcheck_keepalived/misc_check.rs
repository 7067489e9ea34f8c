//! `MISC_CHECK` scripts.

use lab::SECONDS;
use lab::fixtures::checker_pair::Pair;

use crate::{CheckCase, check_case, expect_tables, services};

#[test]
fn misc_checks_match_keepalived() {
    let run = |command: &str, more: &str| {
        format!("weight 5\nMISC_CHECK {{\nmisc_path \"{command}\"\nwarmup 0\nmisc_timeout 10\n{more}\n}}")
    };
    let sorry = "sorry_server 10.0.0.9 80";
    let checks = [
        check_case("success", run("/bin/true", ""), "a=5"),
        check_case("failure", run("/bin/false", ""), ""),
        check_case("another status", run("/bin/sh -c 'exit 42'", ""), ""),
        check_case("another status, as a weight", run("/bin/sh -c 'exit 42'", "misc_dynamic"), "a=40"),
        check_case("the minimum weight", run("/bin/sh -c 'exit 2'", "misc_dynamic"), "a=0"),
        check_case("failing, with misc_dynamic", run("/bin/false", "misc_dynamic"), ""),
        check_case("too slow", run("/bin/sleep 30", "misc_timeout 1"), ""),
        check_case("killed", run("/bin/sh -c 'kill -9 $$'", ""), ""),
        check_case("missing script", run("/run/gone", ""), "a=5"),
        check_case("as another user", run("/bin/sh -c 'test $(id -un) = nobody'", "user nobody"), "a=5"),
        check_case("as an unknown user", run("/bin/false", "user nosuchuser"), "a=5"),
        check_case("inhibited", format!("inhibit_on_failure\n{}", run("/bin/false", "")), "a=0"),
        CheckCase {
            service: sorry,
            ..check_case("weight 0 with a sorry server", run("/bin/sh -c 'exit 2'", "misc_dynamic"), "s")
        },
    ];
    let pair = Pair::new(&format!("global_defs {{\nscript_user root\n}}\n{}", services(&checks)));
    let (ours, peer) = pair.start();
    expect_tables(&pair, "after the first checks", &checks, &[]);
    lab::pause(3 * SECONDS);
    expect_tables(&pair, "a while later", &checks, &[]);
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}
