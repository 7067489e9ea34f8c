//! The errors of HTTP_GET and SSL_GET. Their text is the failure reason in events and in the status.

use crate::checks::outcome::Reason;

/// Why a response is invalid, or why a regex cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HttpError {
    /// The server closed the connection without sending anything.
    #[error("the connection was closed without an answer")]
    NoResponse,
    /// The server closed the connection before the end of the headers.
    #[error("the answer was cut")]
    TruncatedHeaders,
    /// The headers exceed the size limit.
    #[error("no end of headers")]
    HeadersTooLarge,
    /// The first line of the response has no status code.
    #[error("no HTTP: its first line has no status")]
    NoStatus,
    /// The response does not start with `HTTP/`.
    #[error("no HTTP: it begins with other words")]
    NotHttp,
    /// The page at this path has a status code that is not accepted.
    #[error("{0}: HTTP status {1}")]
    Status(String, u16),
    /// The body of the page at this path fails its digest or regex, for the given reason.
    #[error("{0}: {1}")]
    Body(String, String),
    /// The regex does not compile.
    #[error("{0}")]
    InvalidRegex(String),
    /// A value of `regex_options` is not supported.
    #[error("regex_options {0} is not supported")]
    UnsupportedRegexOption(String),
    /// The regex search exceeded a limit of the regex engine.
    #[error("regex: {0}")]
    RegexLimit(String),
    /// The thread that ran the regex search returned no result.
    #[error("the regex search failed")]
    SearchFailed,
}

impl From<HttpError> for Reason {
    fn from(error: HttpError) -> Self {
        match error {
            HttpError::Status(path, status) => Self::HttpStatus(path.into(), status),
            other => Self::Answer(other.to_string()),
        }
    }
}
