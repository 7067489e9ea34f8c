use std::collections::BTreeSet;
use std::time::Duration;

use super::*;
use crate::storm::plan::{Action, Director, Node, Settings};

/// Parses lines of the form `[SECONDS] HOST TOPIC SUBJECT = VALUE`. Those with a time are events.
fn observation(lines: &[&str]) -> Observation {
    let mut observation = Observation::default();
    for line in lines {
        let (head, text) = line.split_once(" = ").unwrap();
        let mut words = head.split(' ').peekable();
        let at = words.next_if(|word| word.parse::<f64>().is_ok());
        let host = words.next().unwrap().parse().unwrap();
        let topic: Topic = words.next().unwrap().parse().unwrap();
        let (key, text) = (topic.key(host, Vec::from_iter(words).join(" ")), text.to_owned());
        match at {
            Some(at) => {
                observation.events.push(Event {
                    at: Duration::from_secs_f64(at.parse().unwrap()),
                    key,
                    text,
                });
            }
            None => drop(observation.state.insert(key, text)),
        }
    }
    observation
}

/// Compares the results of the last of some actions, which are separated by semicolons.
fn judge(actions: &str, theirs: &[&str], ours: &[&str]) -> Verdict {
    judge_with("compare=1", actions, theirs, ours)
}

fn judge_with(settings: &str, actions: &str, theirs: &[&str], ours: &[&str]) -> Verdict {
    let actions: Vec<_> = actions.split(';').map(|action| action.parse().unwrap()).collect();
    let (action, earlier) = actions.split_last().unwrap();
    let old_settings: Settings = settings.parse().unwrap();
    let mut settings = old_settings.clone();
    for action in earlier {
        if let Action::Set(setting) = action {
            settings.set(*setting);
        }
    }
    Step {
        settings: &settings,
        old_settings: &old_settings,
        earlier,
        action,
        theirs: &observation(theirs),
        ours: &observation(ours),
    }
    .judge()
}

fn unlisted(action: &str, theirs: &[&str], ours: &[&str]) -> Vec<Topic> {
    judge(action, theirs, ours).unlisted.iter().map(|difference| difference.key.topic).collect()
}

/// Judges a step in the format of `intended/examples.txt`.
fn judge_example(example: &str) -> Verdict {
    let mut lines = example.lines();
    let (settings, actions) = lines.next().unwrap().split_once(';').unwrap();
    let mut sites = [Vec::new(), Vec::new()];
    for line in lines {
        let (key, values) = line.split_once(" = ").unwrap();
        let (theirs, ours) = values.split_once('|').unwrap_or((values, values));
        for (site, value) in sites.iter_mut().zip([theirs.trim(), ours.trim()]) {
            if !value.is_empty() {
                site.push(format!("{key} = {value}"));
            }
        }
    }
    let [theirs, ours] = sites.each_ref().map(|site| Vec::from_iter(site.iter().map(String::as_str)));
    judge_with(&format!("compare=1 {settings}"), actions, &theirs, &ours)
}

#[test]
fn each_rule_accepts_its_example_and_rejects_near_misses() {
    const UNRELATED: &[&str] = &[
        "client client 10.0.0.100:81 = a real server | reset",
        "d1 table TCP 10.0.0.100:81 = rr | wlc",
        "d2 table TCP 10.0.0.100:81 server 10.0.0.23:81 = weight: 1 |",
        "d1 route 10.7.0.0/24 = proto 2 |",
        "d1 sysctl ipv4/conf/all/forwarding = 1 | 0",
    ];
    let (mut shown, mut mistakes) = (BTreeSet::new(), Vec::new());
    for paragraph in include_str!("intended/examples.txt").trim().split("\n\n").skip(1) {
        let (name, rest) = paragraph.split_once(": ").unwrap();
        let (example, edits) = rest.split_once("\nnot: ").expect("a near miss");
        shown.insert(name);
        let Verdict { intended, unlisted, .. } = judge_example(example);
        if !unlisted.is_empty() || !intended.iter().any(|(_, rule)| rule.name == name) {
            mistakes.push(format!("{name} does not accept its example: {unlisted:?}"));
        }
        let edits = edits.split("\nnot: ").map(|edit| edit.split_once(" => ").unwrap());
        let edited = edits.map(|(text, replacement)| example.replace(text, replacement));
        for miss in edited.chain(UNRELATED.iter().map(|line| format!("{example}\n{line}"))) {
            if judge_example(&miss).unlisted.is_empty() {
                mistakes.push(format!("{name} accepts {miss}"));
            }
        }
    }
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n\n"));
    assert_eq!(shown, intended::rules().map(|rule| rule.name).collect());
}

#[test]
fn order_of_servers_counts_unless_the_checks_decide_it() {
    let differences = "d1 sequence web = s2, s1 | s1, s2\nclient choice web from a = s1 | s2";
    let count = |schedule| judge_example(&format!("layout=dr {schedule}\n{differences}")).unlisted.len();
    assert_eq!(
        ["; start d1 vrrpd", "alpha=1 inhibit=1; start d1 vrrpd", "; service s1 up"].map(count),
        [2; 3]
    );
    assert_eq!(["alpha=1; start d1 vrrpd", "; link d1 up"].map(count), [0; 2]);
}

#[test]
fn a_stop_that_hangs_counts_unless_the_original_runs_on_that_host() {
    let count = |original, differences| {
        judge_example(&format!("original={original}; stop d1 vrrpd\n{differences}")).unlisted.len()
    };
    let hang = "5 d1 exit child = | killed\n15 d1 script A backup = | start";
    assert_eq!([count("d1", hang), count("d2", hang), count("none", hang)], [0, 2, 2]);

    assert_eq!(count("d1", "15 d1 script A backup = | start"), 1);
    assert_eq!(count("d1", "5 d1 exit child = | killed\n15 d2 script A backup = | start"), 1);
}

#[test]
fn missing_extra_and_changed_things_differ() {
    let theirs = ["d1 route 10.9.0.0/16 = via a", "d1 rule 900 = from b", "0 d1 script A stop = start"];
    let ours = ["d1 route 10.9.0.0/16 = via c", "d1 file /tmp/x = mode 644"];
    assert_eq!(unlisted("hup d1 vrrpd", &theirs, &theirs), []);
    assert_eq!(
        unlisted("hup d1 vrrpd", &theirs, &ours),
        [Topic::Route, Topic::Rule, Topic::Script, Topic::File]
    );
}

#[test]
fn order_between_hosts_counts_if_keepalived_leaves_a_gap() {
    let ours = ["0.6 d2 script A master = start", "0.7 d1 script A stop = start"];
    let reliable = ["0 d1 script A stop = start", "0.6 d2 script A master = start"];
    let race = ["0.5 d1 script A stop = start", "0.6 d2 script A master = start"];
    assert_eq!(unlisted("stop d1 vrrpd", &race, &ours), []);
    let found = judge("stop d1 vrrpd", &reliable, &ours).unlisted;
    assert_eq!(found[0].key, Topic::Order.key(Node::Director(Director::D1), "script A stop start"));
}

#[test]
fn only_a_long_delay_differs() {
    let exit = |seconds| format!("{seconds} d1 exit keepalived = status 0");
    let compare = |theirs, ours| unlisted("stop d1 vrrpd", &[&exit(theirs)], &[&exit(ours)]);
    assert_eq!([compare(1, 3), compare(9, 1), compare(1, 9)], [vec![], vec![], vec![Topic::Delay]]);
    let takeover = |seconds| format!("{seconds} d2 move 10.0.0.100 = added");
    assert_eq!(unlisted("reapply d1", &[&takeover(1)], &[&takeover(3)]), [Topic::Delay]);
    assert_eq!(unlisted("script d1 down", &[&takeover(1)], &[&takeover(3)]), []);
}

#[test]
fn an_intended_difference_does_not_cover_its_opposite() {
    let [kept, reset] = [["client connection vip = kept"], ["client connection vip = reset"]];
    assert_eq!(unlisted("stop d1 vrrpd", &reset, &kept), []);
    assert_eq!(unlisted("stop d1 vrrpd", &kept, &reset), [Topic::Connection]);
}

#[test]
fn a_repair_without_an_election_must_serve_clients() {
    let theirs = ["0 d1 log A = BACKUP", "1 d2 log A = MASTER", "client client 10.0.0.100:7 = d2"];
    let verdict =
        judge_with("compare=1 nopreempt=1", "delete-vip d1", &theirs, &["client client 10.0.0.100:7 = d1"]);
    assert!(verdict.unlisted.is_empty() && verdict.diverged_by.is_some());
    assert_eq!(
        unlisted("delete-vip d1", &theirs, &["client client 10.0.0.100:7 = no answer"]),
        [Topic::Client]
    );
}

#[test]
fn a_recreated_interface_excuses_only_keepalived() {
    let [none, one, both] = [
        &["client client 10.0.0.100:7 = no answer"][..],
        &["d1 address 10.0.0.100 = /32", "client client 10.0.0.100:7 = d1"],
        &["d1 address 10.0.0.100 = /32", "d2 address 10.0.0.100 = /32", "client client 10.0.0.100:7 = d1"],
    ];
    for broken in [none, both] {
        assert_eq!(unlisted("replug d1", broken, one), []);
        assert_ne!(unlisted("replug d1", one, broken), []);
        assert_ne!(unlisted("link d1 up", broken, one), []);
    }
}

#[test]
fn split_brain_after_a_reload_excuses_only_keepalived() {
    let [d1, d2] = ["d1 address 10.0.0.100 = /32", "d2 address 10.0.0.100 = /32"];
    let [served, lost] = ["client client 10.0.0.100:7 = d1", "client client 10.0.0.100:7 = no answer"];
    let reload = "set moving-vip=A; hup d2 vrrpd";
    assert_eq!(unlisted(reload, &[d1, d2, served], &[d1, served]), []);
    assert_ne!(unlisted(reload, &[d1, served], &[d1, d2, served]), []);
    assert_ne!(unlisted(reload, &[d1, d2, served], &[d1, lost]), []);
    assert_ne!(unlisted("hup d2 vrrpd", &[d1, d2, served], &[d1, served]), []);
}

#[test]
fn a_reload_excuses_missing_fifo_lines_only_on_its_host_and_until_a_restart() {
    let is_excused = |earlier| {
        let (actions, line) = (format!("{earlier}; link d1 up"), "1 d1 fifo INSTANCE A = MASTER");
        judge_with("compare=1 layout=dr fifo=script", &actions, &[], &[line]).unlisted.is_empty()
    };
    assert!(is_excused("hup d1 vrrpd"));
    assert!(!is_excused("hup d2 vrrpd"));
    assert!(!is_excused("hup d1 vrrpd; restart d1"));
}

#[test]
fn advertisements_may_cross_only_in_the_takeover_after_a_start() {
    let lines = [
        "1 d1 fifo INSTANCE A = BACKUP 120",
        "4 d1 fifo INSTANCE A = MASTER 120",
        "4 d1 fifo INSTANCE A = MASTER_RX_LOWER_PRI 120",
    ];
    assert_eq!(unlisted("restart d1", &lines, &lines[..2]), []);
    assert_eq!(unlisted("link d1 up", &lines, &lines[..2]), [Topic::Fifo]);
}
