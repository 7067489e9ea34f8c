//! Reads `HTTP_GET` and `SSL_GET` blocks.

use super::real_server::keywords;
use crate::conf::At;
use crate::conf::model::{Http, HttpVersion, Status, Url};
use crate::conf::parse::context::Context;
use crate::conf::schema::health_check_keywords::{HTTP_ROWS, URL_ROWS};
use crate::conf::syntax::Stmt;

/// Reads an HTTP check keyword. Returns false for any other keyword.
pub(super) fn line(cx: &mut Context<'_>, key: &str, s: Stmt<'_>, to: &mut Http) -> bool {
    match key {
        "url" => to.urls.extend(url(cx, s)),
        "http_protocol" => {
            let known = [
                ("1.0", HttpVersion::V1_0),
                ("1.0c", HttpVersion::V1_0Close),
                ("1.0C", HttpVersion::V1_0Close),
                ("1.1", HttpVersion::V1_1),
            ];
            cx.set_choice(s, &known, &mut to.version);
        }
        _ => return cx.row(HTTP_ROWS, key, s, to),
    }
    true
}

fn url(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<Url> {
    let keywords = keywords().find("HTTP_GET")?.block?.find("url")?.block?;
    let mut out = Url::default();
    for s in cx.statements(stmt, keywords) {
        let (key, s) = (s.key, s.stmt);
        match key {
            "path" => out.path = Context::text(s, 1).unwrap_or(out.path),
            "digest" if out.digest.is_some() => cx.warn_repeated(s),
            "digest" => out.digest = cx.digest(s),
            "status_code" => out.status.extend(cx.statuses(s)),
            "regex_options" => out.regex_options.extend((1..s.len()).filter_map(|n| Context::text(s, n))),
            _ if cx.row(URL_ROWS, key, s, &mut out) => {}
            other => cx.assert_unused(other, keywords),
        }
    }
    Some(out)
}

impl Context<'_> {
    fn digest(&mut self, s: Stmt<'_>) -> Option<At<[u8; 16]>> {
        let text = s.get(1)?;
        let mut out = [0u8; 16];
        if hex::decode_to_slice(text, &mut out).is_err() {
            let message = format!("'{text}' is not a valid MD5 digest; the body is not compared");
            self.findings
                .warning("bad-digest", s.place(1), message)
                .help("write 32 hexadecimal digits, as md5sum prints them");
            return None;
        }
        Some(At::new(out, s.place(1)))
    }

    /// Parses status codes, each `N` or `N-N`.
    fn statuses(&mut self, s: Stmt<'_>) -> Vec<At<Status>> {
        let mut out = Vec::new();
        for n in 1..s.len() {
            let text = s.get(n).unwrap_or("");
            let (from, to) = text.split_once('-').unwrap_or((text, text));
            match (code(from), code(to)) {
                (Some(from), Some(to)) if from <= to => out.push(At::new(Status { from, to }, s.place(n))),
                _ => {
                    let message = format!("'{text}' is not a valid status code; it is skipped");
                    self.findings
                        .warning("bad-number", s.place(n), message)
                        .help("write 200 or 200-299, from 100 to 999");
                }
            }
        }
        out
    }
}

fn code(text: &str) -> Option<u16> {
    text.parse().ok().filter(|c| (100..=999).contains(c))
}
