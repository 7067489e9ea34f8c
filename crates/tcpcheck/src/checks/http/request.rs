//! The requests of an HTTP_GET or SSL_GET, and the validation of their responses. This module does no I/O.

use std::net::IpAddr;

use lvs_core::conf::model::{Http, HttpVersion, Status, Url};
use lvs_core::sys::socket::tcp::Dial;
use md5::{Digest, Md5};

use crate::checks::http::tls::Tls;
use crate::checks::http::{HttpError, Pattern, Response};

/// The parameters of an HTTP_GET or SSL_GET.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct HttpCheck {
    /// The server address and the connection options.
    pub dial: Dial,
    /// The pages to fetch, at least one. The check passes if every response is valid.
    pub pages: Vec<Page>,
    /// The TLS settings of an SSL_GET.
    pub tls: Option<Tls>,
}

/// A `url` block: one request and the requirements for its response.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Page {
    /// The request path.
    pub path: String,
    /// The TLS server name (SNI), from `sni_name` or `enable_sni`.
    pub name: Option<String>,
    /// The complete HTTP request.
    pub request: Vec<u8>,
    /// The accepted status codes, as one or more inclusive ranges.
    pub status: Vec<(u16, u16)>,
    /// The required MD5 digest of the body.
    pub digest: Option<[u8; 16]>,
    /// The `regex` that the body must match, or must not match with `regex_no_match`.
    pub pattern: Option<Pattern>,
}

impl HttpCheck {
    /// Builds an HTTP_GET check, or an SSL_GET check if `tls` is given. An invalid `regex` is ignored.
    pub fn new(dial: Dial, http: &Http, tls: Option<Tls>) -> Self {
        let pages = http.urls.iter().map(|url| Page::new(&dial, http, url)).collect();
        Self { dial, pages, tls }
    }

    /// Returns the request paths, separated by spaces.
    pub fn paths(&self) -> String {
        self.pages.iter().map(|p| p.path.as_str()).collect::<Vec<_>>().join(" ")
    }
}

impl Page {
    fn new(dial: &Dial, http: &Http, url: &Url) -> Self {
        let pattern = url.regex.as_ref().and_then(|regex| Pattern::new(regex, url).ok());
        let digest = url.digest.as_ref().map(|d| **d);
        let mut status: Vec<_> = url.status.iter().map(|s| range(**s)).collect();
        // Require 2xx by default. Otherwise an error page could pass by matching `regex`.
        if status.is_empty() {
            status.push((200, 299));
        }
        let path = url.path.value.clone();
        let host = host(http, url).map_or_else(|| dial.to.to_string(), str::to_owned);
        let request = request(*http.version, &path, &host);
        Self { path, name: server_name(http, url), request, status, digest, pattern }
    }

    /// Validates a response's status, digest and regex.
    ///
    /// A truncated response can pass, because keepalived also validates whatever it received. If a truncated response
    /// fails, the error reports the truncation.
    pub(crate) fn validate(&self, response: &Response<'_>) -> Result<(), HttpError> {
        let code = response.status;
        if !self.status.iter().any(|(from, to)| (*from..=*to).contains(&code)) {
            return Err(HttpError::Status(self.path.clone(), code));
        }
        if let Some(wanted) = self.digest {
            let found = digest(&response.body);
            // genhash and keepalived include the chunk size lines in the digest.
            if found != wanted && response.raw.map(digest) != Some(wanted) {
                return Err(self.body_error(response, &format!("digest {}", hex(&found))));
            }
        }
        match self.pattern.as_ref().map(|pattern| pattern.accepts(&response.body)) {
            Some(Ok(false)) => Err(self.body_error(response, "the page does not say what it must")),
            Some(Err(why)) => Err(self.body_error(response, &why.to_string())),
            _ => Ok(()),
        }
    }

    fn body_error(&self, response: &Response<'_>, why: &str) -> HttpError {
        HttpError::Body(self.path.clone(), response.truncation.as_deref().unwrap_or(why).to_owned())
    }
}

/// Validates the `regex` of a `url` block. The signature is the one that the configuration parser requires.
///
/// # Errors
/// Returns a message if the regex or one of its options is not supported.
pub fn validate(url: &Url) -> Result<(), String> {
    url.regex.as_ref().map_or(Ok(()), |regex| Pattern::new(regex, url).map(drop)).map_err(|e| e.to_string())
}

/// Returns the `virtualhost` of a page, or else that of its check.
fn host<'a>(http: &'a Http, url: &'a Url) -> Option<&'a str> {
    url.virtualhost.as_ref().or(http.virtualhost.as_ref()).map(|host| host.value.as_str())
}

/// Returns the TLS server name: `sni_name`, or with `enable_sni` the virtual host. IP addresses are not allowed
/// (RFC 6066 section 3).
fn server_name(http: &Http, url: &Url) -> Option<String> {
    let written = http.sni_name.as_ref().map(|name| name.as_str());
    let host = written.or(host(http, url).filter(|_| *http.sni))?;
    // The virtual host may include a port.
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    let is_address = name.contains([':', ']']) || name.parse::<IpAddr>().is_ok();
    (!is_address).then(|| name.to_owned())
}

fn range(s: Status) -> (u16, u16) {
    (s.from, s.to)
}

fn digest(bytes: &[u8]) -> [u8; 16] {
    Md5::digest(bytes).into()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|b| format!("{b:02x}")).collect()
}

/// Builds a GET request. It makes the server close the connection, so the end of the response is always known.
fn request(version: HttpVersion, path: &str, host: &str) -> Vec<u8> {
    let (number, close) = match version {
        HttpVersion::V1_0 => ("1.0", ""),
        HttpVersion::V1_0Close => ("1.0", "Connection: close\r\n"),
        HttpVersion::V1_1 => ("1.1", "Connection: close\r\n"),
    };
    format!("GET {path} HTTP/{number}\r\nHost: {host}\r\nUser-Agent: tcpcheck\r\n{close}\r\n").into_bytes()
}

#[cfg(test)]
mod tests;
