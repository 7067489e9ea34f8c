//! Decides whether a response passes: `status_code` and its default, `digest`, and the result of `regex`.

use lvs_core::conf::model::Url;
use md5::{Digest, Md5};

use super::Page;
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
            Some(Ok(false)) => Err(self.body_error(response, "the response body fails the regex check")),
            Some(Err(why)) => Err(self.body_error(response, &why.to_string())),
            _ => Ok(()),
        }
    }

    fn body_error(&self, response: &Response<'_>, why: &str) -> HttpError {
        HttpError::Body(self.path.clone(), response.truncation.as_deref().unwrap_or(why).to_owned())
    }
}

fn digest(bytes: &[u8]) -> [u8; 16] {
    Md5::digest(bytes).into()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|b| format!("{b:02x}")).collect()
}
