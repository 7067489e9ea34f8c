//! What else differs in the step in which two sites diverge.

use super::*;

/// Returns true if the difference belongs to an instance whose states or VIPs differ, and leaves no client unserved.
pub(super) fn follows_election(step: &Step<'_>, d: &Difference) -> bool {
    let differs = |instance: Instance| {
        let [theirs, ours] = [step.theirs, step.ours].map(|site| {
            let vips = [instance.vip(), MOVING_VIP].map(|vip| Vec::from_iter(site.holders(&vip.to_string())));
            let states =
                Director::ALL.iter().map(|id| site.history(&Topic::Log.key(Node::Director(*id), instance)));
            (vips, Vec::from_iter(states))
        });
        theirs != ours
    };
    let is_unserved = d.key.topic == Topic::Client && is_failure(&d.ours);
    !is_unserved && deciding_instances(step, d).iter().copied().any(differs)
}

/// Returns the instances whose state decides the subject of a difference.
pub(super) fn deciding_instances(step: &Step<'_>, d: &Difference) -> &'static [Instance] {
    match d.key.topic {
        Topic::Exit | Topic::Context | Topic::Interface | Topic::Sysctl | Topic::File => return &[],
        // Checks that leave from the VIP pass only on the master.
        _ if is_about_health(d) => return if step.settings.is_on("bindto") { &[Instance::A] } else { &[] },
        Topic::Rule if foreign_part(&d.theirs) != foreign_part(&d.ours) => return &[],
        Topic::Rule => return &[Instance::A],
        _ => {}
    }
    for word in d.key.subject.split([' ', '"']) {
        let address = word.parse::<std::net::SocketAddr>().map(|target| target.ip().to_string());
        match address.as_deref().unwrap_or(word) {
            "sync" | "10.4.0.1" | "10.4.0.0/24" | "10.9.0.0/16" | "fd09::/64" | "default" => {
                return &[Instance::A];
            }
            "A" | "10.0.0.100" if d.key.topic != Topic::Table => return &[Instance::A],
            "B" | "10.0.0.101" => return &[Instance::B],
            "C" | "fd00::64" | "fd00::/64" | "fe80::100" | "fe80::/64" if d.key.topic != Topic::Table => {
                return &[Instance::C];
            }
            "G" | "10.0.0.102" | "10.0.0.0/24" | "hook" => return Instance::ALL,
            _ => {}
        }
    }
    &[]
}

/// Returns true for a real server in the table, and for the notifications about real servers and quorums.
pub(super) fn is_about_health(d: &Difference) -> bool {
    d.key.subject.split(' ').any(|word| matches!(word, "server" | "RS" | "VS"))
}

/// Returns true for what a daemon that runs on only one of the sites has set up or reported, and for the election that follows.
pub(super) fn follows_exit(step: &Step<'_>, d: &Difference) -> bool {
    let is_of_daemon = match d.key.topic {
        Topic::Exit | Topic::Process | Topic::Table | Topic::Script | Topic::Fifo => true,
        Topic::File => d.key.subject.ends_with(".pid") || d.key.subject.ends_with(".fifo"),
        _ => is_about_vmac(d) || d.key.subject == STATIC_ROUTE || d.key.subject.starts_with("10.5.0."),
    };
    let is_one_sided = is_only_shorter(&d.theirs, &d.ours) || is_only_shorter(&d.ours, &d.theirs);
    is_of_daemon && is_one_sided && operated_host(step) == Some(d.key.host) || follows_election(step, d)
}

/// Returns true for a VMAC, and for its sysctls, addresses and routes.
pub(super) fn is_about_vmac(d: &Difference) -> bool {
    matches!(d.key.topic, Topic::Interface | Topic::Sysctl | Topic::Address | Topic::Route)
        && [&d.key.subject, &d.theirs, &d.ours].iter().any(|text| text.contains("vrrp"))
}

/// Returns true for a client that only lvs-tools serves.
pub(super) fn is_only_our_answer(d: &Difference) -> bool {
    d.key.topic == Topic::Client && is_failure(&d.theirs) && !is_failure(&d.ours)
}
