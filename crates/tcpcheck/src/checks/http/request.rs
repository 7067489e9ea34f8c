//! Builds the requests of an HTTP_GET or SSL_GET, and validates their responses.

use std::sync::Arc;

use lvs_core::conf::model::{Http, HttpVersion, Url};
use lvs_core::sys::socket::tcp::Dial;

use super::mask_query::mask_query;
use super::regex::Accepted;
use super::tls::{self, Tls};
use super::{HttpError, Pattern, Response};

/// The parameters of an HTTP_GET or SSL_GET.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct HttpCheck {
    /// The server address and the connection options.
    pub dial: Dial,
    /// The pages to fetch, at least one. The check passes if every response is valid.
    pub pages: Vec<Page>,
    /// The TLS settings of an SSL_GET.
    pub tls: Option<Tls>,
    /// True if an attempt fails when the server's certificate has expired.
    pub rejects_expired: bool,
}

/// A `url` block: one request and the requirements for its response.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Page {
    /// The request path. Its query may be a secret, so messages use `masked_path`.
    pub path: String,
    /// The TLS server name (SNI), from `sni_name` or `enable_sni`.
    pub server_name: Option<String>,
    /// The complete HTTP request.
    pub request: Vec<u8>,
    /// The accepted status codes, as one or more inclusive ranges.
    pub status: Vec<(u16, u16)>,
    /// The required MD5 digest of the body.
    pub digest: Option<[u8; 16]>,
    /// The `regex` that the body must match, or must not match with `regex_no_match`.
    pub pattern: Option<Arc<Pattern>>,
}

impl HttpCheck {
    /// Builds an HTTP_GET check, or an SSL_GET check if `tls` is given. An invalid `regex` is ignored.
    pub fn new(dial: Dial, http: &Http, tls: Option<Tls>) -> Self {
        let pages = http.urls.iter().map(|url| Page::new(&dial, http, url)).collect();
        Self { dial, pages, tls, rejects_expired: false }
    }

    /// Makes a TLS check reject an expired certificate, if it names a host. It otherwise sees the server's default one.
    pub(crate) fn rejecting_expired(self) -> Self {
        Self { rejects_expired: self.pages.iter().all(|page| page.server_name.is_some()), ..self }
    }

    /// Returns the request paths with their queries masked, separated by spaces.
    pub fn paths(&self) -> String {
        self.pages.iter().map(Page::masked_path).collect::<Vec<_>>().join(" ")
    }
}

impl Page {
    pub(super) fn new(dial: &Dial, http: &Http, url: &Url) -> Self {
        let pattern = url.regex.as_ref().and_then(|regex| Pattern::new(regex, url).ok()).map(Arc::new);
        let digest = url.digest.as_ref().map(|d| **d);
        let status = accepted_status(url);
        let path = url.path.value.clone();
        let host = virtual_host(http, url).map_or_else(|| dial.to.to_string(), str::to_owned);
        let server_name = tls::server_name(http, virtual_host(http, url));
        let request = request(*http.version, &path, &host);
        Self { path, server_name, request, status, digest, pattern }
    }

    /// Returns the path without the values of its query.
    pub(super) fn masked_path(&self) -> String {
        mask_query(&self.path)
    }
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

/// Returns the `virtualhost` of a page, or else that of its check.
fn virtual_host<'a>(http: &'a Http, url: &'a Url) -> Option<&'a str> {
    url.virtualhost.as_ref().or(http.virtualhost.as_ref()).map(|host| host.value.as_str())
}

/// Returns the accepted status ranges of a `url` block. The default is 2xx; otherwise an error page could pass by
/// matching `regex`.
fn accepted_status(url: &Url) -> Vec<(u16, u16)> {
    if url.status.is_empty() {
        vec![(200, 299)]
    } else {
        url.status.iter().map(|range| (range.from, range.to)).collect()
    }
}

impl Page {
    /// Validates a response's status and digest, and the result of its regex search.
    ///
    /// A truncated response can pass, because keepalived also validates whatever it received. If a truncated response
    /// fails, the error reports the truncation.
    pub(super) fn validate(&self, response: &Response, accepted: &Accepted) -> Result<(), HttpError> {
        let code = response.status;
        if !self.status.iter().any(|(from, to)| (*from..=*to).contains(&code)) {
            return Err(HttpError::Status(self.masked_path(), code));
        }
        if let (Some(wanted), Some([received, decoded])) = (self.digest, response.digests()) {
            // genhash and keepalived include the chunk size lines in the digest.
            if wanted != decoded && wanted != received {
                return Err(self.body_error(response, &format!("digest {}", hex::encode(decoded))));
            }
        }
        match accepted {
            Ok(Some(false)) => Err(self.body_error(response, "the response body fails the regex check")),
            Err(why) => Err(self.body_error(response, &why.to_string())),
            _ => Ok(()),
        }
    }

    fn body_error(&self, response: &Response, why: &str) -> HttpError {
        HttpError::Body(self.masked_path(), response.truncation.as_deref().unwrap_or(why).to_owned())
    }
}
