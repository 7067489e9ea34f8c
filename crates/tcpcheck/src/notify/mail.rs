//! Formats email alerts. The subjects match keepalived's, so that existing mail filters keep working.

use lvs_core::conf::Config;
use lvs_core::conf::model::VirtualServer;
use lvs_core::desired::ServiceHealth;
use lvs_core::runtime::notify::mail::Email;

use crate::config::build_checks::ServerId;
use crate::config::service_names;
use crate::monitor::MonitoredService;
use crate::monitor::event::{Event, EventKind};

/// Returns the email alert for an event, or `None` if none is configured for it.
pub(crate) fn mail(config: &Config, services: &[MonitoredService], event: &Event) -> Option<Email> {
    let service = services.get(event.vs as usize)?;
    let vs = service.config();
    match &event.kind {
        EventKind::Up(id, _) => server_alert(config, vs, *id, "UP", "succeed on service"),
        EventKind::Down(id, _, why) => {
            server_alert(config, vs, *id, "DOWN", &format!("failed on service : {why}"))
        }
        EventKind::QuorumGained => quorum_alert(config, vs, &service.health(), true),
        EventKind::QuorumLost(_) => quorum_alert(config, vs, &service.health(), false),
        _ => None,
    }
}

fn server_alert(config: &Config, vs: &VirtualServer, id: ServerId, state: &str, how: &str) -> Option<Email> {
    let server = vs
        .real_servers
        .get(id.rs as usize)
        .filter(|server| config.global.mail.alerts_on_server(server.mail))?;
    let name = service_names::server(config, vs, &server.endpoint);
    let subject = format!("Realserver {name} of virtual server {} - {state}", service_names::service(vs));
    Some(Email { subject, body: format!("=> CHECK {how} <=") })
}

fn quorum_alert(config: &Config, vs: &VirtualServer, health: &ServiceHealth, up: bool) -> Option<Email> {
    let state = if up { "UP" } else { "DOWN" };
    let subject = format!("Virtualserver {} - {state}", service_names::service(vs));
    config
        .global
        .mail
        .alerts_on_quorum(vs.mail)
        .then(|| Email { subject, body: quorum_summary(vs, health, up) })
}

/// Formats the quorum and the live weight as keepalived logs them. keepalived's emails wrongly use `<=` for a loss too.
fn quorum_summary(vs: &VirtualServer, health: &ServiceHealth, up: bool) -> String {
    let (quorum, hysteresis, live) =
        (u64::from(*vs.quorum), u64::from(*vs.hysteresis), health.live_weight(vs));
    if up {
        format!("=> Gained quorum {quorum}+{hysteresis}={} <= {live} <=", quorum + hysteresis)
    } else {
        format!("=> Lost quorum {quorum}-{hysteresis}={} > {live} <=", quorum.saturating_sub(hysteresis))
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::conf::{Env, NoFiles, parse};

    use super::*;
    use crate::checks::outcome::Reason;

    const SERVER: &str = "real_server 10.0.0.11 80 {\nTCP_CHECK {\n}\n}\n";

    /// Returns the subject and body of the alert for an event in a configuration with one virtual server.
    fn mail_of(globals: &str, vs: &str, inside: &str, what: EventKind) -> Option<String> {
        let text = format!(
            "global_defs {{\n{globals}\n}}\nvirtual_server {vs} {{\nprotocol TCP\n{inside}\n{SERVER}}}\n"
        );
        let (config, _) = parse("file", text.as_bytes(), &mut NoFiles, &Env::default());
        let monitor = crate::monitor::tests::started(config);
        let event = Event { vs: 0, service: String::new(), kind: what };
        mail(monitor.config(), monitor.services(), &event).map(|l| format!("{} {}", l.subject, l.body))
    }

    fn down() -> EventKind {
        EventKind::Down(ServerId { vs: 0, rs: 0 }, "10.0.0.11:80".parse().unwrap(), Reason::TimedOut)
    }

    #[test]
    fn subjects_match_keepalived_and_body_has_reason() {
        let of = |vs, what| mail_of("smtp_alert", vs, "hysteresis 1\nquorum 2\nweight 9", what).unwrap();
        let server = "Realserver [10.0.0.11]:tcp:80 of virtual server [10.0.0.1]:tcp:80 - ";
        assert_eq!(
            of("10.0.0.1 80", down()),
            format!("{server}DOWN => CHECK failed on service : {} <=", Reason::TimedOut)
        );
        let up = EventKind::Up(ServerId { vs: 0, rs: 0 }, "10.0.0.11:80".parse().unwrap());
        assert_eq!(of("10.0.0.1 80", up), format!("{server}UP => CHECK succeed on service <="));
        assert_eq!(
            of("fwmark 7", EventKind::QuorumGained),
            "Virtualserver FWM 7 - UP => Gained quorum 2+1=3 <= 9 <="
        );
        assert!(
            of("fwmark 7", EventKind::QuorumLost(false))
                .ends_with("FWM 7 - DOWN => Lost quorum 2-1=1 > 9 <=")
        );
        assert!(of("fwmark 7", down()).starts_with("Realserver [10.0.0.11]:none:80 of virtual server FWM 7"));
    }

    #[test]
    fn most_specific_smtp_alert_setting_applies() {
        let is = |globals, inside, what| mail_of(globals, "10.0.0.1 80", inside, what).is_some();
        assert!(is("", "", down()) && !is("", "", EventKind::QuorumGained));
        assert!(is("", "smtp_alert", EventKind::QuorumGained));
        assert!(!is("smtp_alert_checker off", "smtp_alert", down()));
        assert!(!is("smtp_alert", "", EventKind::Released));
    }
}
