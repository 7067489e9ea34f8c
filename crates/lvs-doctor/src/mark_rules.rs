//! Finds the firewall rules that mark packets for a firewall mark service.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::Prefix;
use lvs_core::runtime::firewall::Ruleset;

/// Returns the rules that may set `mark`, each as a list of words. A rule that computes its mark may set any.
pub(crate) fn setting(rules: &Ruleset, mark: u32) -> impl Iterator<Item = Vec<&str>> {
    let all = rules.chains().iter().flat_map(|chain| &chain.rules);
    all.map(|rule| rule.split_whitespace().take_while(|word| *word != "#").collect::<Vec<_>>()).filter(
        move |words| {
            let is_option = |word: &&str| ["--set-xmark", "--set-mark"].contains(word);
            let nft = words.windows(2).position(|pair| pair == ["mark", "set"]).map(|at| at + 1);
            let Some(at) = words.iter().position(is_option).or(nft) else {
                return words.iter().any(|word| ["--restore-mark", "HMARK"].contains(word));
            };
            let mut parts = words.get(at + 1).into_iter().flat_map(|value| value.split('/')).map(number);
            match (parts.next().flatten(), parts.next().flatten().unwrap_or(u32::MAX)) {
                (Some(value), mask) => value == mark & mask && (value != 0 || mark == 0),
                (None, _) => true,
            }
        },
    )
}

/// Returns the single addresses that the rules for `mark` name as destinations.
pub(crate) fn vips(rules: &Ruleset, mark: u32) -> BTreeSet<IpAddr> {
    let mut found = BTreeSet::new();
    for words in setting(rules, mark) {
        let named = words.iter().skip_while(|word| !["-d", "daddr"].contains(word)).skip(1);
        let prefixes =
            named.filter(|word| **word != "{").map_while(|word| word.trim_end_matches(',').parse().ok());
        found.extend(prefixes.filter(Prefix::is_host).map(|prefix| prefix.addr));
    }
    found
}

fn number(text: &str) -> Option<u32> {
    text.strip_prefix("0x").map_or_else(|| text.parse().ok(), |hex| u32::from_str_radix(hex, 16).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_marks_and_addresses_in_both_syntaxes() {
        let saved = |rule| Ruleset::from_saved("ip", &format!("*mangle\n-A PREROUTING {rule}\n"));
        let nft =
            |rule| Ruleset::from_nft(&format!("table ip t {{\nchain c {{\n{rule} # handle 2\n}}\n}}\n"));
        for (rules, sets, addresses) in [
            (saved("-d 10.0.0.1/32 -p tcp -j MARK --set-xmark 0x7/0xffffffff"), true, 1),
            (saved("-d 10.0.0.0/24 -j MARK --set-xmark 0x7/0xff"), true, 0),
            (saved("-d 10.0.0.1/32 -j MARK --set-xmark 0x8/0xffffffff"), false, 0),
            (saved("-j MARK --set-xmark 0x4000/0x4000"), false, 0),
            (saved("-j CONNMARK --restore-mark"), true, 0),
            (nft("ip daddr { 10.0.0.1, 10.0.0.2 } meta mark set 0x00000007"), true, 2),
            (nft("meta mark set ip daddr map @marks"), true, 0),
            (nft("meta mark 0x00000007 accept"), false, 0),
        ] {
            assert_eq!(
                (setting(&rules, 7).next().is_some(), vips(&rules, 7).len()),
                (sets, addresses),
                "{rules:?}"
            );
        }
    }
}
