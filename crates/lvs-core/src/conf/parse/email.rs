//! Reads the email alert settings of `global_defs`.

use super::context::Context;
use super::fallback::Fallback;
use super::values::names;
use crate::conf::At;
use crate::conf::model::Mail;
use crate::conf::syntax::Stmt;

impl Context<'_> {
    /// Reads an email keyword with custom syntax. Returns false for any other keyword.
    pub(super) fn mail(&mut self, key: &str, s: Stmt<'_>, to: &mut Mail) -> bool {
        match key {
            "notification_email" => {
                to.to.extend(names(s).into_iter().filter_map(|word| self.mailbox(Some(word))));
            }
            "notification_email_from" => to.from = self.mailbox(Context::text(s, 1)),
            "smtp_server" => {
                to.server = Context::text(s, 1);
                if s.get(2).is_some() {
                    to.port = self.port(s, 2, Fallback::number(to.port)).unwrap_or(to.port);
                }
            }
            _ => return false,
        }
        true
    }

    /// Validates an email address. A line break in it would inject a header.
    fn mailbox(&mut self, word: Option<At<String>>) -> Option<At<String>> {
        let word = word?;
        if word.is_empty() || word.chars().any(char::is_control) {
            let message = "this is not a valid email address; it is left out".to_owned();
            self.findings.warning("bad-address", word.place, message).help("write name@host");
            return None;
        }
        Some(word)
    }
}

#[cfg(test)]
mod tests {
    use crate::conf::At;
    use crate::conf::model::Mail;
    use crate::conf::tests::read;

    fn mail(lines: &str) -> Mail {
        let (config, findings) = read(&format!("global_defs {{\n{lines}\n}}\n"));
        assert!(findings.iter().all(|d| d.code == "no-mail"), "{findings:?}");
        config.global.mail
    }

    #[test]
    fn innermost_smtp_alert_wins_and_real_servers_default_to_on() {
        let of = |lines: &str| {
            let m = mail(lines);
            (m.alerts_on_vrrp(None), m.alerts_on_quorum(None), m.alerts_on_server(None))
        };
        assert_eq!(of(""), (false, false, true));
        assert_eq!(of("smtp_alert"), (true, true, true));
        assert_eq!(of("smtp_alert off"), (false, false, false));
        assert_eq!(of("smtp_alert\nsmtp_alert_vrrp off"), (false, true, true));
        assert_eq!(of("smtp_alert_checker off"), (false, false, false));
        let on = Some(At::assumed(true));
        assert!(
            mail("smtp_alert off").alerts_on_vrrp(on) && mail("smtp_alert_checker off").alerts_on_server(on)
        );
    }

    #[test]
    fn smtp_port_defaults_to_25() {
        let server = |line: &str| mail(line).server.zip(Some(*mail(line).port)).map(|(s, p)| (s.value, p));
        assert_eq!(server("smtp_server mx.example.org"), Some(("mx.example.org".to_owned(), 25)));
        assert_eq!(server("smtp_server 10.0.0.9 2525"), Some(("10.0.0.9".to_owned(), 2525)));
        assert_eq!(server(""), None);
    }
}
