//! Traces the steps of an HTTP_GET or SSL_GET for `tcpcheck explain`.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use humantime::format_rfc3339_seconds;
use lvs_core::addr::HostPort;
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::tls::Negotiated;
use lvs_core::time::Time;

use crate::checks::http::fetch::Fetch;
use crate::checks::http::{HttpCheck, Page, Response};
use crate::checks::outcome::{Outcome, Progress, Reason};
use crate::commands::explain::advice::Setup;
use crate::commands::explain::report::Reporter;

/// How long to keep waiting after the check's timeout, to distinguish a slow server from one that never responds.
const EXTRA_TIME: Duration = Duration::from_secs(20);
/// The maximum number of body bytes shown.
const MAX_BODY_BYTES_SHOWN: usize = 400;

/// Fetches and traces the pages of a check, each with this timeout. Returns true if all of them pass.
pub(super) fn explain(
    http: &HttpCheck,
    timeout: Duration,
    setup: Setup,
    reporter: &mut Reporter<impl Write>,
) -> io::Result<bool> {
    for page in &http.pages {
        let one = Arc::new(HttpCheck { pages: vec![page.clone()], ..http.clone() });
        let mut steps = Steps { reporter: &mut *reporter, setup, begun: clock::now(), seen: Seen::default() };
        let outcome = steps.fetch(&one, timeout)?;
        let advice = steps.seen.advice(http, page, setup);
        let seconds = steps.seconds();
        if !reporter.end(seconds, outcome, advice)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The progress of a fetch that has already been reported.
#[derive(Debug, Default, PartialEq)]
struct Seen {
    from: Option<SocketAddr>,
    is_negotiated: bool,
    has_certificate: bool,
    is_request_sent: bool,
    /// The status code once the response has begun, or 0 while its headers are incomplete.
    status: Option<u16>,
}

struct Steps<'a, W> {
    reporter: &'a mut Reporter<W>,
    setup: Setup,
    begun: Time,
    seen: Seen,
}

impl<W: Write> Steps<'_, W> {
    fn seconds(&self) -> f64 {
        clock::now().since(self.begun).as_secs_f64()
    }

    fn report_step(&mut self, what: std::fmt::Arguments<'_>) -> io::Result<()> {
        self.reporter.step(self.seconds(), what.to_string())
    }

    fn fetch(&mut self, http: &Arc<HttpCheck>, timeout: Duration) -> io::Result<Outcome> {
        self.report_step(format_args!("connects to {}", http.dial.to))?;
        let mut fetch = match Fetch::begin(http) {
            Ok(fetch) => fetch,
            Err(e) => return Ok(Outcome::from_error(&e)),
        };

        let mut poll = Poll::new()?;
        poll.add(&fetch, 0, Interest::Write)?;
        let (mut end, mut is_late) = (self.begun + timeout, false);
        let mut events = Vec::new();
        let setting = self.setup.timeout_setting();

        loop {
            poll.wait(Some(end), &mut events)?;
            let now = clock::now();
            if events.is_empty() && now >= end {
                if std::mem::replace(&mut is_late, true) {
                    return Ok(Outcome::Fail(fetch.timeout_reason()));
                }
                self.report_step(format_args!(
                    "the check gives up here ({setting}); still waiting for a late response"
                ))?;
                end = now + EXTRA_TIME;
            }
            if events.is_empty() {
                continue;
            }

            let progress = fetch.ready(now.since(self.begun));
            self.report_progress(http, &fetch)?;
            match progress {
                Progress::Watch(interest) => poll.modify(&fetch, 0, interest)?,
                Progress::Done(_) if is_late => {
                    let why = format!("it ended after its {setting} of {} s", timeout.as_secs_f64());
                    return Ok(Outcome::Fail(Reason::Answer(why)));
                }
                Progress::Done(outcome) => return Ok(outcome),
                Progress::WatchNew(interest) => poll.add(&fetch, 0, interest)?,
                Progress::Switch => fetch.switch(&poll, 0)?,
                Progress::Wait | Progress::RestartTimeout => {}
            }
        }
    }

    /// Reports the steps completed since the last call.
    fn report_progress(&mut self, http: &HttpCheck, fetch: &Fetch) -> io::Result<()> {
        let page = &http.pages[0];
        if let (None, Some(from)) = (self.seen.from, fetch.connection().connected_from()) {
            self.seen.from = Some(from);
            self.report_step(format_args!("connected, from {}", from.ip()))?;
            if http.tls.is_some() {
                let name = page
                    .server_name
                    .as_ref()
                    .map_or("no server name".to_owned(), |n| format!("the server name {n}"));
                self.report_step(format_args!(
                    "offers TLS 1.0 to 1.3 with all available cipher suites, and {name}"
                ))?;
            }
        }
        self.report_handshake(fetch)?;
        if !self.seen.is_request_sent && fetch.sent() >= page.request.len() {
            self.seen.is_request_sent = true;
            self.report_step(format_args!("asks"))?;
            self.reporter.quote(&String::from_utf8_lossy(&page.request))?;
        }
        let response = fetch.response();
        if !response.head.is_empty() && self.seen.status.replace(response.status).is_none() {
            self.report_step(format_args!("the answer begins"))?;
            self.reporter.quote(&beginning(response))?;
            self.reporter.quote(&format!("wanted: {}", wanted(page)))?;
        }
        Ok(())
    }

    /// Reports the TLS version and the certificate, which may arrive in a later packet.
    fn report_handshake(&mut self, fetch: &Fetch) -> io::Result<()> {
        let Some(Negotiated { version, suite, certificate }) = fetch.connection().negotiated() else {
            return Ok(());
        };
        if !self.seen.is_negotiated {
            self.seen.is_negotiated = true;
            self.report_step(format_args!("the server takes {version} with {suite}"))?;
        }
        if let (false, Some(subject)) = (self.seen.has_certificate, certificate) {
            self.seen.has_certificate = true;
            self.reporter.quote(&format!("its certificate is for {subject}"))?;
            if let Some(period) = fetch.connection().certificate_validity() {
                self.reporter.quote(&describe_validity(&period, UNIX_EPOCH + clock::unix()))?;
            }
        }
        Ok(())
    }
}

fn describe_validity(period: &RangeInclusive<SystemTime>, now: SystemTime) -> String {
    let (start, end) = (format_rfc3339_seconds(*period.start()), format_rfc3339_seconds(*period.end()));
    if now > *period.end() {
        format!("it EXPIRED at {end}: a browser rejects it")
    } else if now < *period.start() {
        format!("it is NOT VALID before {start}: a browser rejects it, but the check does not")
    } else {
        format!("it expires at {end}")
    }
}

/// Returns the headers of a response and the start of its body.
fn beginning(response: &Response) -> String {
    let most = MAX_BODY_BYTES_SHOWN + if response.status == 0 { 0 } else { response.head.len() };
    let bytes = [&response.head[..], &response.body].concat();
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(most)]).replace('\r', "");
    if bytes.len() > most { text + "\n.." } else { text }
}

/// Describes the requirements for a page's response.
fn wanted(page: &Page) -> String {
    let range = |(from, to): &(u16, u16)| if from == to { from.to_string() } else { format!("{from}-{to}") };
    let status: Vec<_> = page.status.iter().map(range).collect();
    let digest = page.digest.map_or("", |_| ", with the configured digest");
    let regex = page.pattern.as_ref().map_or("", |_| ", and a body that satisfies regex");
    format!("status {}{digest}{regex}", status.join(" "))
}

impl Seen {
    /// Returns hints about differences from a browser that may explain a failure.
    fn advice(&self, http: &HttpCheck, page: &Page, setup: Setup) -> Vec<&'static str> {
        let mut lines = Vec::new();
        if self.from.is_none() {
            return lines;
        }
        if matches!(self.status, Some(301..=308)) {
            lines.push(setup.for_redirect());
        }
        if has_address_as_host(page) {
            lines.push(setup.for_address_as_host());
        }
        if http.tls.is_some() && page.server_name.is_none() {
            lines.extend(setup.for_missing_server_name());
        }
        lines
    }
}

fn has_address_as_host(page: &Page) -> bool {
    let request = String::from_utf8_lossy(&page.request);
    request
        .lines()
        .filter_map(|line| line.strip_prefix("Host: "))
        .any(|host| host.parse::<HostPort>().is_ok())
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use lvs_core::conf::{Env, NoFiles, parse};

    use super::*;
    use crate::checks::Task;
    use crate::config::build_checks::configured_checks;
    use crate::config::options::Options;

    /// Explains a check against a server that sends `raw_response`. Returns whether it passed, and the output.
    fn output(lines: &str, raw_response: &'static str) -> (bool, String) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let _ = io::Read::read(&mut stream, &mut [0; 1024]);
            stream.write_all(raw_response.as_bytes()).unwrap();
        });
        let check = format!("HTTP_GET {{\nconnect_port {port}\n{lines}\n}}");
        let text = format!(
            "virtual_server 10.0.0.1 80 {{\nprotocol TCP\nreal_server 127.0.0.1 80 {{\n{check}\n}}\n}}\n"
        );
        let (config, _) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        let key = configured_checks(&config, &Options::default()).remove(0).key;
        let Task::Http(http) = &*key.task else { unreachable!() };
        let mut out = Vec::new();
        let mut reporter = Reporter::begin(Some(&mut out), key.task.to_string(), Vec::new()).unwrap();
        let passed = explain(http, key.schedule.timeout, Setup::Conf, &mut reporter).unwrap();
        (passed, String::from_utf8(out).unwrap())
    }

    #[test]
    fn shows_steps_and_browser_differences() {
        let moved =
            "HTTP/1.1 301 Moved Permanently\r\nLocation: https://www.example/\r\nContent-Length: 0\r\n\r\n";
        let (passed, text) = output("url {\npath /health\n}", moved);
        assert!(!passed);
        let mut rest = text.as_str();
        for step in [
            "connects to 127.0.0.1:",
            "connected, from 127.0.0.1",
            "| GET /health HTTP/1.0",
            "| Location: https://www.example/",
            "wanted: status 200-299",
            "FAILED: /health: HTTP status 301",
            "follows this redirect",
            "write virtualhost NAME",
        ] {
            let at = rest.find(step);
            assert!(at.is_some(), "{step}: {text}");
            rest = &rest[at.unwrap_or_default()..];
        }
        let (passed, text) = output("virtualhost www.example\nurl {\npath /\nstatus_code 301\n}", moved);
        assert!(passed && text.ends_with("passed\n") && !text.contains("browser"), "{text}");
    }

    #[test]
    fn certificate_is_valid_only_between_its_dates() {
        let day = |number: u64| UNIX_EPOCH + Duration::from_secs((number - 1) * 86_400);
        for (today, expected) in [
            (1, "it is NOT VALID before 1970-01-02T00:00:00Z"),
            (2, "it expires at 1970-01-04T00:00:00Z"),
            (4, "it expires at 1970-01-04T00:00:00Z"),
            (5, "it EXPIRED at 1970-01-04T00:00:00Z"),
        ] {
            let text = describe_validity(&(day(2)..=day(4)), day(today));
            assert!(text.starts_with(expected), "{text}");
        }
    }
}
