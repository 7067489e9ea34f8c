//! Reads the `authentication` block: `auth_type` and `auth_pass`.

use super::block::Draft;
use crate::conf::At;
use crate::conf::model::{Authentication, VrrpVersion};
use crate::conf::parse::context::Context;
use crate::conf::schema::{TOP, block_names};
use crate::conf::syntax::Stmt;
use crate::conf::validate::strict_mode;

pub(super) fn authentication(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    let Some(stmt) = d.auth else { return };
    let keywords = block_names::keywords(block_names::INSTANCE)
        .find("authentication")
        .and_then(|k| k.block)
        .unwrap_or(&TOP);
    let (mut pass, mut password) = (None, None);
    for s in cx.statements(stmt, keywords) {
        match s.key {
            // An unknown type does not undo an earlier line.
            "auth_type" => pass = cx.auth_type(s.stmt).or(pass),
            "auth_pass" => password = Context::text(s.stmt, 1),
            other => cx.assert_unused(other, keywords),
        }
    }
    d.out.authentication = if d.out.strict.value {
        strict_mode::warn_authentication_ignored(cx.findings, &d.out, stmt.place(0));
        None
    } else {
        cx.password(d.out.version.value, stmt, pass, password)
    };
}

impl Context<'_> {
    /// `auth_type`: true for PASS, false for AH. As keepalived does, a line with any other word is ignored.
    fn auth_type(&mut self, s: Stmt<'_>) -> Option<At<bool>> {
        let text = s.get(1)?;
        let known = [("PASS", true), ("AH", false)].into_iter().find(|(name, _)| *name == text);
        if known.is_none() {
            let message = format!("auth_type cannot be '{text}'; the line is skipped");
            self.findings.warning("bad-choice", s.place(1), message).help("write PASS, in capitals");
        }
        known.map(|(_, pass)| At::new(pass, s.place(1)))
    }

    fn password(
        &mut self,
        version: VrrpVersion,
        stmt: Stmt<'_>,
        pass: Option<At<bool>>,
        password: Option<At<String>>,
    ) -> Option<Authentication> {
        if version == VrrpVersion::V3 {
            let message = "version 3 has no authentication; it is left out".to_owned();
            self.findings
                .warning("v3-authentication", stmt.place(0), message)
                .help("remove the block, or write version 2");
            return None;
        }

        let Some(pass) = pass else {
            // Assuming PASS would cause a split brain, because keepalived sends no password in this case.
            let message =
                "authentication without a valid auth_type has no effect: advertisements have no password";
            self.findings
                .warning("missing-value", stmt.place(0), message.to_owned())
                .help("write auth_type PASS on all routers at once, or remove the block");
            return None;
        };
        let Some(password) = password else {
            let message = "authentication without auth_pass has no effect".to_owned();
            self.findings
                .warning("missing-value", stmt.place(0), message)
                .help("add auth_pass PASSWORD, or remove the block");
            return None;
        };

        let mut bytes = password.value.into_bytes();
        if bytes.is_empty() {
            self.findings.warning("missing-value", password.place, "auth_pass is empty".to_owned());
        }
        if bytes.len() > 8 {
            let message = "auth_pass is longer than 8 characters: only the first 8 are used".to_owned();
            self.findings
                .warning("long-password", password.place, message)
                .help("VRRP carries only 8 bytes; shorten the password to the 8 that are used");
            bytes.truncate(8);
        }
        Some(Authentication { password: At::new(bytes, password.place), ah: !pass.value })
    }
}
