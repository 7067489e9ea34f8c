//! Writes the commands for nftables.
//!
//! A table of our own would be useless, because a packet that it accepts is still dropped by the administrator's. Each of
//! the administrator's tables therefore gets a chain for each group, which one transaction refills.

use lvs_core::runtime::firewall::{Chain, Position, Ruleset, drops_unlisted_traffic, iptables_program};
use lvs_core::shell::word;

use super::rules::{Group, Rule, header};

/// Returns `None` if no chain filters the incoming packets.
pub(super) fn commands(rules: &[Rule], present: &Ruleset) -> Option<Vec<String>> {
    filters(present, "input").next()?;

    let mut lines = Vec::new();
    for group in Group::ALL {
        for base in filters(present, group.hook()) {
            let is_member =
                |rule: &&Rule| rule.group == group && ["inet", header(rule.family)].contains(&&*base.family);
            let members: Vec<_> = rules.iter().filter(is_member).collect();
            if members.is_empty() {
                continue;
            }

            lines.push(group.comment().to_owned());
            lines.extend(fill_chain(base, chain_name(group), &members));
            let position = group.position(present, base);
            if group.follows_denials() {
                lines.extend(move_jumps(present, position, chain_name(group)));
            }
            lines.push(add_jump(position, chain_name(group)));
        }
    }
    Some(lines)
}

/// Returns the base chains of a hook that make up the firewall, as opposed to those of fail2ban or iptables.
pub(super) fn filters<'a>(present: &'a Ruleset, hook: &'a str) -> impl Iterator<Item = &'a Chain> {
    present.chains().iter().filter(move |chain| {
        chain.hook.as_deref() == Some(hook)
            && ["inet", "ip", "ip6"].contains(&chain.family.as_str())
            && iptables_program(chain).is_none()
            && (chain.table == "filter" || drops_unlisted_traffic(present, chain))
    })
}

fn chain_name(group: Group) -> &'static str {
    match group {
        Group::Services => "lvs_services",
        Group::Cluster => "lvs_cluster",
        Group::Replies => "lvs_replies",
        Group::Outgoing => "lvs_outgoing",
    }
}

fn fill_chain(base: &Chain, name: &str, rules: &[&Rule]) -> Vec<String> {
    let chain = format!("{} {} {name}", base.family, base.table);
    let mut lines =
        vec!["nft -f - <<'END'".to_owned(), format!("add chain {chain}"), format!("flush chain {chain}")];
    for rule in rules {
        lines.push(format!("add rule {chain} {} accept", rule.conditions.nft));
    }
    lines.push("END".to_owned());
    lines
}

fn add_jump(position: Position<'_>, target: &str) -> String {
    format!(
        "nft list chain {} | grep 'jump {target}' >/dev/null ||\n  nft {}",
        position.chain.nft_name(),
        insert_jump(position, target)
    )
}

/// Returns the commands that move the jump of an earlier run to `position`, behind the denials that were added since.
fn move_jumps(present: &Ruleset, position: Position<'_>, target: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let table = (&position.chain.family, &position.chain.table);
    for chain in present.chains().iter().filter(|chain| (&chain.family, &chain.table) == table) {
        for (index, rule) in chain.rules.iter().enumerate() {
            let Some(handle) = rule.strip_prefix(&format!("jump {target} # handle ")) else { continue };
            if chain == position.chain && index + 1 == position.index {
                continue;
            }

            let (name, insert) = (chain.nft_name(), insert_jump(position, target));
            lines.push(format!(
                "nft -a list chain {name} | grep {} >/dev/null &&\n  nft {insert} \\; delete rule {name} handle {}",
                word(&format!("{rule}$")),
                word(handle)
            ));
        }
    }
    lines
}

/// Returns the arguments of nft that put a jump at a position.
fn insert_jump(position: Position<'_>, target: &str) -> String {
    position.nft_insertion(&format!("jump {target}"))
}
