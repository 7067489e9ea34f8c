//! Keywords of health checks.

use super::field_binding::Value::*;
use super::field_binding::{ANY_DURATION, NONZERO_DURATION, Row, Rows, field, keywords};
use super::{Block, CHECK, Keyword};
use crate::conf::model::{Check, Http, Misc, Ssl, Udp, Url};

/// The health check types that a real server may contain.
#[rustfmt::skip]
pub(super) const CHECKERS: &[Keyword] = &[
    Keyword::used(CHECK, "TCP_CHECK", "", "health check that passes if a TCP connection can be established").with(&TCP_CHECK),
    Keyword::used(CHECK, "HTTP_GET", "", "health check that passes if all URLs can be fetched over HTTP").with(&HTTP_GET),
    Keyword::used(CHECK, "SSL_GET", "", "health check like HTTP_GET, over TLS; the server's certificate is not verified").with(&SSL_GET),
    Keyword::used(CHECK, "UDP_CHECK", "", "health check that passes if a datagram gets a reply, or at least no ICMP unreachable error").with(&UDP_CHECK),
    Keyword::used(CHECK, "SMTP_CHECK", "", "health check that passes if a mail server sends its greeting and accepts HELO").with(&SMTP_CHECK),
    Keyword::used(CHECK, "DNS_CHECK", "", "health check that passes if a name server responds without an error").with(&DNS_CHECK),
    Keyword::used(CHECK, "PING_CHECK", "", "health check that passes if the server replies to a ping").with(&PING_CHECK),
    Keyword::used(CHECK, "FILE_CHECK", "", "health check in which a number in a file changes the weight or marks the server down").with(&FILE_CHECK),
    Keyword::used(CHECK, "MISC_CHECK", "", "health check that passes if a command succeeds").with(&MISC_CHECK),
    Keyword::used(CHECK, "BFD_CHECK", "", "health check that passes while a BFD session is up").with(&BFD_CHECK),
];

#[rustfmt::skip]
const CONNECT: &[Row<Check>] = &[
    Row::used(CHECK, "connect_ip", Custom("IP"), "address to connect to; default: the real server"),
    Row::used(CHECK, "connect_port", Custom("PORT"), "port to connect to; default: the port configured for the real server"),
    Row::used(CHECK, "bindto", Address(field!(probe.bind_addr)), "source address; default: the kernel's choice"),
    Row::used(CHECK, "bind_if", Text(field!(probe.bind_if), "IF"), "source interface"),
    Row::used(CHECK, "bind_port", Custom("PORT"), "source port; keepalived accepts it only with bindto"),
    Row::used(CHECK, "fwmark", Count(field!(probe.mark), 0..=u32::MAX), "firewall mark of the socket"),
    Row::used(CHECK, "connect_timeout", Seconds(field!(probe.timeout), NONZERO_DURATION), "the attempt fails without a response in this time; default 5"),
];

#[rustfmt::skip]
const SCHEDULE: &[Row<Check>] = &[
    Row::used(CHECK, "retry", Count(field!(retry), 0..=u32::MAX), "retries after the first failed attempt; default 1 (MISC_CHECK, FILE_CHECK and BFD_CHECK 0, DNS_CHECK 3)"),
    Row::used(CHECK, "delay_before_retry", Seconds(field!(retry_delay), NONZERO_DURATION), "delay between a failed attempt and the retry; default 1 (HTTP 3, DNS delay_loop)"),
    Row::used(CHECK, "warmup", Seconds(field!(warmup), ANY_DURATION), "maximum random delay before the first check; default: delay_loop"),
    Row::used(CHECK, "delay_loop", Seconds(field!(interval), NONZERO_DURATION), "interval between checks; default: the virtual server's"),
    Row::used(CHECK, "alpha", Switch(field!(alpha)), "treat the server as down until the check first succeeds"),
    Row::used(CHECK, "log_all_failures", Switch(field!(log_all_failures)), "log every failed attempt until the server is marked down; always on with checker_log_all_failures"),
];

const OLD_RETRY: &[Keyword] = &[Keyword::old("nb_get_retry", "retry", "N")];

/// The connection and schedule keywords that health checks share.
pub(crate) const CHECK_ROWS: Rows<Check> = &[CONNECT, SCHEDULE];
pub(crate) const HTTP_ROWS: Rows<Http> = &[HTTP, SSL_ONLY];
pub(crate) const MISC_ROWS: Rows<Misc> = &[MISC];
pub(crate) const UDP_ROWS: Rows<Udp> = &[UDP];

const COMMON_KEYWORDS: &[Keyword] = keywords!(CHECK_ROWS);
const SCHEDULE_KEYWORDS: &[Keyword] = keywords!(&[SCHEDULE]);
const HTTP_KEYWORDS: &[Keyword] = keywords!(&[HTTP]);

static TCP_CHECK: Block = Block { name: "TCP_CHECK", keywords: &[COMMON_KEYWORDS, OLD_RETRY] };
static HTTP_GET: Block = Block { name: "HTTP_GET", keywords: &[COMMON_KEYWORDS, OLD_RETRY, HTTP_KEYWORDS] };

static SSL_GET: Block =
    Block { name: "SSL_GET", keywords: &[COMMON_KEYWORDS, OLD_RETRY, HTTP_KEYWORDS, keywords!(&[SSL_ONLY])] };

static MISC_CHECK: Block = Block { name: "MISC_CHECK", keywords: &[SCHEDULE_KEYWORDS, keywords!(MISC_ROWS)] };
static SMTP_CHECK: Block = Block { name: "SMTP_CHECK", keywords: &[COMMON_KEYWORDS, SMTP] };
static DNS_CHECK: Block = Block { name: "DNS_CHECK", keywords: &[COMMON_KEYWORDS, DNS] };
static UDP_CHECK: Block = Block { name: "UDP_CHECK", keywords: &[COMMON_KEYWORDS, keywords!(UDP_ROWS)] };
static PING_CHECK: Block = Block { name: "PING_CHECK", keywords: &[COMMON_KEYWORDS] };

static BFD_CHECK: Block = Block {
    name: "BFD_CHECK",
    keywords: &[&[Keyword::used(CHECK, "name", "NAME", "the bfd_instance to follow")], SCHEDULE_KEYWORDS],
};

static FILE_CHECK: Block = Block { name: "FILE_CHECK", keywords: &[FILE, SCHEDULE_KEYWORDS] };

#[rustfmt::skip]
const HTTP: &[Row<Http>] = &[
    Row::used(CHECK, "url", Custom(""), "a page to fetch").with(&URL),
    Row::used(CHECK, "http_protocol", Custom("1.0|1.0C|1.1"), "HTTP version of the request; default 1.0"),
    Row::used(CHECK, "virtualhost", Text(field!(virtualhost), "NAME"), "value of the Host header; default: the real server's"),
    Row::ignored("fast_recovery", Switch(field!(fast_recovery)), "no pause between URLs, which is always the case"),
];

#[rustfmt::skip]
const SSL_ONLY: &[Row<Http>] = &[
    Row::used(CHECK, "enable_sni", Switch(field!(sni)), "send virtualhost as the TLS server name (SNI)"),
    Row::used(CHECK, "sni_name", Text(field!(sni_name), "NAME"), "TLS server name (SNI) to send, regardless of virtualhost"),
    Row::ignored("tls_compliant", Discarded("[on|off]"), "close TLS connections with close_notify, which is always the case"),
];

static URL: Block = Block { name: "url", keywords: &[keywords!(URL_ROWS)] };

#[rustfmt::skip]
pub(crate) const URL_ROWS: Rows<Url> = &[&[
    Row::used(CHECK, "path", Custom("PATH"), "path of the URL; default /"),
    Row::used(CHECK, "digest", Custom("MD5"), "expected MD5 digest of the body, 32 hexadecimal digits; for a chunked body, the digest that genhash prints is also accepted"),
    Row::used(CHECK, "status_code", Custom("N[-N] ..."), "accepted HTTP status codes; default 200-299"),
    Row::used(CHECK, "virtualhost", Text(field!(virtualhost), "NAME"), "value of the Host header; default: the check's"),
    Row::used(CHECK, "regex", Escaped(field!(regex), "PATTERN"), "regular expression that must match the body"),
    Row::used(CHECK, "regex_no_match", Flag(field!(regex_no_match)), "invert regex: the body must not match"),
    Row::used(CHECK, "regex_options", Custom("OPTION ..."), "options for matching regex"),
    Row::ignored("regex_stack", Discarded("START MAX"), "stack size for matching regex"),
    Row::ignored("tls_compliant", Discarded("[on|off]"), "close TLS connections with close_notify, which is always the case"),
    Row::used(CHECK, "regex_min_offset", Count(field!(regex_min_offset), 0..=i32::MAX as u32), "offset of the first byte to search; default 0"),
    Row::used(CHECK, "regex_max_offset", Number(field!(regex_max_offset), 1..=i32::MAX as u32), "offset after the last byte to search"),
]];

#[rustfmt::skip]
const MISC: &[Row<Misc>] = &[
    Row::used(CHECK, "misc_path", Custom("COMMAND ..."), "command to run; exit status 0 is success"),
    Row::used(CHECK, "misc_timeout", Seconds(field!(timeout), NONZERO_DURATION), "the command is killed and the check fails after this time; default: delay_loop"),
    Row::used(CHECK, "misc_dynamic", Flag(field!(dynamic)), "exit status 2 to 255 sets the weight to the status minus 2, and 0 restores the configured weight; with several checks, their differences from the configured weight are added up"),
    Row::used(CHECK, "user", Custom("USER [GROUP]"), "user that runs the command; default: script_user"),
];

#[rustfmt::skip]
const SMTP: &[Keyword] = &[
    Keyword::used(CHECK, "helo_name", "NAME", "name to send in HELO; default: smtp_helo_name, or the host name if it is fully qualified, or smtpchecker.keepalived.org"),
    Keyword::used(CHECK, "host", "", "obsolete: repeats this check for another address; write a separate SMTP_CHECK instead").with(&SMTP_HOST),
];

static SMTP_HOST: Block = Block { name: "host", keywords: &[keywords!(&[CONNECT])] };

const DNS: &[Keyword] = &[
    Keyword::used(CHECK, "type", "A|NS|CNAME|SOA|MX|TXT|AAAA", "record type to query; default SOA"),
    Keyword::used(CHECK, "name", "NAME", "domain name to query; default: the root zone"),
];

#[rustfmt::skip]
const UDP: &[Row<Udp>] = &[
    Row::used(CHECK, "payload", Custom("HEX ..."), "bytes to send; default: random bytes"),
    Row::used(CHECK, "require_reply", Custom("[HEX ...]"), "require a reply that starts with these bytes; x matches any digit"),
    Row::used(CHECK, "min_reply_length", Count(field!(min_reply), 0..=65_535), "minimum length of the reply in bytes, if require_reply specifies bytes; default 0"),
    Row::used(CHECK, "max_reply_length", Count(field!(max_reply), 0..=65_535), "maximum length of the reply in bytes, if require_reply specifies bytes; default 255"),
];

#[rustfmt::skip]
const FILE: &[Keyword] = &[
    Keyword::used(CHECK, "track_file", "NAME", "the track_file to read"),
    Keyword::used(CHECK, "weight", "N [reverse|noreverse]", "the file's value times N is added to the server's weight; with 0, any nonzero value marks the server down; default: the weight of the track_file"),
    Keyword::ignored("dynamic", "", "the file's value changes the weight, which is always the case"),
];

pub(super) static SSL: Block = Block { name: "SSL", keywords: &[keywords!(SSL_ROWS)] };

#[rustfmt::skip]
pub(crate) const SSL_ROWS: Rows<Ssl> = &[&[
    Row::used(CHECK, "certificate", Text(field!(certificate), "PATH"), "client certificate and its chain (PEM)"),
    Row::used(CHECK, "key", Text(field!(key), "PATH"), "private key (PEM); default: read from the certificate file"),
    Row::old("keyfile", "key", "PATH"),
    Row::used(CHECK, "password", Text(field!(password), "PASSWORD"), "password of the private key"),
    Row::ignored("ca", Discarded("PATH"), "trusted CA certificates; server certificates are never verified"),
]];
