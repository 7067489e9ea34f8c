//! A TLS client for health checks that accepts any protocol version, cipher, key size and certificate.
//!
//! It uses the host's OpenSSL, as keepalived does. rustls lacks CBC suites, RSA key exchange and versions before 1.2.
//! Linking OpenSSL would cost each daemon 1.2 MB even without TLS checks, so it is loaded on first use.
#![allow(unsafe_code)]

use std::ffi::{CStr, CString, c_int, c_long, c_ulong};
use std::io::{self, ErrorKind};
use std::net::TcpStream;
use std::ops::RangeInclusive;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::ptr::null_mut;
use std::sync::Arc;
use std::time::SystemTime;

use nix::errno::Errno;

use super::openssl_loader::{self, Library, Pointer, library, text_at};
use crate::sys::file::pin_file;
use crate::sys::poll::Interest;

// The lists below replace the library's defaults, which distributions narrow. OpenSSL rejects a whole list if it does not know
// one entry, so each list is a series of extensions, and the longest one that the library accepts is used.

/// The key exchange groups. Only the first gets a key share, which keeps the ClientHello short enough for old servers.
const GROUPS: [&str; 3] = [
    "X25519:P-256:X448:P-521:P-384",
    "ffdhe2048:ffdhe3072:ffdhe4096:ffdhe6144:ffdhe8192",
    "?X25519MLKEM768:?SecP256r1MLKEM768:?SecP384r1MLKEM1024:?MLKEM768:?MLKEM1024",
];

/// The signature schemes. `RSA-PSS+..` is for plain RSA keys; keys of type RSASSA-PSS need `rsa_pss_pss_..`.
const SIGNATURES: [&str; 2] = [
    "ECDSA+SHA256:ECDSA+SHA384:ECDSA+SHA512:ed25519:ed448:RSA-PSS+SHA256:RSA-PSS+SHA384:RSA-PSS+SHA512:\
     rsa_pss_pss_sha256:rsa_pss_pss_sha384:rsa_pss_pss_sha512:RSA+SHA256:RSA+SHA384:RSA+SHA512:DSA+SHA256:\
     ECDSA+SHA224:RSA+SHA224:ECDSA+SHA1:RSA+SHA1:DSA+SHA1",
    "?mldsa44:?mldsa65:?mldsa87:?ecdsa_brainpoolP256r1tls13_sha256:?ecdsa_brainpoolP384r1tls13_sha384:\
     ?ecdsa_brainpoolP512r1tls13_sha512",
];

/// `SSL_OP_ALL`, `SSL_OP_LEGACY_SERVER_CONNECT` and `SSL_OP_IGNORE_UNEXPECTED_EOF`, which work around bugs of old
/// servers.
const COMPATIBILITY_OPTIONS: c_ulong = 0x8000_0850 | 0x4 | 0x80;

/// A client certificate and its key, for servers that request one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Identity {
    /// The path of the certificate chain in PEM format.
    pub certificate: String,
    /// The path of the private key in PEM format.
    pub key: String,
    /// The password of the key; empty if it has none.
    pub password: String,
}

/// TLS client settings that connections share (an `SSL_CTX`).
#[derive(Clone, Debug)]
pub struct Context(Arc<Settings>);

#[derive(Debug)]
struct Settings(Pointer);

// SAFETY: OpenSSL's reference counting is thread-safe, and the context is not modified after its creation.
unsafe impl Send for Settings {}
// SAFETY: as above.
unsafe impl Sync for Settings {}

impl Drop for Settings {
    fn drop(&mut self) {
        if let Some(lib) = library() {
            // SAFETY: this value owns one reference to the context.
            unsafe { (lib.SSL_CTX_free)(self.0) };
        }
    }
}

/// The parameters that a TLS handshake negotiated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Negotiated {
    /// The version, as in `TLSv1.2`.
    pub version: String,
    /// The cipher suite, by OpenSSL's name.
    pub suite: String,
    /// The subject of the server's certificate.
    pub certificate: Option<String>,
}

/// Returns the error for a missing library. Its kind is `Unsupported`, because it says nothing about the server's health.
fn no_openssl() -> io::Error {
    let why =
        "TLS needs OpenSSL, and this host has no libssl.so: install it (Debian: libssl3, RHEL: openssl-libs)";
    io::Error::new(ErrorKind::Unsupported, why)
}

impl Context {
    /// Creates the most permissive client settings, with an optional client certificate.
    ///
    /// # Errors
    /// This host has no OpenSSL, or the identity cannot be read.
    pub fn new(identity: Option<&Identity>) -> io::Result<Self> {
        /// `SSL_CTRL_SET_MIN_PROTO_VERSION`.
        const MIN_VERSION: c_int = 123;
        /// `SSL_CTRL_SET_GROUPS_LIST`.
        const SET_GROUPS: c_int = 92;
        /// `SSL_CTRL_SET_SIGALGS_LIST`.
        const SET_SIGNATURES: c_int = 98;
        /// `SSL_CTRL_MODE`.
        const MODE: c_int = 33;
        /// `SSL_MODE_ENABLE_PARTIAL_WRITE`, `SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER`, `SSL_MODE_RELEASE_BUFFERS`.
        const MODES: c_long = 1 | 2 | 0x10;

        let lib = library().ok_or_else(no_openssl)?;
        // SAFETY: the context is checked and then used as OpenSSL's manual specifies; all strings are NUL-terminated and copied.
        unsafe {
            (lib.ERR_clear_error)();
            let context = (lib.SSL_CTX_new)(lib.method);
            if context.is_null() {
                return Err(last_error_of(lib));
            }
            let created = Self(Arc::new(Settings(context)));
            // Library versions that do not know a setting reject it, which is harmless.
            (lib.SSL_CTX_ctrl)(context, MIN_VERSION, 0, null_mut());
            set_longest_list(lib, context, SET_GROUPS, &GROUPS);
            set_longest_list(lib, context, SET_SIGNATURES, &SIGNATURES);
            (lib.SSL_CTX_ctrl)(context, MODE, MODES, null_mut());
            lib.add_options(context, COMPATIBILITY_OPTIONS);
            if let Some(set) = lib.set_security_level {
                set(context, 0);
            }
            (lib.SSL_CTX_set_cipher_list)(context, c"ALL:!aNULL:!eNULL".as_ptr());
            identity.map_or(Ok(()), |identity| load_identity(lib, context, identity))?;
            Ok(created)
        }
    }
}

/// Sets a list to the longest prefix of `parts` that the library accepts. If it accepts none, its default stays.
///
/// # Safety
/// `context` must point to a context, and `command` must take a string.
unsafe fn set_longest_list(lib: &Library, context: Pointer, command: c_int, parts: &[&str]) {
    for list in (1..=parts.len()).rev().filter_map(|count| CString::new(parts[..count].join(":")).ok()) {
        // SAFETY: the caller guarantees the context; the library copies the NUL-terminated list.
        if unsafe { (lib.SSL_CTX_ctrl)(context, command, 0, list.as_ptr().cast_mut().cast()) } == 1 {
            break;
        }
    }
}

/// Loads a client certificate and its key into a context.
///
/// # Safety
/// The pointer must point to a context.
unsafe fn load_identity(lib: &Library, context: Pointer, identity: &Identity) -> io::Result<()> {
    let text = |text: &str| CString::new(text).map_err(io::Error::from);
    let pin = |path: &str| pin_file(path.as_ref()).map_err(|e| io::Error::other(format!("{path}: {e}")));
    let files = [pin(&identity.certificate)?, pin(&identity.key)?];
    let (certificate, key) =
        (text(&files[0].path().to_string_lossy())?, text(&files[1].path().to_string_lossy())?);
    let password = text(&identity.password)?;
    let named = |path: &str| io::Error::other(format!("{path}: {}", last_error_of(lib)));
    // SAFETY: the caller guarantees the context, and all strings are NUL-terminated. The password pointer, without
    // which OpenSSL would prompt on the terminal, is cleared before the string is dropped.
    unsafe {
        (lib.ERR_clear_error)();
        if (lib.SSL_CTX_use_certificate_chain_file)(context, certificate.as_ptr()) != 1 {
            return Err(named(&identity.certificate));
        }
        (lib.SSL_CTX_set_default_passwd_cb_userdata)(context, password.as_ptr().cast_mut().cast());
        let taken = (lib.SSL_CTX_use_PrivateKey_file)(context, key.as_ptr(), openssl_loader::PEM);
        (lib.SSL_CTX_set_default_passwd_cb_userdata)(context, null_mut());
        if taken == 1 { Ok(()) } else { Err(named(&identity.key)) }
    }
}

fn last_error_of(lib: &Library) -> io::Error {
    let why = lib.last_error().unwrap_or_else(|| "unknown error".to_owned());
    io::Error::new(ErrorKind::InvalidData, format!("TLS: {why}"))
}

/// The client side of a TLS connection. The first write performs the handshake.
pub struct Stream {
    lib: &'static Library,
    ssl: Pointer,
    stream: TcpStream,
    /// True if the pending operation waits for writability instead of readability.
    writes: bool,
}

// SAFETY: an SSL object may move between threads as long as only one uses it at a time.
unsafe impl Send for Stream {}

impl Stream {
    /// Starts TLS on a TCP stream, which may still be connecting. `name` is sent as the server name (SNI).
    ///
    /// # Errors
    /// The library is out of memory.
    pub fn new(context: &Context, stream: TcpStream, name: Option<&str>) -> io::Result<Self> {
        let lib = library().ok_or_else(no_openssl)?;
        let name = name.map(CString::new).transpose()?;
        // SAFETY: `SSL_new` takes a reference to the context, and its result is checked. The name is copied, and the
        // descriptor outlives `ssl`.
        unsafe {
            (lib.ERR_clear_error)();
            let ssl = (lib.SSL_new)(context.0.0);
            if ssl.is_null() {
                return Err(last_error_of(lib));
            }
            let created = Self { lib, ssl, stream, writes: true };
            (lib.SSL_set_connect_state)(ssl);
            if let Some(name) = &name {
                (lib.SSL_ctrl)(ssl, openssl_loader::SET_HOST_NAME, 0, name.as_ptr().cast_mut().cast());
            }
            if (lib.SSL_set_fd)(ssl, created.stream.as_raw_fd()) != 1 {
                return Err(last_error_of(lib));
            }
            Ok(created)
        }
    }

    /// Writes as much as possible without blocking, or fails with `WouldBlock`.
    ///
    /// # Errors
    /// The connection or the handshake has failed.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = c_int::try_from(bytes.len()).unwrap_or(c_int::MAX);
        self.clear_errors();
        // SAFETY: `ssl` is valid, and `bytes` holds at least `length` bytes.
        let written = unsafe { (self.lib.SSL_write)(self.ssl, bytes.as_ptr().cast(), length) };
        match self.result(written) {
            Ok(0) => {
                let why = "TLS: the server closed the connection during the handshake";
                Err(io::Error::new(ErrorKind::UnexpectedEof, why))
            }
            result => result,
        }
    }

    /// Reads without blocking. Returns 0 once the server has closed, even without close_notify, which many servers
    /// omit.
    ///
    /// # Errors
    /// The connection has failed.
    pub fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = c_int::try_from(buffer.len()).unwrap_or(c_int::MAX);
        self.clear_errors();
        // SAFETY: `ssl` is valid, and `buffer` holds at least `length` bytes.
        let read = unsafe { (self.lib.SSL_read)(self.ssl, buffer.as_mut_ptr().cast(), length) };
        self.result(read)
    }

    /// Clears errno and OpenSSL's error queue, so that `SSL_get_error` does not report a stale error.
    fn clear_errors(&self) {
        Errno::clear();
        // SAFETY: it may be called at any time.
        unsafe { (self.lib.ERR_clear_error)() };
    }

    /// Converts the result of `SSL_read` or `SSL_write`. Returns 0 if the connection is closed.
    fn result(&mut self, result: c_int) -> io::Result<usize> {
        let system = io::Error::last_os_error();
        if let Some(bytes) = usize::try_from(result).ok().filter(|n| *n > 0) {
            self.writes = false;
            return Ok(bytes);
        }
        // SAFETY: `ssl` lives, and this was its last call.
        let why = unsafe { (self.lib.SSL_get_error)(self.ssl, result) };
        match why {
            openssl_loader::WANT_READ | openssl_loader::WANT_WRITE => {
                self.writes = why == openssl_loader::WANT_WRITE;
                Err(ErrorKind::WouldBlock.into())
            }
            openssl_loader::CLOSED => Ok(0),
            // Without an errno, this means that the server closed the connection.
            openssl_loader::SYSTEM_CALL if system.raw_os_error() == Some(0) => Ok(0),
            openssl_loader::SYSTEM_CALL => Err(system),
            _ => Err(last_error_of(self.lib)),
        }
    }

    /// Returns the readiness to wait for before the next read or write.
    pub fn interest(&self) -> Interest {
        if self.writes { Interest::Write } else { Interest::Read }
    }

    /// Sends close_notify, because servers log connections that end without it.
    pub fn close(&mut self) {
        // SAFETY: `ssl` is valid.
        unsafe { (self.lib.SSL_shutdown)(self.ssl) };
    }

    /// Returns the underlying TCP stream.
    pub fn tcp(&self) -> &TcpStream {
        &self.stream
    }

    /// Returns the subject of the server's certificate, such as `/CN=www.example.com`.
    fn subject(&self) -> Option<String> {
        let mut text = [0; 256];
        // SAFETY: `ssl` is valid. The certificate and its name live until `X509_free`. The output is NUL-terminated and
        // limited to the buffer's length.
        unsafe {
            let certificate = (self.lib.peer_certificate)(self.ssl);
            if certificate.is_null() {
                return None;
            }
            let name = (self.lib.X509_get_subject_name)(certificate);
            (self.lib.X509_NAME_oneline)(name, text.as_mut_ptr().cast(), text.len() as c_int);
            (self.lib.X509_free)(certificate);
        }
        Some(CStr::from_bytes_until_nul(&text).ok()?.to_string_lossy().into_owned())
    }

    /// Returns the period in which the server's certificate is valid. Returns `None` until a certificate has arrived, if its
    /// dates are malformed, and before OpenSSL 1.1.1.
    pub fn certificate_validity(&self) -> Option<RangeInclusive<SystemTime>> {
        let (not_before, not_after) = (self.lib.not_before?, self.lib.not_after?);
        // SAFETY: `ssl` is valid. The certificate and its times live until `X509_free`.
        unsafe {
            let certificate = (self.lib.peer_certificate)(self.ssl);
            if certificate.is_null() {
                return None;
            }
            let start = self.lib.system_time(not_before(certificate));
            let end = self.lib.system_time(not_after(certificate));
            (self.lib.X509_free)(certificate);
            Some(start?..=end?)
        }
    }

    /// Returns the negotiated parameters, or `None` before the handshake has finished.
    pub fn negotiated(&self) -> Option<Negotiated> {
        // SAFETY: `ssl` lives; both texts are constants of the library.
        unsafe {
            let suite = (self.lib.SSL_get_current_cipher)(self.ssl);
            if suite.is_null() {
                return None;
            }
            let version = text_at((self.lib.SSL_get_version)(self.ssl))?;
            let suite = text_at((self.lib.SSL_CIPHER_get_name)(suite))?;
            Some(Negotiated { version, suite, certificate: self.subject() })
        }
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        // SAFETY: this value owns `ssl`. The stream closes the descriptor afterwards.
        unsafe { (self.lib.SSL_free)(self.ssl) };
    }
}

impl AsFd for Stream {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }
}
