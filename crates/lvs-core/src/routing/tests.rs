use proptest::prelude::*;

use super::uapi::rta;
use super::*;

fn parse(line: &str) -> Result<Entry, ParseError> {
    let words: Vec<&str> = line.split(' ').collect();
    Entry::parse(if words[0] == "rule" { Object::Rule } else { Object::Route }, None, &words[1..])
}

fn resolve(line: &str) -> Resolved {
    parse(line).unwrap().resolve(|_, _| Ok::<_, ()>(7)).unwrap()
}

#[test]
fn notation_and_order_do_not_matter() {
    for (a, b) in [
        ("route default via 10.0.0.1", "route via inet 10.0.0.1 to unicast 0.0.0.0/0 table main metric 0"),
        ("route default via inet6 fe80::1 dev a", "route oif a default6 via fe80::1 priority 1024"),
        ("route fd00::1/64 dev a rtt 1s", "route fd00:0::/64 rtt 8000 dev a table 254"),
        ("rule from all fwmark 16 pref 7", "rule order 7 fwmark 0x10/0xffffffff lookup main"),
    ] {
        assert_eq!(parse(a).unwrap(), parse(b).unwrap(), "{a}");
    }
}

#[test]
fn an_error_names_its_word() {
    for (line, word, code) in [
        ("route 10.0.0.0/8 dev a nosuch", 3, "unknown-option"),
        ("route 10.0.0.0/8 via 10.0.0", 2, "bad-address"),
        ("route via 10.0.0.1", 1, "bad-address"),
        ("route 10.0.0.0/8 via fd00::1", 2, "never-accepted"),
        ("route 10.0.0.0/8 nexthop dev a weight 257", 5, "never-accepted"),
        ("route 10.0.0.0/8 dev a scope 256", 4, "never-accepted"),
        ("rule table unspec", 1, "never-accepted"),
        ("rule table 5 sport", 2, "missing-value"),
    ] {
        let error = parse(line).unwrap_err();
        assert_eq!((error.word, error.code), (word, code), "{line}: {error}");
    }
}

/// The test kernels have neither MPLS nor ILA.
#[test]
fn labels_and_locators_are_in_network_order() {
    let payload = |line| resolve(line).attributes[&rta::ENCAP][4..].to_vec();
    assert_eq!(payload("route 10.0.0.0/8 encap mpls 100/200 dev a"), [0, 6, 0x40, 0, 0, 12, 0x81, 0]);
    assert_eq!(payload("route fd00::/64 encap ila 2001:db8:0:1 dev a"), [0x20, 1, 0xd, 0xb8, 0, 0, 0, 1]);
}

#[test]
fn an_entry_with_a_further_attribute_is_another_one() {
    for (line, extras) in [
        ("route 10.0.0.0/8 dev a", &["via 10.0.0.1", "metric 5", "src 10.0.0.9", "mtu 900", "realms 4"][..]),
        ("route fd00::/64 dev a", &["via fe80::1"]),
        ("rule pref 7", &["not", "from 10.0.0.0/8", "iif a", "fwmark 1", "sup_pl 0", "dport 80"]),
    ] {
        assert!(!resolve(line).is_less_specific_than(&resolve(line)), "{line}");
        for extra in extras {
            assert!(
                resolve(line).is_less_specific_than(&resolve(&format!("{line} {extra}"))),
                "{line} {extra}"
            );
        }
    }
}

proptest! {
    #[test]
    fn no_line_panics(
        line in "(route|rule)( (default6?|via|inet6|from|to|dev|nexthop|weight|encap|mpls|ila|ip|id|rtt|lock|realms|tos|\
                 fwmark|sport|as|10.0.0.1/[0-9]{1,2}|::1/[0-9]{1,3}|::|0x|[0-9]{1,11}(s|/1|-9)?|é|)){0,9}"
    ) {
        if let Ok(entry) = parse(&line) {
            entry.resolve(|_, _| Ok::<_, ()>(u32::MAX)).unwrap();
        }
    }
}
