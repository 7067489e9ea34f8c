//! Reads the `auth_hmac` block.
//!
//! Every mistake is an error, because a skipped line could leave an instance unsigned or with the wrong key. No message quotes
//! the block, because any word in it may be a misplaced key.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::block::Draft;
use crate::conf::findings::Findings;
use crate::conf::model::{AuthHmac, HmacKey, HmacMode};
use crate::conf::parse::context::Context;
use crate::conf::syntax::Stmt;
use crate::conf::{At, Files, Host, Place, ReadKeyFile};
use crate::shell;

const MIN_DEFAULT_WINDOW: Duration = Duration::from_secs(5);
const MAX_WINDOW_SECS: u64 = 300;

const KEY_HELP: &str = "write key ID VALUE, with an ID from 1 to 255 and a VALUE of 32 to 64 characters, hex:DIGITS or file:PATH; \
                        'openssl rand -hex 32' prints suitable digits";

/// The parser state for `auth_hmac`: the places of the literal keys, and the function that reads key files, if they are needed.
#[derive(Default)]
pub(in crate::conf) struct AuthHmacReader {
    pub(in crate::conf) read_key_file: Option<ReadKeyFile>,
    literal_keys: Vec<Place>,
}

impl AuthHmacReader {
    /// Warns about each world-readable configuration file that contains a key.
    pub(in crate::conf) fn warn_exposed(&self, files: &Files, host: &Host, findings: &mut Findings) {
        findings.set_block(Some("vrrp_instance"));
        for place in &self.literal_keys {
            let file = files.name(place.file);
            if host.exposed.contains(file) && findings.first_time("exposed-key", file) {
                warn_exposed(findings, file, *place);
            }
        }
        findings.set_block(None);
    }
}

fn warn_exposed(findings: &mut Findings, file: &str, place: Place) {
    let message = format!("every user of this host can read the key in {file}");
    findings.warning("exposed-key", place, message).help(format!("chmod o-r {}", shell::word(file)));
}

#[derive(Default)]
struct Lines {
    /// The key IDs seen in the block. Includes those of invalid keys, so that one mistake causes one error.
    ids: BTreeSet<u8>,
    keys: BTreeMap<u8, HmacKey>,
    key_files: BTreeMap<u8, String>,
    active_key: Option<At<u8>>,
    mode: Option<At<HmacMode>>,
    is_monotonic: bool,
    time_window: Option<Duration>,
}

/// Reads the `auth_hmac` block of an instance, if it has one. The block replaces `authentication`.
pub(super) fn read(cx: &mut Context<'_>, instance: Stmt<'_>, d: &mut Draft<'_>) {
    let blocks = || instance.children().filter(|s| s.len() > 0 && s.key() == "auth_hmac");
    let Some(place) = blocks().next().map(|block| block.place(0)) else { return };
    let (mut lines, errors_before) = (Lines::default(), cx.findings.errors());
    for s in blocks().flat_map(Stmt::children).filter(|s| s.len() > 0) {
        line(cx, s, &mut lines);
    }
    if let Some(password) = d.auth.take() {
        let message = "authentication is ignored because the instance has auth_hmac".to_owned();
        let help = "remove the block; a router that still requires the password rejects this one and becomes a second master";
        cx.findings.warning("auth-hmac-password", password.place(0), message).help(help);
    }
    if let Some(mode) = lines.mode.filter(|mode| **mode != HmacMode::Enforce && *d.out.strict) {
        error(
            cx,
            mode.place,
            "strict_mode requires mode enforce",
            "write strict_mode off during the rollout",
        );
    }
    if cx.findings.errors() > errors_before {
        return;
    }
    let Some(active_key) = active_key(cx, &lines, place) else { return };
    let window = lines.time_window.unwrap_or((*d.out.advert_interval * 3).max(MIN_DEFAULT_WINDOW));
    d.out.auth_hmac = Some(AuthHmac {
        keys: lines.keys,
        key_files: lines.key_files,
        active_key,
        mode: lines.mode.map_or(HmacMode::Enforce, |mode| *mode),
        time_window: (!lines.is_monotonic).then_some(window.min(Duration::from_secs(MAX_WINDOW_SECS))),
    });
}

fn line(cx: &mut Context<'_>, s: Stmt<'_>, lines: &mut Lines) {
    let value = s.get(1).filter(|_| s.len() == 2 && !s.has_block()).unwrap_or_default();
    let (is_valid, help) = match s.key() {
        "key" => return key(cx, s, lines),
        "active_key" => {
            lines.active_key = key_id(value).map(|id| At::new(id, s.place(1)));
            (lines.active_key.is_some(), "write active_key ID, with the ID of one of the keys")
        }
        "mode" => {
            let mode = HmacMode::ALL.into_iter().find(|mode| mode.name() == value);
            lines.mode = mode.map(|mode| At::new(mode, s.place(1)));
            (mode.is_some(), "write mode enforce, mode permissive or mode receive-only")
        }
        "anti_replay" => {
            lines.is_monotonic = value == "monotonic";
            (lines.is_monotonic || value == "time", "write anti_replay time or anti_replay monotonic")
        }
        "time_window" => {
            let seconds = value.parse().ok().filter(|seconds| (1..=MAX_WINDOW_SECS).contains(seconds));
            lines.time_window = seconds.map(Duration::from_secs);
            (seconds.is_some(), "write time_window SECONDS, from 1 to 300")
        }
        _ => (false, "the keywords of this block are key, active_key, mode, anti_replay and time_window"),
    };
    if !is_valid {
        cx.findings.hide_line(s.place(0));
        error(cx, s.place(0), "invalid line", help);
    }
}

fn key(cx: &mut Context<'_>, s: Stmt<'_>, lines: &mut Lines) {
    let (Some(id), Some(value), 3) = (s.get(1).and_then(key_id), s.get(2), s.len()) else {
        cx.findings.hide_line(s.place(0));
        return error(cx, s.place(0), "invalid key line", KEY_HELP);
    };
    let place = s.place(2);
    cx.findings.hide_line(place);
    if !lines.ids.insert(id) {
        return error(cx, s.place(1), &format!("key {id} is defined twice"), "give each key its own ID");
    }
    let mut text = value.as_bytes().to_vec();
    if let Some(path) = value.strip_prefix("file:") {
        lines.key_files.insert(id, path.to_owned());
        let Some(contents) = key_file(cx, path, place) else { return };
        text = contents;
    } else {
        cx.auth_hmac.literal_keys.push(place);
    }
    match HmacKey::parse(&text) {
        Ok(key) => drop(lines.keys.insert(id, key)),
        Err(e) => error(cx, place, &format!("key {id} is invalid: {e}"), KEY_HELP),
    }
}

/// Returns the text of a key file without trailing white space, or `None` if it cannot or need not be read.
fn key_file(cx: &mut Context<'_>, path: &str, place: Place) -> Option<Vec<u8>> {
    if !path.starts_with('/') {
        let help = "write file:/PATH, or file:${_PWD}/NAME for a file next to this one";
        error(cx, place, "the path of a key file must be absolute", help);
        return None;
    }
    let help = "create the file, readable by root only, with the same key on all directors";
    let file = cx.auth_hmac.read_key_file?(path)
        .map_err(|e| error(cx, place, &format!("cannot read the key file {path}: {e}"), help))
        .ok()?;
    if file.is_world_readable {
        warn_exposed(cx.findings, path, place);
    }
    Some(file.contents.trim_ascii_end().to_vec())
}

fn active_key(cx: &mut Context<'_>, lines: &Lines, block: Place) -> Option<u8> {
    let signs = lines.mode.is_none_or(|mode| *mode != HmacMode::ReceiveOnly);
    match (lines.active_key, lines.ids.first()) {
        (_, None) => error(cx, block, "the block has no key", KEY_HELP),
        (Some(id), _) if lines.ids.contains(&id) => return Some(*id),
        (Some(id), _) => error(cx, id.place, &format!("there is no key {}", *id), KEY_HELP),
        (None, Some(first)) if !signs => return Some(*first),
        (None, Some(first)) if lines.ids.len() == 1 => {
            let message =
                "without active_key, keepalived does not sign: a pair with keepalived has two masters";
            cx.findings
                .warning("no-active-key", block, message.to_owned())
                .help(format!("add active_key {first}"));
            return Some(*first);
        }
        (None, _) => error(cx, block, "there are several keys, but no active_key", "add active_key ID"),
    }
    None
}

fn key_id(text: &str) -> Option<u8> {
    text.parse().ok().filter(|id| *id != 0)
}

fn error(cx: &mut Context<'_>, place: Place, problem: &str, help: &str) {
    cx.findings
        .error("auth-hmac", place, format!("auth_hmac: {problem}; the instance is left out"))
        .help(help);
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;
    use crate::conf::print::print;
    use crate::conf::{Env, KeyFile, NoFiles, Parsed, parse};

    const SECRET: &str = "Geheim-Geheim-Geheim-Geheim-Geheim";

    fn read_key_file(path: &str) -> io::Result<KeyFile> {
        let contents = format!("hex:{}\n", "ab".repeat(32)).into_bytes();
        let file = KeyFile { contents, is_world_readable: path == "/public" };
        if path == "/missing" { Err(io::ErrorKind::NotFound.into()) } else { Ok(file) }
    }

    fn parse_text(text: &str) -> Parsed {
        let env = Env { read_key_file: Some(read_key_file), ..Env::default() };
        let (config, findings) = parse("f", text.as_bytes(), &mut NoFiles, &env);
        Parsed { config, findings, compatibility: env.compatibility, is_table: false }
    }

    fn parse_instance(lines: &str) -> Parsed {
        parse_text(&format!(
            "$A={SECRET}\nvrrp_instance V {{\ninterface e\nvirtual_router_id 5\npriority 9\n\
             virtual_ipaddress {{\n10.0.0.1\n}}\n{}\n}}\n",
            lines.replace("SECRET", SECRET)
        ))
    }

    fn codes(parsed: &Parsed) -> Vec<&str> {
        parsed.findings.iter().map(|finding| finding.code).collect()
    }

    #[test]
    fn keys_may_be_literal_hexadecimal_or_in_a_file() {
        let hex = "0A".repeat(64);
        let parsed = parse_instance(&format!(
            "advert_int 3\nauth_hmac {{\nkey 1 SECRET\nkey 2 hex:{hex}\nkey 255 file:/k\nactive_key 2\n}}"
        ));
        assert_eq!(codes(&parsed), [""; 0]);
        let block = parsed.config.instances[0].auth_hmac.as_ref().unwrap();
        let keys: Vec<_> = block.keys.values().map(HmacKey::expose).collect();
        assert_eq!(keys, [SECRET.as_bytes(), &[0x0a; 64], &[0xab; 32]]);
        let defaults = (2, HmacMode::Enforce, Some(Duration::from_secs(9)));
        assert_eq!((block.active_key, block.mode, block.time_window), defaults);
    }

    #[test]
    fn the_block_replaces_the_password_and_a_public_key_file_is_reported() {
        let parsed = parse_instance(
            "authentication {\nauth_type PASS\nauth_pass x\n}\nauth_hmac {\nkey 1 file:/public\n}",
        );
        assert_eq!(codes(&parsed), ["auth-hmac-password", "no-active-key", "exposed-key"]);
        assert_eq!(parsed.config.instances[0].authentication, None);
    }

    #[test]
    fn every_mistake_leaves_the_instance_out_without_showing_a_key() {
        for block in [
            "",
            "key 1 Geheim",
            "key 1 SECRETSECRET",
            "key 1 hex:SECRET",
            "key 1 Geheim SECRET",
            "key 1 Geheim#SECRET",
            "key 1 ${A}${A}",
            "key 0 SECRET",
            "key SECRET",
            "key SECRET 1",
            "kye 1 SECRET",
            "key 1\nSECRET",
            "key 1 SECRET\nkey 1 $A",
            "key 1 SECRET\nkey 2 SECRET",
            "key 1 SECRET\nactive_key 2",
            "key 1 SECRET\nactive_key SECRET",
            "key 1 SECRET\nmode enforced",
            "key 1 SECRET\nanti_replay off",
            "key 1 SECRET\ntime_window 301",
            "key 1 file:/missing",
            "key 1 file:relative",
            "key 1 SECRET\nmode permissive\n}\nstrict_mode\nauth_hmac {",
        ] {
            let parsed = parse_instance(&format!("auth_hmac {{\n{block}\n}}"));
            assert!(codes(&parsed).contains(&"auth-hmac") && parsed.config.instances.is_empty(), "{block}");
            assert!(!format!("{parsed:?}").contains("Geheim"), "{block}: {:?}", parsed.findings);
        }
    }

    #[test]
    fn a_key_outside_a_valid_block_is_not_shown_either() {
        for lines in [
            "key 1 SECRET",
            "auth_hmac\nkey 1 $A",
            "auth_hamc { key 1 SECRET }",
            "colour blue\nauth_hmac { key 1 \"SECRET }",
            "}\n$KEY=SECRET\n$KEY=SECRET\n{",
        ] {
            let parsed = parse_instance(lines);
            assert!(!parsed.findings.is_empty(), "{lines}");
            assert!(!format!("{parsed:?}").contains("Geheim"), "{lines}: {:?}", parsed.findings);
        }
    }

    #[test]
    fn an_export_keeps_the_block_but_no_key() {
        let export = |parsed: &Parsed| print(&parsed.config);
        for replay in ["anti_replay monotonic", "time_window 7"] {
            let parsed =
                parse_instance(&format!("auth_hmac {{\nkey 3 file:/k\nmode permissive\n{replay}\n}}"));
            assert_eq!(parse_text(&export(&parsed)).config.instances, parsed.config.instances);
        }
        let exported = export(&parse_instance("auth_hmac {\nkey 3 SECRET\n}"));
        assert!(!exported.contains("Geheim"), "{exported}");
        assert!(
            codes(&parse_text(&exported)).contains(&"auth-hmac"),
            "the placeholder must not work as a key"
        );
    }
}
