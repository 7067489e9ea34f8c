//! `misc_dynamic`: the exit status of a script sets the weight.

use lab::SECONDS;
use lab::fixtures::checker_pair::{Pair, server, service};

/// With `misc_dynamic`, an exit status of 2 or more stands for the weight `status - 2`. Each script adds the difference
/// between that and the configured weight of 5. Status 0 adds nothing.
#[test]
fn misc_dynamic_adjusts_weight() {
    let misc = |name: &str| {
        format!(
            "MISC_CHECK {{\nmisc_path \"/bin/sh /run/status {name}\"\nmisc_timeout 20\nwarmup 0\nmisc_dynamic\n}}\n"
        )
    };
    let [one, two] = ["one", "two"].map(misc);
    let text = service(8000, "", &[server(1, 8000, &format!("weight 5\n{one}"))])
        + &service(8001, "", &[server(1, 8001, &format!("weight 5\n{one}{two}"))]);
    let pair = Pair::new(&format!("global_defs {{\nscript_user root\n}}\n{text}"));
    for (_, host) in pair.each() {
        host.write("/run/status", "read status </run/$1\nexit $status\n");
    }
    let set_statuses = |statuses: [u8; 2]| {
        for (_, host) in pair.each() {
            for (name, status) in ["one", "two"].iter().zip(statuses) {
                host.write("/run/new", &format!("{status}\n"));
                host.ok(&format!("mv /run/new /run/{name}"));
            }
        }
    };
    let steps = [
        ([12, 22], ["a=10", "a=25"]),
        ([0, 22], ["a=5", "a=20"]),
        ([3, 2], ["a", "a=0"]),
        ([1, 22], ["", ""]),
        ([12, 0], ["a=10", "a=10"]),
    ];
    set_statuses(steps[0].0);
    let (ours, peer) = pair.start();
    for (statuses, [alone, together]) in steps {
        set_statuses(statuses);
        pair.expect(&format!("statuses {statuses:?}"), &[("one command", alone), ("two", together)]);
    }
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}
