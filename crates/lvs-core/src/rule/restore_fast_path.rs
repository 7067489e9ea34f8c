//! A fast path for parsing the real server lines of a saved table.

use std::net::SocketAddr;

use crate::addr::Endpoint;
use crate::ipvs::plan::Op;
use crate::ipvs::table::{Forward, Protocol, Server, ServiceKey};

/// Parses `-a -t VIP:PORT -r SERVER:PORT -g -w WEIGHT` exactly as `-Sn` prints it, also with `-u` or `-m`, four times
/// faster than [`parse`](super::parse()). Returns `None` for any other line and for lines that need a warning or error.
pub fn saved_server(line: &str) -> Option<Op> {
    let (protocol, rest) = match line.split_at_checked(6)? {
        ("-a -t ", rest) => (Protocol::Tcp, rest),
        ("-a -u ", rest) => (Protocol::Udp, rest),
        _ => return None,
    };
    let (vip, rest) = endpoint(rest)?;
    let (server, rest) = endpoint(rest.strip_prefix(" -r ")?)?;
    let (forward, weight) = match rest.split_at_checked(7)? {
        (" -g -w ", weight) if server.port == vip.port => (Forward::Route, weight),
        (" -m -w ", weight) => (Forward::Masq, weight),
        _ => return None,
    };
    let (key, weight) = (ServiceKey::Addr { protocol, vip }, weight.parse::<i32>().ok()?.try_into().ok()?);
    forward
        .reaches(key.family(), server.addr)
        .then(|| Op::AddServer(key, server, Server::new(forward, weight)))
}

/// Splits a leading `ADDRESS:PORT` from `text`. Stops at `%`, because std accepts an IPv6 zone and rule lines do not.
fn endpoint(text: &str) -> Option<(Endpoint, &str)> {
    let (word, rest) = text.split_at(text.bytes().position(|b| matches!(b, b' ' | b'%'))?);
    let at: SocketAddr = word.parse().ok()?;
    Some((Endpoint::new(at.ip(), at.port()), rest))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rule::{Command, NoNames, parse_with_dropped};

    #[test]
    fn fast_path_agrees_with_full_parser() {
        let ends = "10.0.0.1:80|10.0.0.2:080|10.0.0.2:81|10.0.0.2:0|10.0.0.2|010.0.0.2:80|10.2:80|[10.0.0.2]:80|[fd00::1]:80|\
                    [fd00::2%0]:80|[::ffff:10.0.0.2]:80|ü";
        let weights = "0|7|010|+1|-0|-1|2147483647|2147483648|1 -x 5|1\0|";
        let mut lines = vec!["-a".to_owned(), "-e".to_owned()];
        for choices in ["-t|-u|-f", ends, "-r", ends, "-g|-m|-i", "-w", weights] {
            lines = lines
                .iter()
                .flat_map(|line| choices.split('|').map(move |word| format!("{line} {word}")))
                .collect();
        }
        for (line, op) in lines.iter().filter_map(|line| Some((line, saved_server(line)?))) {
            assert_eq!(
                parse_with_dropped(line.split(' '), &NoNames),
                Ok((Command::Op(op), Vec::new())),
                "{line}"
            );
        }
    }

    #[test]
    fn printed_rules_take_fast_path() {
        for line in ["-a -t 10.0.0.1:80 -r 10.0.0.2:80 -g -w 1", "-a -u [fd00::1]:53 -r [fd00::2]:54 -m -w 0"]
        {
            assert_eq!(saved_server(line).map(|op| op.to_string()).as_deref(), Some(line));
        }
    }
}
