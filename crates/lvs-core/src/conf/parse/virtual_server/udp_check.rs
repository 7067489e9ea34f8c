//! Reads `UDP_CHECK` blocks.

use crate::conf::At;
use crate::conf::model::{ReplyByte, Udp};
use crate::conf::parse::context::Context;
use crate::conf::schema::health_check_keywords::UDP_ROWS;
use crate::conf::syntax::Stmt;

/// Reads a `UDP_CHECK` keyword. Returns false for any other keyword.
pub(super) fn line(cx: &mut Context<'_>, key: &str, s: Stmt<'_>, to: &mut Udp) -> bool {
    match key {
        "payload" => {
            let bytes = cx.bytes(s, "random bytes are sent", false);
            to.payload = bytes.map(|b| At::new(b.iter().map(|b| b.value).collect(), s.place(1)));
        }
        "require_reply" => {
            let bytes = cx.bytes(s, "any reply is accepted", true).unwrap_or_default();
            to.reply = Some(At::new(bytes, s.place(0)));
        }
        _ => return cx.row(UDP_ROWS, key, s, to),
    }
    true
}

impl Context<'_> {
    /// Parses all arguments as hexadecimal bytes. Reports invalid digits and returns `None`.
    fn bytes(&mut self, s: Stmt<'_>, otherwise: &str, any: bool) -> Option<Vec<ReplyByte>> {
        let mut all = Vec::new();
        for n in 1..s.len() {
            for word in s.get(n).unwrap_or_default().split_ascii_whitespace() {
                let Some(bytes) = hex(word, any) else {
                    let message = format!("{}: '{word}' is not hexadecimal; {otherwise}", s.key());
                    let help =
                        if any { "write digits 0-9 a-f, and x for any" } else { "write digits 0-9 a-f" };
                    self.findings.warning("bad-hex", s.place(n), message).help(help);
                    return None;
                };
                all.extend(bytes);
            }
        }
        Some(all)
    }
}

/// Parses two digits per byte; a trailing single digit is a byte of its own. With `any`, `x` matches any digit.
fn hex(word: &str, any: bool) -> Option<Vec<ReplyByte>> {
    let digit = |c: &u8| match c {
        b'x' | b'X' if any => Some((0, 0)),
        c => char::from(*c).to_digit(16).map(|value| (value as u8, 0xf)),
    };
    let byte = |digits: &[u8]| {
        let high = if digits.len() == 1 { 0xf } else { 0 };
        digits.iter().try_fold(ReplyByte { value: 0, mask: high }, |byte, c| {
            let (value, mask) = digit(c)?;
            Some(ReplyByte { value: byte.value << 4 | value, mask: byte.mask << 4 | mask })
        })
    };
    word.as_bytes().chunks(2).map(byte).collect()
}
