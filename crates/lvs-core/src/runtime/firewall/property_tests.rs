//! Random rules, written in both syntaxes, must match the packets that their conditions describe.

use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::RngSeed;

use super::{Action, Inbound, iptables, nft};
use crate::addr::Family;

/// A condition for iptables and for nft, and whether the test's packet meets it. `~` marks the place of a negation.
const CONDITIONS: &[(&str, &str, Option<bool>)] = &[
    ("~-i eth+", "iifname ~\"eth*\"", Some(true)),
    ("~-i drop", "iifname ~\"drop\"", Some(false)),
    ("~-s 9.0.0.0/8", "ip saddr ~9.0.0.0/8", Some(true)),
    ("~-d 10.0.0.1/32", "ip daddr ~{ 10.0.0.1, 10.0.0.7 }", Some(true)),
    ("~-d 10.0.0.2/31", "ip daddr ~10.0.0.2-10.0.0.3", Some(false)),
    ("~-p udp", "meta l4proto ~17", Some(false)),
    ("-p tcp -m multiport ~--dports 22,70:90", "tcp dport ~{ 22, 70-90 }", Some(true)),
    ("-p tcp -m tcp ~--dport 8080", "tcp dport ~8080", Some(false)),
    ("-m conntrack ~--ctstate NEW,RELATED", "ct state ~0x4,0x8", Some(true)),
    ("-m addrtype ~--dst-type LOCAL", "fib daddr type ~2", Some(true)),
    ("-p tcp -m tcp ~--tcp-flags SYN,ACK SYN", "tcp flags ~0x2 / 0x2,0x10", Some(true)),
    ("-m set ~--match-set vips dst", "ip daddr ~@vips", None),
    ("-m mark ~--mark 0x50", "meta mark ~0x00000050", None),
];

#[rustfmt::skip]
const WORDS: &[&str] = &[
    "accept", "drop", "redirect", "dnat", "to", "jump", "vmap", "notrack", "meta", "mark", "set", "ip", "daddr", "dport",
    "80", "10.0.0.1", "!=", "{", "}", ":", ",", ".", "#", "!", "-j", "DROP", "-d", "-m", "--dport", "\"", "\\", "é",
];

fn actions() -> Vec<(&'static str, &'static str, Action)> {
    vec![
        ("ACCEPT", "accept", Action::Accept),
        ("REJECT --reject-with tcp-reset", "reject with tcp reset", Action::Drop),
        ("web", "jump web", Action::Jump("web".to_owned())),
        ("DNAT --to-destination 10.0.0.2:81", "dnat ip to 10.0.0.2:81", Action::Dnat),
        ("REDIRECT --to-ports 81", "redirect to :81", Action::Redirect(Some(81))),
        ("SNAT --to-source 10.0.0.2", "snat to 10.0.0.2", Action::Snat(Some([10, 0, 0, 2].into()))),
        (
            "MARK --set-xmark 0x7/0xff",
            "meta mark set meta mark & 0xffffff07 | 0x7",
            Action::Mark { value: 7, mask: 0xff },
        ),
        ("CT --notrack", "notrack", Action::Notrack),
    ]
}

fn words() -> impl Strategy<Value = String> {
    prop::collection::vec(select(WORDS), 1..8).prop_map(|words| words.join(" "))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn only_conditions_decide_whether_a_rule_matches(
        conditions in subsequence(CONDITIONS, 0..4).prop_shuffle(),
        negations: [bool; 4],
        (target, statement, action) in select(actions()),
        comment in words(),
        count in 79..82,
    ) {
        let (mut saved, mut listed, mut results) = (String::new(), String::new(), Vec::new());
        for ((option, expression, result), is_negated) in conditions.into_iter().zip(negations) {
            saved += &format!("{} ", option.replace('~', if is_negated { "! " } else { "" }));
            listed += &format!("{} ", expression.replace('~', if is_negated { "!= " } else { "" }));
            results.push(result.map(|is_met| is_met != is_negated));
        }
        let expected = [Some(false), None].into_iter().find(|result| results.contains(result)).unwrap_or(Some(true));
        let saved = format!("-A INPUT {saved}-m comment --comment {comment:?} -j {target}");
        let comment = comment.replace('"', "");
        let listed = format!("{listed}counter packets {count} bytes 0 {statement} comment \"{comment}\" # handle {count}");

        let packet = Inbound::new("eth0", Family::Inet, 6).source([9; 4].into()).to([10, 0, 0, 1].into()).port(80);
        for rules in [Vec::from_iter(iptables::parse(&saved)), nft::parse(&listed)] {
            prop_assert_eq!(rules.len(), 1, "{} or {}", saved, listed);
            prop_assert_eq!((packet.matches(&rules[0]), &rules[0].action), (expected, &action), "{:?}", rules);
        }
    }

    #[test]
    fn malformed_rules_do_not_panic(text in words()) {
        iptables::parse(&format!("-A INPUT {text}"));
        nft::parse(&text);
    }
}
