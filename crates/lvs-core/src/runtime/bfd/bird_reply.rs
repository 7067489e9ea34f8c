//! Parses BIRD's replies to `show bfd sessions` (a table) and, since BIRD 2.15, `show bfd sessions all` (paragraphs).

use std::collections::BTreeMap;
use std::net::IpAddr;

/// The state of a session as BIRD reports it. If a neighbour has several sessions, the greatest value counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SessionReport {
    /// The session has never been up.
    NeverUp,
    /// The session is down, and this version of BIRD does not report whether it was ever up.
    NotUp,
    /// The session was up and is now down.
    Ended,
    /// The neighbour has disabled BFD (AdminDown).
    AdminDown,
    Up,
}

/// Returns true if the reply's last line has arrived, which starts with a four-digit code and a space.
pub(super) fn is_complete(text: &[u8]) -> bool {
    let Some(lines) = text.strip_suffix(b"\n") else { return false };
    let last = lines.rsplit(|b| *b == b'\n').next().unwrap_or(lines);
    last.get(4) == Some(&b' ') && last[..4].iter().all(u8::is_ascii_digit)
}

/// Returns true if BIRD rejected the command.
pub(super) fn is_syntax_error(reply: &str) -> bool {
    reply.starts_with('9')
}

/// Returns the session state of each neighbour in a reply.
pub(super) fn sessions(reply: &str) -> BTreeMap<IpAddr, SessionReport> {
    let mut all = BTreeMap::new();
    let mut record = |neighbour: IpAddr, seen: SessionReport| {
        let known = all.entry(neighbour).or_insert(seen);
        *known = seen.max(*known);
    };
    let mut paragraph = Paragraph::default();
    for line in reply.lines() {
        match line.split_once(':').map(|(key, value)| (key.trim(), value.trim())) {
            Some(("Address", value)) => {
                std::mem::take(&mut paragraph).end(&mut record);
                paragraph.neighbour = value.parse().ok();
            }
            Some(("Session state", value)) => paragraph.up = value == "Up",
            Some(("Remote state", "AdminDown") | ("Remote diagnostic", "Admin down")) => {
                paragraph.admin_down = true;
            }
            Some(("Local diagnostic", value)) => paragraph.ended = value != "None",
            _ => {
                // `10.0.0.2  eth0  Up  ..`
                let mut words = line.split_ascii_whitespace();
                let neighbour = words.next().and_then(|w| w.parse().ok());
                if let (Some(neighbour), Some(state)) = (neighbour, words.nth(1)) {
                    record(neighbour, if state == "Up" { SessionReport::Up } else { SessionReport::NotUp });
                }
            }
        }
    }
    paragraph.end(&mut record);
    all
}

#[derive(Default)]
struct Paragraph {
    neighbour: Option<IpAddr>,
    up: bool,
    admin_down: bool,
    /// The local diagnostic is set, which happens only after the session has gone down (RFC 5880 6.8.1).
    ended: bool,
}

impl Paragraph {
    fn end(self, record: &mut impl FnMut(IpAddr, SessionReport)) {
        let seen = match self {
            Self { up: true, .. } => SessionReport::Up,
            Self { admin_down: true, .. } => SessionReport::AdminDown,
            Self { ended: true, .. } => SessionReport::Ended,
            _ => SessionReport::NeverUp,
        };
        self.neighbour.into_iter().for_each(|n| record(n, seen));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// BIRD 2.0.12.
    const TABLE: &str = "1020-bfd1:\n \
        IP address                Interface  State      Since         Interval  Timeout\n \
        10.9.0.2                  a0         Up         12:32:52.124    0.050    0.150\n \
        fe80::1                   a0         Down       12:32:54.422    1.000    0.000\n \
        fe80::1                   a1         Up         12:32:54.422    1.000    0.000\n \
        10.9.0.3                  ---        Init       12:32:54.422    1.000    0.000\n0000 \n";
    /// BIRD 2.17.6, without the lines about timers.
    const PARAGRAPHS: &str = "1020-bfd1:\n   \
        Address:              192.0.2.3\n   Session state:        Down\n   Remote state:         AdminDown\n   \
        Local diagnostic:     Neighbor down\n   Remote diagnostic:    Admin down\n \n   \
        Address:              fe80::1\n   Session state:        Down\n   Remote state:         Down\n   \
        Last state change:    23:50:57.702\n   Local diagnostic:     Time expired\n   Remote diagnostic:    None\n \n   \
        Address:              192.0.2.4\n   Session state:        Up\n   Remote state:         Up\n   \
        Local diagnostic:     None\n \n   \
        Address:              192.0.2.5\n   Session state:        Init\n   Remote state:         Down\n   \
        Local diagnostic:     None\n   Remote diagnostic:    None\n \n0000 \n";

    #[test]
    fn parses_table_and_paragraph_replies() {
        let read = |reply: &str, neighbour: &str| sessions(reply).get(&neighbour.parse().unwrap()).copied();
        assert_eq!(read(TABLE, "10.9.0.2"), Some(SessionReport::Up));
        assert_eq!(read(TABLE, "fe80::1"), Some(SessionReport::Up), "one of its sessions is up");
        assert_eq!(read(TABLE, "10.9.0.3"), Some(SessionReport::NotUp));
        assert_eq!(read(TABLE, "10.9.0.4"), None);
        assert_eq!(read(PARAGRAPHS, "192.0.2.3"), Some(SessionReport::AdminDown));
        assert_eq!(read(PARAGRAPHS, "fe80::1"), Some(SessionReport::Ended));
        assert_eq!(read(PARAGRAPHS, "192.0.2.4"), Some(SessionReport::Up));
        assert_eq!(read(PARAGRAPHS, "192.0.2.5"), Some(SessionReport::NeverUp));
        assert_eq!((sessions(TABLE).len(), sessions(PARAGRAPHS).len()), (3, 4));
    }

    #[test]
    fn reply_is_complete_after_its_final_code() {
        assert!(is_complete(TABLE.as_bytes()) && is_complete(b"0001 BIRD 2.0.12 ready.\n"));
        for part in (0..TABLE.len()).map(|n| &TABLE[..n]) {
            assert!(!is_complete(part.as_bytes()), "{part}");
        }
        assert!(is_syntax_error("9001 syntax error, unexpected ALL\n") && !is_syntax_error(TABLE));
    }

    proptest! {
        #[test]
        fn arbitrary_reply_does_not_panic(text in any::<String>()) {
            sessions(&text);
            is_complete(text.as_bytes());
        }
    }
}
