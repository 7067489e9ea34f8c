//! Decides whether a response passes: `status_code` and its default, `digest`, and the result of `regex`.

use lvs_core::conf::model::Url;

use super::Page;
use super::regex::Accepted;
use crate::checks::http::{HttpError, Response};

/// Returns the accepted status ranges of a `url` block. The default is 2xx; otherwise an error page could pass by
/// matching `regex`.
pub(super) fn accepted_status(url: &Url) -> Vec<(u16, u16)> {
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
            return Err(HttpError::Status(self.path.clone(), code));
        }
        if let (Some(wanted), Some([received, decoded])) = (self.digest, response.digests()) {
            // genhash and keepalived include the chunk size lines in the digest.
            if wanted != decoded && wanted != received {
                return Err(self.body_error(response, &format!("digest {}", hex(&decoded))));
            }
        }
        match accepted {
            Ok(Some(false)) => Err(self.body_error(response, "the response body fails the regex check")),
            Err(why) => Err(self.body_error(response, &why.to_string())),
            _ => Ok(()),
        }
    }

    fn body_error(&self, response: &Response, why: &str) -> HttpError {
        HttpError::Body(self.path.clone(), response.truncation.as_deref().unwrap_or(why).to_owned())
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|b| format!("{b:02x}")).collect()
}
