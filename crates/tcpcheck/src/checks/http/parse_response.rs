//! Parses HTTP responses incrementally, up to a size limit.

use std::borrow::Cow;

use super::HttpError;

/// The maximum number of bytes read from one response.
pub const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// An HTTP response that is complete or has been truncated.
#[derive(Debug, PartialEq, Eq)]
pub struct Response<'a> {
    /// The status code.
    pub status: u16,
    /// The body, with any chunked encoding removed.
    pub body: Cow<'a, [u8]>,
    /// The body as received, if it used chunked encoding.
    pub raw: Option<&'a [u8]>,
    /// A description of the truncation, if the response ended before its announced length.
    pub truncation: Option<String>,
}

impl<'a> Response<'a> {
    /// Parses the bytes received so far. `ended` is true if the server has closed the connection. Returns `None` if more
    /// bytes are needed.
    ///
    /// # Errors
    /// Fails if the bytes are not an HTTP response or its headers are incomplete.
    pub fn read(bytes: &'a [u8], ended: bool) -> Result<Option<Self>, HttpError> {
        let Some(Head { status, length, chunked, size }) = Head::read(bytes)? else {
            return match (ended, bytes.is_empty()) {
                (true, true) => Err(HttpError::NoResponse),
                (true, false) => Err(HttpError::TruncatedHeaders),
                _ if bytes.len() >= MAX_RESPONSE_BYTES => Err(HttpError::HeadersTooLarge),
                _ => Ok(None),
            };
        };
        let rest = &bytes[size..];
        let is_final = ended || bytes.len() >= MAX_RESPONSE_BYTES;
        // Reaching our own size limit does not count as truncation.
        let is_below_limit = bytes.len() < MAX_RESPONSE_BYTES;
        // These responses end with their headers, whatever those announce (RFC 9112 section 6.3).
        let (chunked, length) =
            if matches!(status, 204 | 304) { (false, Some(0)) } else { (chunked, length) };
        if chunked {
            let (body, error) = decode_chunked(rest);
            let is_whole = error.is_none();
            let (body, raw, truncation) = (Cow::Owned(body), Some(rest), error.filter(|_| is_below_limit));
            return Ok((is_whole || is_final).then_some(Self { status, body, raw, truncation }));
        }
        let body = length.and_then(|n| rest.get(..n));
        let truncation = length.filter(|_| is_below_limit && body.is_none());
        let truncation = truncation.map(|n| format!("the answer was cut: {} of {n} bytes", rest.len()));
        let body = body.or(is_final.then_some(rest));
        Ok(body.map(|body| Self { status, body: Cow::Borrowed(body), raw: None, truncation }))
    }
}

/// The status and body framing of a response. As in keepalived, malformed headers are tolerated: folded lines, spaces
/// before the colon, and arbitrary bytes in values.
#[derive(Default)]
struct Head {
    status: u16,
    length: Option<usize>,
    chunked: bool,
    /// The length of the status line and headers in bytes.
    size: usize,
}

impl Head {
    /// Parses the headers of the final response. Returns `None` while they are incomplete.
    fn read(bytes: &[u8]) -> Result<Option<Self>, HttpError> {
        let mut head = Self::default();
        while let Some((line, size)) = line(&bytes[head.size..]) {
            head.size += size;
            match (head.status, line) {
                (0, b"") => {}
                (0, line) => head.status = status(line).ok_or(HttpError::NoStatus)?,
                // Informational responses may precede the final one (RFC 9110 section 15.2).
                (100 | 102..=199, b"") => head = Self { size: head.size, ..Self::default() },
                (_, b"") => return Ok(Some(head)),
                (_, line) => head.add(line),
            }
        }
        let partial_line = &bytes[head.size..];
        let is_http = head.status != 0
            || partial_line.iter().zip(b"HTTP/").all(|(actual, expected)| actual == expected);
        if is_http { Ok(None) } else { Err(HttpError::NotHttp) }
    }

    /// Records a `Content-Length` or `Transfer-Encoding` header and ignores all others.
    fn add(&mut self, line: &[u8]) {
        let text = String::from_utf8_lossy(line).to_ascii_lowercase();
        // A line that starts with whitespace continues the previous header.
        let field = text.split_once(':').filter(|_| !text.starts_with([' ', '\t']));
        match field.map(|(name, value)| (name.trim(), value.trim())) {
            Some(("content-length", value)) => self.length = self.length.or(value.parse().ok()),
            Some(("transfer-encoding", value)) => self.chunked = value.ends_with("chunked"),
            _ => {}
        }
    }
}

/// Returns the first complete line, and its length including the terminator.
fn line(bytes: &[u8]) -> Option<(&[u8], usize)> {
    let end = bytes.iter().position(|b| *b == b'\n')?;
    let line = &bytes[..end];
    Some((line.strip_suffix(b"\r").unwrap_or(line), end + 1))
}

/// Parses the status code from a status line.
fn status(line: &[u8]) -> Option<u16> {
    let text = String::from_utf8_lossy(line);
    let code = text.strip_prefix("HTTP/")?.split(' ').nth(1)?;
    code.get(..3)?.parse().ok().filter(|code| *code >= 100)
}

/// Decodes a chunked body (RFC 9112 section 7.1). Also returns a description of the problem if the body is incomplete.
fn decode_chunked(mut bytes: &[u8]) -> (Vec<u8>, Option<String>) {
    let mut body = Vec::new();
    while let Some((size_line, start)) = line(bytes) {
        let digits = size_line.iter().take_while(|b| b.is_ascii_hexdigit()).count();
        let Ok(size) = usize::from_str_radix(&String::from_utf8_lossy(&size_line[..digits]), 16) else {
            let error = format!("a broken chunk after {} bytes", body.len());
            return (body, Some(error));
        };
        let trailer = &bytes[start..];
        if size == 0 && has_empty_line(trailer) {
            return (body, None);
        }
        let chunk = &trailer[..size.min(trailer.len())];
        body.extend_from_slice(chunk);
        if size == 0 || chunk.len() < size {
            break;
        }
        // Skip the line terminator after the chunk data.
        bytes = line(&trailer[size..]).map_or(&[][..], |(_, length)| &trailer[size + length..]);
    }
    let error = format!("the answer was cut after {} bytes, before its last chunk", body.len());
    (body, Some(error))
}

/// Returns true if a trailer section is complete. Like the headers, it may use bare line feeds.
fn has_empty_line(trailer: &[u8]) -> bool {
    trailer.split_inclusive(|byte| *byte == b'\n').any(|line| matches!(line, b"\n" | b"\r\n"))
}
