//! Parses an HTTP response as a stream. Only the headers and a window of the body are kept.

use md5::{Digest, Md5};

use super::HttpError;

/// The size at which the window of the body is full. It also limits the headers.
pub const WINDOW_BYTES: usize = 1 << 20;
/// How much of the body a regex is sure to see before and after the start of a match.
pub(super) const CONTEXT_BYTES: usize = 64 << 10;
/// How much is kept of a line between chunks. Only the size at its start matters.
const MAX_CHUNK_LINE_BYTES: usize = 64;

/// An HTTP response, as far as it has arrived.
#[derive(Clone, Debug, Default)]
pub struct Response {
    /// The status code, or 0 while the headers are incomplete.
    pub status: u16,
    /// The status line and the headers.
    pub head: Vec<u8>,
    /// The current window of the body, with any chunked encoding removed.
    pub body: Vec<u8>,
    /// The number of body bytes before the window.
    pub offset: usize,
    /// A description of the truncation, if the response ended before its announced length.
    pub truncation: Option<String>,
    /// The digests of the body as received and as decoded, if they are wanted.
    digests: Option<[Md5; 2]>,
    next: Part,
    chunk_line: Vec<u8>,
}

/// The parts of a response (RFC 9112 sections 6.3 and 7.1). A number counts the bytes that are still missing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Part {
    #[default]
    Head,
    Body(usize),
    BodyUntilClose,
    ChunkSize,
    Chunk(usize),
    ChunkEnd,
    BrokenChunk,
    Trailer,
    End,
}

impl Response {
    /// Creates a response of which nothing has arrived.
    pub fn new(needs_digests: bool) -> Self {
        Self { digests: needs_digests.then(Default::default), ..Self::default() }
    }

    /// Parses the next bytes. `ended` is true if the server has closed the connection after them.
    ///
    /// # Errors
    /// Fails if the bytes are not an HTTP response, or if its headers are truncated or too large.
    pub fn push(&mut self, mut bytes: &[u8], ended: bool) -> Result<(), HttpError> {
        if self.next == Part::Head {
            bytes = self.push_head(bytes)?;
        }
        while !bytes.is_empty() && !self.is_complete() {
            let used = match self.next {
                Part::Body(missing) | Part::Chunk(missing) => {
                    self.push_data(&bytes[..missing.min(bytes.len())])
                }
                Part::BodyUntilClose => self.push_data(bytes),
                _ => self.push_chunk_line(bytes),
            };
            if let Some([received, _]) = &mut self.digests {
                received.update(&bytes[..used]);
            }
            bytes = &bytes[used..];
        }
        if ended { self.end() } else { Ok(()) }
    }

    /// Returns true if no more bytes belong to the response.
    pub fn is_complete(&self) -> bool {
        matches!(self.next, Part::End | Part::Body(0))
    }

    /// Returns the MD5 digests of the body as received and as decoded, if they were requested.
    pub fn digests(&self) -> Option<[[u8; 16]; 2]> {
        Some(self.digests.clone()?.map(|digest| digest.finalize().into()))
    }

    /// Discards the window, except for the part that is not searched yet and the context before that.
    pub(super) fn slide_window(&mut self) {
        let discarded = self.body.len().saturating_sub(2 * CONTEXT_BYTES);
        self.body.drain(..discarded);
        self.offset += discarded;
    }

    /// Returns the bytes that follow the headers.
    fn push_head<'a>(&mut self, bytes: &'a [u8]) -> Result<&'a [u8], HttpError> {
        let earlier = self.head.len();
        self.head.extend_from_slice(bytes);
        let Some(Head { status, length, chunked, size }) = Head::read(&self.head)? else {
            return if self.head.len() < WINDOW_BYTES { Ok(&[]) } else { Err(HttpError::HeadersTooLarge) };
        };
        self.head.truncate(size);
        self.status = status;
        self.next = match status {
            // These responses end with their headers, whatever those announce.
            204 | 304 => Part::End,
            _ if chunked => Part::ChunkSize,
            _ => length.map_or(Part::BodyUntilClose, Part::Body),
        };
        Ok(&bytes[size - earlier..])
    }

    /// Adds to the body, and returns the number of bytes used.
    fn push_data(&mut self, data: &[u8]) -> usize {
        self.body.extend_from_slice(data);
        if let Some([_, decoded]) = &mut self.digests {
            decoded.update(data);
        }
        match &mut self.next {
            Part::Chunk(missing) if *missing == data.len() => self.next = Part::ChunkEnd,
            Part::Body(missing) | Part::Chunk(missing) => *missing -= data.len(),
            _ => {}
        }
        data.len()
    }

    /// Parses up to one line of the chunked encoding, and returns the number of bytes used.
    fn push_chunk_line(&mut self, bytes: &[u8]) -> usize {
        let end = line(bytes).map(|(_, length)| length);
        let room = MAX_CHUNK_LINE_BYTES - self.chunk_line.len();
        self.chunk_line.extend_from_slice(&bytes[..end.unwrap_or(bytes.len()).min(room)]);
        let Some(used) = end else { return bytes.len() };
        self.next = match (self.next, &self.chunk_line[..]) {
            (Part::ChunkSize, line) => chunk(line),
            (Part::ChunkEnd, _) => Part::ChunkSize,
            (Part::Trailer, b"\n" | b"\r\n") => Part::End,
            (same, _) => same,
        };
        self.chunk_line.clear();
        used
    }

    fn end(&mut self) -> Result<(), HttpError> {
        let length = self.offset + self.body.len();
        self.truncation = match std::mem::replace(&mut self.next, Part::End) {
            Part::Head if self.head.is_empty() => return Err(HttpError::NoResponse),
            Part::Head => return Err(HttpError::TruncatedHeaders),
            Part::End | Part::Body(0) | Part::BodyUntilClose => None,
            Part::Body(missing) => {
                Some(format!("the answer was cut: {length} of {} bytes", length + missing))
            }
            Part::BrokenChunk => Some(format!("a broken chunk after {length} bytes")),
            _ => Some(format!("the answer was cut after {length} bytes, before its last chunk")),
        };
        Ok(())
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

/// Returns the part that follows the size line of a chunk.
fn chunk(size_line: &[u8]) -> Part {
    let digits = size_line.iter().take_while(|b| b.is_ascii_hexdigit()).count();
    match usize::from_str_radix(&String::from_utf8_lossy(&size_line[..digits]), 16) {
        Ok(0) => Part::Trailer,
        Ok(size) => Part::Chunk(size),
        Err(_) => Part::BrokenChunk,
    }
}
