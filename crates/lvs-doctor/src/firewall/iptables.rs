//! Writes the commands for iptables and ip6tables.

use lvs_core::addr::Family;
use lvs_core::runtime::firewall::{Chain, Position, Ruleset, iptables_program};
use lvs_core::shell::word;

use super::rules::{Group, Rule, header};

/// Where the rules of a group go.
struct Place {
    program: String,
    chain: String,
    /// The number of rules that stay ahead.
    index: usize,
}

/// The services come first, because the other rules shift their place.
pub(super) fn commands(rules: &[Rule], present: &Ruleset) -> Vec<String> {
    let mut lines = Vec::new();
    for group in Group::ALL {
        let mut members = rules.iter().filter(|rule| rule.group == group).peekable();
        if members.peek().is_some() {
            lines.push(group.comment().to_owned());
        }

        for Rule { family, conditions, .. } in members {
            let rule = format!("{} -j ACCEPT", conditions.iptables);
            for Place { program, chain, index } in places(present, *family, group) {
                let (chain, number) = (word(&chain), index + 1);
                lines.push(format!(
                    "{program} -w -C {chain} {rule} 2>/dev/null ||\n  {program} -w -I {chain} {number} {rule}"
                ));
            }
        }
    }
    lines
}

/// Returns the base chains of a hook in the filter tables of iptables.
pub(super) fn filters<'a>(present: &'a Ruleset, hook: &'a str) -> impl Iterator<Item = &'a Chain> {
    present.chains().iter().filter(move |chain| {
        chain.table == "filter" && chain.hook.as_deref() == Some(hook) && iptables_program(chain).is_some()
    })
}

/// Returns a place in each backend of iptables that has a filter table, because a packet must pass both.
fn places(present: &Ruleset, family: Family, group: Group) -> Vec<Place> {
    let mut places = Vec::new();
    for base in filters(present, group.hook()).filter(|base| base.family == header(family)) {
        let Some(program) = iptables_program(base) else { continue };
        let Position { chain, index } = group.position(present, base);
        places.push(Place { program, chain: chain.name.clone(), index });
    }

    if places.is_empty() {
        let program = if family == Family::Inet { "iptables" } else { "ip6tables" };
        places.push(Place { program: program.to_owned(), chain: group.hook().to_uppercase(), index: 0 });
    }
    places
}
