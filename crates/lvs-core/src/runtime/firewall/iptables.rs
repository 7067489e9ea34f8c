//! Translates the iptables rules that [`super::matching`] can evaluate into nft syntax.

use super::matching::tokenize;

/// Translates a rule from `iptables-save` to nft syntax. An unsupported option becomes a placeholder token, which the
/// matcher treats as possibly matching.
pub(super) fn to_nft(rule: &str) -> String {
    let mut translated = String::new();
    let mut tokens = tokenize(rule).into_iter().skip(2);
    let mut negation = "";
    while let Some(option) = tokens.next() {
        let mut value = || tokens.next().unwrap_or_default().to_lowercase();
        let part = match option {
            "!" => {
                negation = "!= ";
                continue;
            }
            "-m" | "--comment" | "--reject-with" => {
                tokens.next();
                continue;
            }
            "-i" => format!("iifname {negation}{}", tokens.next().unwrap_or_default().replace('+', "*")),
            "-p" => format!("meta l4proto {negation}{}", value()),
            "-d" => format!("daddr {negation}{}", value()),
            "--dport" | "--dports" => format!("dport {negation}{}", value().replace(':', "-")),
            "--ctstate" | "--state" => format!("ct state {negation}{}", value()),
            "--dst-type" => format!("fib daddr type {negation}{}", value()),
            "--pkt-type" => format!("meta pkttype {negation}{}", value()),
            "-j" | "-g" => match tokens.next().unwrap_or_default() {
                target @ ("ACCEPT" | "DROP" | "REJECT" | "RETURN") => target.to_lowercase(),
                // These targets never end the traversal.
                "LOG" | "NFLOG" | "MARK" | "CONNMARK" | "TCPMSS" => return String::new(),
                chain => format!("{} {chain}", if option == "-j" { "jump" } else { "goto" }),
            },
            _ => "untranslated".to_owned(),
        };
        translated = translated + &part + " ";
        negation = "";
    }
    translated
}
