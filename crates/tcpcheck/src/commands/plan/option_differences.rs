//! Describes how the options that are not part of a check would change. No I/O.

use std::collections::BTreeSet;

use lvs_protocol::options_file::ChangedOption;
use lvs_protocol::plan::Difference;

use crate::config::per_service::{PerService, Scoped};

/// The options that take `[SERVICE=]VALUE`.
const PER_SERVICE: [&str; 1] = ["reset-after"];

/// Returns the differences of a configuration with this many services. `options` is `None` if the running ones are unknown.
pub(super) fn describe(options: Option<Vec<ChangedOption>>, services: usize) -> Vec<Difference> {
    let Some(options) = options else { return vec![Difference::Other("tcpcheck".to_owned())] };

    let mut differences = Vec::new();
    for ChangedOption { name, old, new } in options {
        let flag = format!("--{name}");
        if PER_SERVICE.contains(&name.as_str()) {
            differences.extend(by_service(&flag, &old, &new, services));
        } else {
            let services = (name == "fail-open").then_some(services);
            differences.push(Difference::Option { name: flag, old: show(&old), new: show(&new), services });
        }
    }
    differences
}

fn by_service(flag: &str, old: &[String], new: &[String], services: usize) -> Vec<Difference> {
    let (old, new) = (parse(old), parse(new));
    let named: BTreeSet<_> = old.by_service.keys().chain(new.by_service.keys()).collect();

    let mut differences = Vec::new();
    if old.general != new.general {
        differences.push(Difference::Option {
            name: flag.to_owned(),
            old: show(old.general.as_slice()),
            new: show(new.general.as_slice()),
            services: named.is_empty().then_some(services),
        });
    }
    for service in named {
        if old.by_service.get(service) == new.by_service.get(service) {
            continue;
        }
        let [old, new] = [&old, &new].map(|side| match side.by_service.get(service) {
            Some(value) => value.clone(),
            None => show(side.general.as_slice()),
        });
        differences.push(Difference::Option {
            name: format!("{flag} of {service}"),
            old,
            new,
            services: None,
        });
    }
    differences
}

/// Keeps the values as they were written.
fn parse(arguments: &[String]) -> PerService<String> {
    let mut values = Vec::new();
    for text in arguments {
        values.extend(Scoped::parse(text, |value| Ok(value.to_owned())));
    }
    PerService::new(&values)
}

fn show(values: &[String]) -> String {
    match values {
        [] => "unset".to_owned(),
        [flag] if flag == "true" => "on".to_owned(),
        [flag] if flag == "false" => "off".to_owned(),
        _ => values.join(","),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_service_with_another_value_has_a_difference() {
        for (old, new, expected) in [
            ("", "30s", "--reset-after unset 30s Some(3)"),
            ("30s", "30s fwmark:1=0", "--reset-after of fwmark:1 30s 0 None"),
            ("30s fwmark:1=0", "fwmark:1=0 30s", ""),
            ("30s fwmark:1=0", "1m fwmark:1=0", "--reset-after 30s 1m None"),
            ("30s fwmark:1=0", "1m", "--reset-after 30s 1m None; --reset-after of fwmark:1 0 1m None"),
        ] {
            let [old, new] = [old, new].map(|line| line.split_whitespace().map(str::to_owned).collect());
            let mut found = Vec::new();
            for difference in
                describe(Some(vec![ChangedOption { name: "reset-after".to_owned(), old, new }]), 3)
            {
                let Difference::Option { name, old, new, services } = difference else { panic!() };
                found.push(format!("{name} {old} {new} {services:?}"));
            }
            assert_eq!(found.join("; "), expected);
        }
    }
}
