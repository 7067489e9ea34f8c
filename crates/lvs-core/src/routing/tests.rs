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

/// The expected bytes are those that iproute2 6.1 sends. The test kernels have no segment routing.
#[test]
#[cfg(target_endian = "little")]
fn encapsulations_are_encoded_as_by_ip() {
    let (one, two, zero) = (format!("fd{:030}", 1), format!("fd{:030}", 2), "0".repeat(32));
    for (encap, expected) in [
        ("seg6 mode encap segs fd00::1,fd00::2", format!("30000100010000000004040101000000{two}{one}")),
        (
            "seg6 mode inline segs fd00::1 hmac 7",
            format!("58000100000000000009040101080000{zero}{one}0526000000000007{zero}{zero}"),
        ),
        ("seg6local action End.DT6 table 5", "08000100070000000800030005000000".to_owned()),
        ("seg6local action End.DX4 nh4 10.0.0.1", "0800010006000000080004000a000001".to_owned()),
        (
            "seg6local action End.B6 srh segs fd00::1",
            format!("08000100090000002c0002000004040101000000{zero}{one}"),
        ),
        (
            "seg6local action End.B6.Encaps srh segs fd00::1",
            format!("080001000a0000001c0002000002040000000000{one}"),
        ),
        ("rpl segs fd00::1,fd00::2", format!("2c0001000004030200000000{two}{one}")),
        ("ip6 id 1 key csum seq", "0c000100000000000000000106000600000d0000".to_owned()),
        (
            "ila 1:2:3:4 csum-mode no-action ident-type use-format hook-type input",
            "0c0001000001000200030004050007000200000005000800200000000500090001000000".to_owned(),
        ),
    ] {
        let route = resolve(&format!("route fd09::/64 encap {encap} dev a"));
        assert_eq!(hex::encode(&route.attributes[&rta::ENCAP]), expected, "{encap}");
    }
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
