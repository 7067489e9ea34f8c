//! Intended differences in addresses, interfaces and routes.

use super::*;

pub(super) const RULES: &[Intended] = &[
    Intended {
        name: "other-primary-vip",
        behavior: "Another VIP of the instance can then become the primary address of its subnet.",
        reason: "It keeps serving, whereas keepalived removes it for the election. Both VIPs always move together.",
        covers: |step, d| {
            let (first, second) = (Instance::A.vip().to_string(), MOVING_VIP.to_string());
            let is_swapped = match d.key.topic {
                Topic::Address => [&first, &second].contains(&&d.key.subject) && has_only_another_role(d),
                Topic::Route => d.key.subject == "10.0.0.0/24" && d.theirs.replace(&first, &second) == d.ours,
                _ => false,
            };
            let was_deleted = step.so_far().any(|action| is_site_op(action, SiteOp::DeleteVip, d.key.host));
            is_swapped && was_deleted && step.settings.uses_vmac(Instance::A)
        },
        consequences: None,
    },
    Intended {
        name: "reloaded-vmac",
        behavior: "A reload that adds or removes a VMAC leads to the same interfaces and addresses as a restart.",
        reason: "keepalived can name the VMAC `vrrp1.N` or `vrrp6.N`. With unicast, it leaves the VIPs on the parent, or loses them with the VMAC.",
        covers: |step, d| {
            let is_renamed = d.key.topic == Topic::Interface
                && ["vrrp1.", "vrrp6."].iter().any(|name| d.key.subject.starts_with(name))
                && d.ours.is_empty();
            let has_stayed = d.theirs.contains(" on ens192") && d.ours.contains(" on vrrp.");
            let is_lost = is_vip(&d.key.subject) && step.theirs.holders(&d.key.subject).next().is_none();
            let is_misplaced = d.key.topic == Topic::Address
                && (has_stayed || is_lost)
                && step.settings.is_on("unicast")
                && step.has_changed("vmac.");
            is_reload(step) && (is_renamed || is_misplaced) && step.serves_as_well()
        },
        consequences: Some(|step, d| is_about_vmac(d) || follows_election(step, d) || is_only_our_answer(d)),
    },
    Intended {
        name: "replaces-vip-in-place",
        behavior: "When a reload changes a VIP's prefix or interface, adds the new address before it removes the old one.",
        reason: "The VIP is never absent.",
        covers: |step, d| is_reload(step) && d.is(Topic::Move, "removed, added", ""),
        consequences: None,
    },
    Intended {
        name: "late-label",
        behavior: "Applies a changed `label` when it next adds the VIP.",
        reason: "Linux cannot relabel an address, so keepalived removes the VIP for a moment. No traffic depends on a label.",
        covers: |step, d| {
            let unlabeled = |text: &str| text.replace(":A\"", "\"").replace(":B\"", "\"");
            step.has_changed("vip")
                && d.key.topic == Topic::Address
                && unlabeled(&d.theirs) == unlabeled(&d.ours)
        },
        consequences: None,
    },
    Intended {
        name: "vmac-sysctls",
        behavior: "Sets other sysctls for a VMAC, and restores the parent's `arp_ignore` at a stop.",
        reason: "Each interface still answers ARP only for its own addresses, and the VMAC ignores router advertisements.",
        covers: |step, d| {
            let is_vmac = |name| d.key.subject.contains("/vrrp.") && d.key.subject.ends_with(name);
            let is_parent = |name| d.key.subject == format!("ipv4/conf/ens192/{name}");
            let is_unset = ["accept_local", "promote_secondaries", "disable_ipv6"].into_iter().any(is_vmac)
                || ["arp_filter", "arp_ignore"].into_iter().any(is_parent);
            // The kernel uses the higher of the two values.
            let for_all = step.theirs.state.get(&Topic::Sysctl.key(d.key.host, "ipv4/conf/all/arp_ignore"));
            let may_be_set = uses_vmac(step) || for_all.is_some_and(|value| value == "1");
            (is_unset && d.is(Topic::Sysctl, "1", "0"))
                || (d.key.subject.ends_with("arp_ignore") && may_be_set && d.is(Topic::Sysctl, "0", "1"))
        },
        consequences: None,
    },
    Intended {
        name: "parent-answers-arp",
        behavior: "The parent of a VMAC still answers ARP after its own address was removed and added again.",
        reason: "keepalived sets `arp_filter`, which then makes the VIPs on the parent unreachable.",
        covers: |step, d| {
            let vip = d.key.subject.split(':').next().unwrap_or_default();
            let is_filtered = |host| {
                let has = |topic: Topic, subject, text| {
                    step.theirs.state.get(&topic.key(host, subject)).is_some_and(|value| value.contains(text))
                };

                has(Topic::Address, vip, " on ens192")
                    && has(Topic::Sysctl, "ipv4/conf/ens192/arp_filter", "1")
                    && step.so_far().any(|a| is_site_op(a, SiteOp::Reapply, host))
            };
            d.key.topic == Topic::Client
                && d.theirs == "no answer"
                && !is_failure(&d.ours)
                && step.theirs.holders(vip).any(is_filtered)
                && step.serves_as_well()
        },
        consequences: Some(|_, d| is_only_our_answer(d)),
    },
    Intended {
        name: "removes-vmac-sooner",
        behavior: "Removes its VMACs sooner during a stop.",
        reason: "keepalived leaves them behind if its container ends within a second.",
        covers: |step, d| {
            let is_vmac =
                matches!(d.key.topic, Topic::Interface | Topic::Sysctl) && d.key.subject.contains("vrrp.");
            is_vmac && d.ours.is_empty() && matches!(step.action, Action::Site(SiteOp::Abort, _))
        },
        consequences: None,
    },
    Intended {
        name: "no-link-local-copy",
        behavior: "An IPv6 VMAC gets no copy of its parent's link-local address.",
        reason: "The parent still has it, and advertisements have the same source.",
        covers: |_, d| {
            let is_link_local = d.key.subject.starts_with("fe80::aff:") || d.key.subject == "fe80::/64";
            is_link_local && d.theirs.contains("vrrp.53") && !d.ours.contains("vrrp.53")
        },
        consequences: None,
    },
    Intended {
        name: "retries-static-route",
        behavior: "Retries a static route until its gateway is reachable again.",
        reason: "keepalived tries once, and the route stays missing.",
        covers: |step, d| {
            let loses_gateway = |action: &Action| match *action {
                Action::Host(HostOp::Replug, director) | Action::Site(SiteOp::Reapply, director) => {
                    d.key.host == Node::Director(director)
                }
                _ => false,
            };
            let is_static = d.key.subject == STATIC_ROUTE && step.settings.is_on("static");
            is_static && d.theirs.is_empty() && step.so_far().any(loses_gateway)
        },
        consequences: None,
    },
    Intended {
        name: "own-address-stays-primary",
        behavior: "Keeps the host's own address primary when that is removed and added again.",
        reason: "Under keepalived a VIP can become primary. The next failover then breaks the host's connections from it, and can delete the host's address.",
        covers: |step, d| {
            let own = d.key.host.address(Family::Inet).to_string();
            let is_displaced = |site: &Observation| {
                site.state.get(&Topic::Address.key(d.key.host, &own)).is_some_and(|a| a.contains("secondary"))
            };
            let follows = match d.key.topic {
                Topic::Address => has_only_another_role(d),
                Topic::Route => d.key.subject == "10.0.0.0/24" && d.ours.contains(&format!("src {own} ")),
                _ => false,
            };
            follows && is_displaced(step.theirs) && !is_displaced(step.ours) && step.serves_as_well()
        },
        consequences: Some(|_, _| false),
    },
    Intended {
        name: "restores-untracked-vip",
        behavior: "Adds missing `no_track` VIPs again at a reload, and after the host's address was removed from an interface that has a second one.",
        reason: "keepalived stays master without them.",
        covers: |step, d| {
            let is_lost = is_vip_address(d) && step.theirs.holders(&d.key.subject).next().is_none();
            let is_reapply = matches!(step.action, Action::Site(SiteOp::Reapply, _));
            (is_reapply || is_reload(step))
                && is_lost
                && step.settings.text("vip") == "no-track"
                && step.serves_as_well()
        },
        consequences: Some(follows_election),
    },
    Intended {
        name: "restores-untracked-route",
        behavior: "Also restores a virtual route that does not name exactly one interface.",
        reason: "keepalived does not track such a route, and stays master without it.",
        covers: |step, d| {
            let is_untracked = matches!(step.settings.text("route"), "metric" | "blackhole" | "nexthops");
            let was_deleted = step.so_far().any(|action| match *action {
                Action::Site(SiteOp::DeleteRoutes | SiteOp::Reapply, director) => {
                    d.key.host == Node::Director(director)
                }
                _ => false,
            });
            let is_restored = d.key.topic == Topic::Route
                && d.ours.matches("proto 18").count() == 1
                && foreign_part(&d.ours) == d.theirs;
            is_untracked && was_deleted && is_restored && is_master(step.ours, d.key.host)
        },
        consequences: None,
    },
];
