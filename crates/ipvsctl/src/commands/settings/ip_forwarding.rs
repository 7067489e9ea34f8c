//! Checks that IP forwarding is enabled for the replies of NAT real servers.

use lvs_core::addr::Family;
use lvs_core::sys::sysctl::Key;
use lvs_protocol::findings::Severity;

use super::entry::Entry;
use super::host_state::NatInterface;

/// Checks that IP forwarding is enabled for the replies of NAT real servers.
///
/// `--fix` enables forwarding only on the real servers' interface, so that the host does not start to route between its
/// other networks. IPv6 has only a global switch, which also stops the host from accepting router advertisements.
pub(super) fn forwarding(interface: &NatInterface) -> Entry {
    let NatInterface { family, name, forwards, has_vmac } = interface;
    let (value, works) =
        (i32::from(*forwards), format!("replies of the NAT real servers on {name} are forwarded"));
    let entry = match family {
        Family::Inet if *has_vmac => Entry::new("forwarding", "net.ipv4.ip_forward", value, &works),
        Family::Inet => {
            Entry::sysctl("forwarding", Key::conf(*family, name, "forwarding"), value, &works, *forwards)
        }
        Family::Inet6 => Entry::new("forwarding", &Key::conf(*family, "all", "forwarding"), value, &works),
    };
    if *forwards {
        return entry;
    }
    let detail = match family {
        Family::Inet => "net.ipv4.ip_forward=1 enables it on all interfaces",
        Family::Inet6 => {
            "set accept_ra=2 first on interfaces that learn their default route from router advertisements"
        }
    };
    let meaning =
        format!("IP forwarding is off, so replies of the NAT real servers on {name} are dropped ({detail})");
    entry.advise(Severity::Error, &meaning, 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::settings::entry::Target;

    #[test]
    fn fix_never_enables_forwarding_globally() {
        let target = |family, has_vmac| {
            forwarding(&NatInterface { family, name: "eth1".to_owned(), forwards: false, has_vmac }).target
        };
        let key = Key::conf(Family::Inet, "eth1", "forwarding");
        assert_eq!(target(Family::Inet, false), Target::Sysctl { key, persist: false });
        assert_eq!(
            [target(Family::Inet, true), target(Family::Inet6, false)],
            [Target::Manual, Target::Manual]
        );
    }
}
