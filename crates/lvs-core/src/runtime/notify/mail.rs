//! Sends email alerts from a background thread, so that a daemon never waits for the mail server.
//!
//! Alerts often coincide with network trouble. keepalived tries once; here a mail is retried for ten minutes.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, UNIX_EPOCH};

use lettre::message::header::{ContentTransferEncoding, ContentType};
use lettre::message::{Body, Mailbox};
use lettre::transport::smtp::extension::ClientId;
use lettre::transport::smtp::{Error, SmtpTransport};
use lettre::{Message, Transport};

use crate::conf::At;
use crate::conf::model::Global;
use crate::runtime::config::host_name;
use crate::sys::clock;
use crate::sys::process::thread;
use crate::time::Time;

const RETRY_PERIOD: Duration = Duration::from_secs(600);
/// The delay between attempts doubles from this value up to the maximum.
const INITIAL_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(30);
/// Bounds the memory that a flapping server can use.
const MAX_QUEUED: usize = 1024;
/// The sender thread's stack size. It is small because `mlockall` locks the whole stack in memory.
const STACK_BYTES: usize = 256 * 1024;

/// The subject and body of an email alert.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Email {
    /// The subject, without the `[router_id]` prefix that is added on sending.
    pub subject: String,
    /// The plain text body.
    pub body: String,
}

/// A queue of email alerts that are sent in the background.
#[derive(Default)]
pub struct Mailer {
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    queue: Mutex<Queue>,
    /// Wakes the sender thread from its backoff after a reload, which may have changed the mail server.
    reconfigured: Condvar,
}

#[derive(Default)]
struct Queue {
    smtp: Option<Arc<SmtpConfig>>,
    waiting: VecDeque<QueuedMail>,
    lost: u64,
    /// True while the sender thread exists.
    running: bool,
}

/// A mail with its creation time on the monotonic clock (`since`) and as Unix time (`date`).
struct QueuedMail {
    mail: Email,
    since: Time,
    date: Duration,
}

/// What to do after a failed delivery.
#[derive(Debug, PartialEq, Eq)]
enum Retry {
    After(Duration),
    GiveUp,
}

impl Mailer {
    /// Applies the mail settings of `global_defs`, also to queued mails. Invalid addresses are logged and skipped.
    pub fn configure(&self, global: &Global) {
        let smtp = SmtpConfig::of(global).map(Arc::new);
        self.shared.lock().smtp = smtp;
        self.shared.reconfigured.notify_all();
    }

    /// Queues a mail. Does nothing unless a mail server and recipients are configured.
    pub fn send(&self, mail: Email) {
        let mut queue = self.shared.lock();
        if queue.smtp.is_none() {
            return;
        }
        if queue.waiting.len() >= MAX_QUEUED {
            queue.waiting.pop_front();
            queue.lost += 1;
        }
        queue.waiting.push_back(QueuedMail { mail, since: clock::now(), date: clock::unix() });
        if !queue.running {
            queue.running = self.start();
        }
    }

    /// Starts the sender thread, which exits when the queue is empty.
    fn start(&self) -> bool {
        let shared = Arc::clone(&self.shared);
        let started = thread::start("mail", STACK_BYTES, move || shared.deliver());
        started.map_err(|e| log::error!("no mail can be sent: {e}")).is_ok()
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends mails until the queue is empty.
    fn deliver(&self) {
        let mut attempts = 0;
        while let Some((next, smtp)) = self.take() {
            let Err(why) = smtp.send(&next.mail, next.date) else {
                attempts = 0;
                continue;
            };
            let what = format!("mail server {}: \"{}\"", smtp.server, next.mail.subject);
            match retry_policy(why.is_permanent(), clock::now() - next.since, attempts) {
                Retry::GiveUp => log::error!("{what} is not sent: {}", reason(&why)),
                Retry::After(pause) => {
                    if attempts == 0 {
                        log::warn!("{what} cannot be sent yet, trying again: {}", reason(&why));
                    }
                    attempts += 1;
                    self.put_back(next, pause);
                }
            }
        }
    }

    /// Takes the next mail and the current settings. If there is none, marks the thread as stopped.
    fn take(&self) -> Option<(QueuedMail, Arc<SmtpConfig>)> {
        let mut queue = self.lock();
        match std::mem::take(&mut queue.lost) {
            0 => (),
            n => log::error!("{n} mails were left out, too many were waiting"),
        }
        let next = queue.waiting.pop_front().zip(queue.smtp.clone());
        if next.is_none() {
            queue.waiting.clear();
            queue.running = false;
        }
        next
    }

    fn put_back(&self, mail: QueuedMail, pause: Duration) {
        let mut queue = self.lock();
        queue.waiting.push_front(mail);
        let _ = self.reconfigured.wait_timeout(queue, pause);
    }
}

fn retry_policy(is_permanent: bool, age: Duration, attempts: u32) -> Retry {
    if is_permanent || age >= RETRY_PERIOD {
        return Retry::GiveUp;
    }
    Retry::After(INITIAL_BACKOFF.saturating_mul(1 << attempts.min(8)).min(MAX_BACKOFF))
}

/// Formats an error with its sources, which lettre's own message omits.
fn reason(why: &Error) -> String {
    let mut all = why.to_string();
    let mut source = std::error::Error::source(why);
    while let Some(why) = source {
        let why_text = why.to_string();
        if !all.contains(&why_text) {
            all = format!("{all}: {why_text}");
        }
        source = why.source();
    }
    all
}

/// Sender, recipients and mail server.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct SmtpConfig {
    from: Mailbox,
    to: Vec<Mailbox>,
    pub(crate) server: String,
    port: u16,
    timeout: Duration,
    helo: String,
    /// The `router_id` that prefixes each subject.
    router: String,
}

impl SmtpConfig {
    /// Returns `None` if no mail server or no valid recipient is configured.
    pub(crate) fn of(global: &Global) -> Option<Self> {
        let host = &host();
        let mail = &global.mail;
        let server = mail.server.as_ref()?.value.clone();
        let to: Vec<Mailbox> = mail.to.iter().filter_map(|address| mailbox(address, host)).collect();
        let from = mail.from.as_ref().map_or("root", |from| from.as_str());
        let from = mailbox(from, host).filter(|_| !to.is_empty())?;
        let name =
            |name: &Option<At<String>>| name.as_ref().map_or_else(|| host.to_owned(), |n| n.value.clone());
        Some(Self {
            from,
            to,
            server,
            port: *mail.port,
            timeout: *mail.timeout,
            helo: name(&mail.helo),
            router: name(&global.router_id),
        })
    }

    /// Delivers a mail to the server. `date` is its creation time as Unix time.
    pub(crate) fn send(&self, mail: &Email, date: Duration) -> Result<(), Error> {
        let mut message = Message::builder()
            .from(self.from.clone())
            .date(UNIX_EPOCH + date)
            .subject(format!("[{}] {}", self.router, mail.subject))
            .user_agent("lvs".to_owned());
        for to in &self.to {
            message = message.to(to.clone());
        }
        // A message with a sender and a recipient can always be built.
        let Ok(message) = message.header(ContentType::TEXT_PLAIN).body(plain(&mail.body)) else {
            return Ok(());
        };
        let server = SmtpTransport::builder_dangerous(&self.server)
            .port(self.port)
            .timeout(Some(self.timeout))
            .hello_name(ClientId::Domain(self.helo.clone()))
            .build();
        server.send(&message).map(|_| ())
    }
}

/// Builds an unencoded body. lettre would use quoted-printable for lines over 76 characters, which breaks scripts that
/// read mail.
fn plain(text: &str) -> Body {
    let encoding =
        if text.is_ascii() { ContentTransferEncoding::SevenBit } else { ContentTransferEncoding::EightBit };
    Body::dangerous_pre_encoded(format!("{text}\r\n").into_bytes(), encoding)
}

/// Parses `name@host`, `Display Name <name@host>` or the name of a local user.
fn mailbox(address: &str, host: &str) -> Option<Mailbox> {
    let whole = if address.contains('@') { address.to_owned() } else { format!("{address}@{host}") };
    whole.parse().map_err(|e| log::error!("{address}: invalid email address: {e}")).ok()
}

/// Returns the host name, or `localhost` if there is none.
fn host() -> String {
    Some(host_name()).filter(|name| !name.is_empty()).unwrap_or_else(|| "localhost".to_owned())
}

#[cfg(test)]
mod tests;
