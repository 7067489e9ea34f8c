//! Writes the commands for ufw.
//!
//! They edit its rule files. `ufw allow` cannot select marks, SCTP or invalid packets, and it would replace a `ufw deny` or
//! `ufw limit` for the same address and port.

use lvs_core::runtime::firewall::UfwLine;
use lvs_core::shell::word;

use super::rules::{Group, Rule};

pub(super) fn commands(rules: &[Rule]) -> Vec<String> {
    let mut lines = Vec::new();
    for group in Group::ALL {
        let stage = if group.follows_denials() { "after" } else { "before" };
        let mut members = rules.iter().filter(|rule| rule.group == group).peekable();
        if members.peek().is_some() {
            lines.push(group.comment().to_owned());
        }

        for rule in members {
            let line = UfwLine::new(rule.family, stage, group.hook(), &rule.conditions.iptables);
            lines.push(format!(
                "grep -qxFe {} {} ||\n  {}",
                word(&line.text),
                line.file,
                line.insert_command()
            ));
        }
    }
    lines.push("ufw reload".to_owned());
    lines
}
