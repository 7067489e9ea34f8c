//! The file format in which `tcpcheck watch` reports which VIPs this host can serve, for use in VRRP tracking.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

/// The age after which the file is stale. A running tcpcheck daemon updates the timestamp more often than this.
pub const MAX_FILE_AGE: Duration = Duration::from_secs(60);

/// Maps each VIP to whether at least one of its virtual servers has quorum.
pub type Served = BTreeMap<IpAddr, bool>;

/// Formats one line per VIP, such as `192.168.15.111 up`.
pub fn print(served: &Served) -> String {
    let word = |up: &bool| if *up { "up" } else { "down" };
    served.iter().map(|(vip, up)| format!("{vip} {}\n", word(up))).collect()
}

/// Parses the output of [`print()`], or several outputs concatenated. Other lines are ignored.
pub fn parse(text: &str) -> Served {
    let line = |line: &str| {
        let (vip, word) = line.split_once(' ')?;
        let up = match word {
            "up" => true,
            "down" => false,
            _ => return None,
        };
        Some((vip.parse().ok()?, up))
    };
    let mut served = Served::new();
    // A VIP may appear in several files. It is up if any of them lists it as up.
    text.lines().filter_map(line).for_each(|(vip, up)| *served.entry(vip).or_default() |= up);
    served
}

/// Returns true if the status file lists at least one of `vips`, and every one of them that it lists is down.
pub fn is_lost(served: &Served, vips: &[IpAddr]) -> bool {
    let mut known = vips.iter().filter_map(|vip| served.get(vip)).peekable();
    known.peek().is_some() && known.all(|up| !up)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_is_lost_when_all_known_vips_are_down() {
        let [a, b, other]: [IpAddr; 3] = [[10, 0, 0, 1].into(), [10, 0, 0, 2].into(), [10, 0, 0, 3].into()];
        let served = parse("10.0.0.1 down\n10.0.0.2 up\nnonsense\n2001:db8::1 maybe\n");
        assert_eq!(served, [(a, false), (b, true)].into());
        assert_eq!(parse(&print(&served)), served);
        assert_eq!(parse("10.0.0.1 up\n10.0.0.1 down\n"), [(a, true)].into());
        assert!(is_lost(&served, &[a, other]));
        assert!(!is_lost(&served, &[a, b]));
        assert!(!is_lost(&served, &[other]) && !is_lost(&served, &[]), "unlisted VIPs do not count");
    }
}
