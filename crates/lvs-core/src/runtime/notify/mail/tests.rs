mod smtp;

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

use super::*;
use crate::conf::At;

fn global(port: u16) -> Global {
    let mut global = Global { router_id: Some(At::assumed("LVS_A".to_owned())), ..Global::default() };
    global.mail.to =
        ["admin@example.org", "Night Watch <watch@example.org>"].map(|a| At::assumed(a.to_owned())).into();
    global.mail.from = Some(At::assumed("director".to_owned()));
    global.mail.server = Some(At::assumed("127.0.0.1".to_owned()));
    global.mail.port = At::assumed(port);
    global.mail.helo = Some(At::assumed("director.example.org".to_owned()));
    global
}

fn mail(subject: &str) -> Email {
    Email { subject: subject.to_owned(), body: "=> it holds the VIP <=".to_owned() }
}

/// Serves one SMTP session and returns the lines received. Commands that start with `refuse` are rejected.
fn receive_mail(listener: &TcpListener, refuse: Option<&str>) -> Vec<String> {
    let (stream, _) = listener.accept().unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    let (mut out, mut lines, mut data) = (stream.try_clone().unwrap(), Vec::new(), false);
    out.write_all(b"220 test\r\n").unwrap();
    for line in BufReader::new(stream).lines().map_while(Result::ok) {
        data = (data || line == "DATA") && line != ".";
        let reply = match line.as_str() {
            "DATA" => "354 go on",
            "QUIT" => "221 bye",
            line if refuse.is_some_and(|r| line.starts_with(r)) => "550 nobody here",
            _ => "250 good",
        };
        lines.push(line);
        if (!data || lines.last().is_some_and(|l| l == "DATA"))
            && out.write_all(format!("{reply}\r\n").as_bytes()).is_err()
        {
            break;
        }
    }
    lines
}

#[test]
fn mail_reaches_all_recipients_with_router_id() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mailer = Mailer::default();
    mailer.configure(&global(listener.local_addr().unwrap().port()));
    mailer.send(mail("VRRP Instance VI_1 - Entering MASTER state"));
    let lines = receive_mail(&listener, None);
    let has = |wanted: &str| assert!(lines.iter().any(|l| l == wanted), "no {wanted} in {lines:#?}");
    has("EHLO director.example.org");
    has("RCPT TO:<admin@example.org>");
    has("RCPT TO:<watch@example.org>");
    has("Subject: [LVS_A] VRRP Instance VI_1 - Entering MASTER state");
    has("=> it holds the VIP <=");
    assert!(lines.iter().any(|l| l.starts_with("MAIL FROM:<director@")), "{lines:?}");
    assert!(lines.iter().any(|l| l.starts_with("Date: ")), "{lines:?}");
}

#[test]
fn queued_mails_arrive_in_order_once_server_is_up() {
    let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let mailer = Mailer::default();
    mailer.configure(&global(port));
    mailer.send(mail("first"));
    mailer.send(mail("second"));
    while mailer.shared.lock().waiting.len() < 2 {
        std::thread::yield_now();
    }
    let listener = TcpListener::bind(("127.0.0.1", port)).unwrap();
    for wanted in ["Subject: [LVS_A] first", "Subject: [LVS_A] second"] {
        let lines = receive_mail(&listener, None);
        assert!(lines.iter().any(|l| l == wanted), "no {wanted} in {lines:#?}");
    }
}

#[test]
fn reconfiguration_retries_immediately() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let closed = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let mailer = Mailer::default();
    mailer.configure(&global(closed));
    mailer.send(mail("late"));
    mailer.configure(&global(listener.local_addr().unwrap().port()));
    let lines = receive_mail(&listener, None);
    assert!(lines.iter().any(|l| l == "Subject: [LVS_A] late"), "{lines:#?}");
}

#[test]
fn permanent_rejection_is_not_retried() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mailer = Mailer::default();
    mailer.configure(&global(listener.local_addr().unwrap().port()));
    mailer.send(mail("refused"));
    mailer.send(mail("taken"));
    receive_mail(&listener, Some("RCPT"));
    let lines = receive_mail(&listener, None);
    assert!(lines.iter().any(|l| l == "Subject: [LVS_A] taken"), "{lines:#?}");
}

#[test]
fn backoff_doubles_until_retry_period_ends() {
    let pauses: Vec<u64> = (0..8)
        .map(|attempts| match retry_policy(false, Duration::from_secs(599), attempts) {
            Retry::After(pause) => pause.as_secs(),
            Retry::GiveUp => 0,
        })
        .collect();
    assert_eq!(pauses, [1, 2, 4, 8, 16, 30, 30, 30]);
    assert_eq!(retry_policy(false, RETRY_PERIOD, 40), Retry::GiveUp);
    assert_eq!(retry_policy(true, Duration::ZERO, 0), Retry::GiveUp);
}

#[test]
fn nothing_is_queued_without_recipients_or_server() {
    let mut no_recipients = global(25);
    no_recipients.mail.to.clear();
    let mut no_server = global(25);
    no_server.mail.server = None;
    for global in [no_recipients, no_server, Global::default()] {
        let mailer = Mailer::default();
        mailer.configure(&global);
        mailer.send(mail("lost"));
        assert!(mailer.shared.lock().waiting.is_empty() && !mailer.shared.lock().running);
    }
}

#[test]
fn full_queue_drops_oldest_mails() {
    let mailer = Mailer::default();
    mailer.configure(&global(1));
    mailer.shared.lock().running = true;
    (0..MAX_QUEUED + 3).for_each(|n| mailer.send(mail(&n.to_string())));
    let queue = mailer.shared.lock();
    assert_eq!((queue.waiting.len(), queue.lost), (MAX_QUEUED, 3));
    assert_eq!(queue.waiting.front().map(|d| d.mail.subject.as_str()), Some("3"));
}
