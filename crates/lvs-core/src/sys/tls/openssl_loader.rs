//! Loads the host's OpenSSL with `dlopen` on first use.
//!
//! The signatures follow OpenSSL's manual. All structures are opaque and the constants are the same in every version,
//! so one binary works with OpenSSL 1.0 to 4.
#![allow(unsafe_code)]

use std::ffi::{CStr, c_char, c_int, c_long, c_ulong, c_void};
use std::ptr::{null, null_mut};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nix::libc;

/// A pointer to one of OpenSSL's structures.
pub(super) type Pointer = *mut c_void;

/// `SSL_CTRL_SET_TLSEXT_HOSTNAME`.
pub(super) const SET_HOST_NAME: c_int = 55;
/// `SSL_FILETYPE_PEM`.
pub(super) const PEM: c_int = 1;
/// Results of `SSL_get_error`.
pub(super) const WANT_READ: c_int = 2;
pub(super) const WANT_WRITE: c_int = 3;
pub(super) const SYSTEM_CALL: c_int = 5;
pub(super) const CLOSED: c_int = 6;

/// The library names to try, newest first. The last two are those of Debian 8 and RHEL 7.
const NAMES: [&CStr; 5] =
    [c"libssl.so.4", c"libssl.so.3", c"libssl.so.1.1", c"libssl.so.1.0.0", c"libssl.so.10"];

macro_rules! functions {
    ($($name:ident: fn($($argument:ty),*) $(-> $result:ty)?;)*) => {
        /// OpenSSL's functions.
        #[allow(non_snake_case)]
        pub(super) struct Library {
            $(pub $name: unsafe extern "C" fn($($argument),*) $(-> $result)?,)*
            /// The method for `SSL_CTX_new` that allows every TLS version the library supports.
            pub method: Pointer,
            /// Returns the server's certificate, which the caller must free. OpenSSL 3 renamed this function.
            pub peer_certificate: unsafe extern "C" fn(Pointer) -> Pointer,
            /// Sets a context's security level; 0 allows old algorithms and small keys. OpenSSL 1.0 has no levels.
            pub set_security_level: Option<unsafe extern "C" fn(Pointer, c_int)>,
            /// Sets the options of a context. `None` in OpenSSL 1.0, where `SSL_CTX_ctrl` does this.
            pub set_options: Option<unsafe extern "C" fn(Pointer, c_ulong) -> c_ulong>,
            /// Returns the start of a certificate's validity, which the certificate owns. `None` in OpenSSL 1.0.
            pub not_before: Option<unsafe extern "C" fn(Pointer) -> Pointer>,
            /// Like `not_before`, for the end.
            pub not_after: Option<unsafe extern "C" fn(Pointer) -> Pointer>,
            /// Converts such a time to UTC, and returns 1 if it is valid. `None` before OpenSSL 1.1.1.
            pub time_to_tm: Option<unsafe extern "C" fn(Pointer, *mut libc::tm) -> c_int>,
        }

        impl Library {
            /// Resolves all functions in an opened library.
            fn find(library: Pointer) -> Option<Self> {
                // SAFETY: each function has the type that OpenSSL's manual gives it, in all versions that `NAMES` lists.
                unsafe {
                    let new: Option<unsafe extern "C" fn() -> Pointer> = function(library, c"TLS_client_method");
                    let method = match new {
                        Some(method) => method(),
                        None => old_method(library)?,
                    };
                    Some(Self {
                        $($name: function(library, CStr::from_bytes_with_nul(concat!(stringify!($name), "\0").as_bytes()).ok()?)?,)*
                        method,
                        peer_certificate: function(library, c"SSL_get1_peer_certificate")
                            .or_else(|| function(library, c"SSL_get_peer_certificate"))?,
                        set_security_level: function(library, c"SSL_CTX_set_security_level"),
                        set_options: function(library, c"SSL_CTX_set_options"),
                        not_before: function(library, c"X509_get0_notBefore"),
                        not_after: function(library, c"X509_get0_notAfter"),
                        time_to_tm: function(library, c"ASN1_TIME_to_tm"),
                    })
                }
            }
        }
    };
}

functions! {
    SSL_CTX_new: fn(Pointer) -> Pointer;
    SSL_CTX_free: fn(Pointer);
    SSL_CTX_ctrl: fn(Pointer, c_int, c_long, Pointer) -> c_long;
    SSL_CTX_set_cipher_list: fn(Pointer, *const c_char) -> c_int;
    SSL_CTX_set_default_passwd_cb_userdata: fn(Pointer, Pointer);
    SSL_CTX_use_certificate_chain_file: fn(Pointer, *const c_char) -> c_int;
    SSL_CTX_use_PrivateKey_file: fn(Pointer, *const c_char, c_int) -> c_int;
    SSL_new: fn(Pointer) -> Pointer;
    SSL_free: fn(Pointer);
    SSL_ctrl: fn(Pointer, c_int, c_long, Pointer) -> c_long;
    SSL_set_fd: fn(Pointer, c_int) -> c_int;
    SSL_set_connect_state: fn(Pointer);
    SSL_read: fn(Pointer, Pointer, c_int) -> c_int;
    SSL_write: fn(Pointer, *const c_void, c_int) -> c_int;
    SSL_shutdown: fn(Pointer) -> c_int;
    SSL_get_error: fn(Pointer, c_int) -> c_int;
    SSL_get_version: fn(Pointer) -> *const c_char;
    SSL_get_current_cipher: fn(Pointer) -> Pointer;
    SSL_CIPHER_get_name: fn(Pointer) -> *const c_char;
    X509_get_subject_name: fn(Pointer) -> Pointer;
    X509_NAME_oneline: fn(Pointer, *mut c_char, c_int) -> *mut c_char;
    X509_free: fn(Pointer);
    ERR_clear_error: fn();
    ERR_get_error: fn() -> c_ulong;
    ERR_reason_error_string: fn(c_ulong) -> *const c_char;
}

// SAFETY: the pointer refers to a constant of the library.
unsafe impl Send for Library {}
// SAFETY: as above.
unsafe impl Sync for Library {}

static LIBRARY: LazyLock<Option<Library>> = LazyLock::new(|| NAMES.iter().find_map(|name| open(name)));

/// Returns the loaded library, or `None` if this host has no usable OpenSSL.
pub(super) fn library() -> Option<&'static Library> {
    LIBRARY.as_ref()
}

fn open(name: &CStr) -> Option<Library> {
    // SAFETY: the name is NUL-terminated. OpenSSL's initializers are safe to run, and the library is never unloaded.
    let library = unsafe { libc::dlopen(name.as_ptr(), libc::RTLD_NOW | libc::RTLD_LOCAL) };
    if library.is_null() { None } else { Library::find(library) }
}

/// Resolves a function in the library or its dependencies.
///
/// # Safety
/// `F` must be the type of a pointer to that function.
unsafe fn function<F: Copy>(library: Pointer, name: &CStr) -> Option<F> {
    const { assert!(size_of::<F>() == size_of::<Pointer>()) };
    // SAFETY: the library is open, and the name ends with a NUL.
    let found = unsafe { libc::dlsym(library, name.as_ptr()) };
    // SAFETY: `F` has the size of a pointer, and the caller guarantees its type.
    (!found.is_null()).then(|| unsafe { std::mem::transmute_copy(&found) })
}

/// Initializes OpenSSL 1.0, which needs explicit setup, and returns its client method.
///
/// # Safety
/// The library must be OpenSSL.
unsafe fn old_method(library: Pointer) -> Option<Pointer> {
    // SAFETY: the types are those of OpenSSL's manual.
    unsafe {
        let begin: unsafe extern "C" fn() -> c_int = function(library, c"SSL_library_init")?;
        let load_texts: unsafe extern "C" fn() = function(library, c"SSL_load_error_strings")?;
        let method: unsafe extern "C" fn() -> Pointer = function(library, c"SSLv23_client_method")?;
        let set_lock: unsafe extern "C" fn(Lock) = function(library, c"CRYPTO_set_locking_callback")?;
        set_lock(lock);
        begin();
        load_texts();
        Some(method())
    }
}

/// OpenSSL 1.0's locking callback. The last two arguments are a source file and line.
type Lock = unsafe extern "C" fn(c_int, c_int, *const c_char, c_int);

/// Implements the locks that OpenSSL 1.0 leaves to the application. The lowest bit of `mode` means lock, otherwise
/// unlock.
unsafe extern "C" fn lock(mode: c_int, which: c_int, _: *const c_char, _: c_int) {
    /// OpenSSL 1.0 uses 41 locks.
    static LOCKS: [AtomicBool; 64] = [const { AtomicBool::new(false) }; 64];
    let Some(lock) = usize::try_from(which).ok().and_then(|at| LOCKS.get(at)) else { return };
    if mode & 1 == 0 {
        return lock.store(false, Ordering::Release);
    }
    while lock.swap(true, Ordering::Acquire) {
        std::thread::yield_now();
    }
}

impl Library {
    /// Sets options of a context.
    ///
    /// # Safety
    /// The pointer must point to a context.
    pub(super) unsafe fn add_options(&self, context: Pointer, options: c_ulong) {
        /// `SSL_CTRL_OPTIONS`.
        const OPTIONS: c_int = 32;
        // SAFETY: the caller's pointer refers to a context.
        unsafe {
            match self.set_options {
                Some(set) => drop(set(context, options)),
                None => drop((self.SSL_CTX_ctrl)(context, OPTIONS, options as c_long, null_mut())),
            }
        }
    }

    /// Converts a time of a certificate. One before 1970 becomes the Unix epoch.
    ///
    /// # Safety
    /// The pointer must point to an `ASN1_TIME`.
    pub(super) unsafe fn system_time(&self, time: Pointer) -> Option<SystemTime> {
        let convert = self.time_to_tm?;
        // SAFETY: the caller guarantees `time`, and a `tm` of zeros is valid.
        let seconds = unsafe {
            let mut utc: libc::tm = std::mem::zeroed();
            if convert(time, &raw mut utc) != 1 {
                return None;
            }
            libc::timegm(&raw mut utc)
        };
        UNIX_EPOCH.checked_add(Duration::from_secs(seconds.try_into().unwrap_or(0)))
    }

    /// Takes the oldest error from OpenSSL's error queue and returns its description.
    pub(super) fn last_error(&self) -> Option<String> {
        // SAFETY: both functions may be called at any time; a reason is a static string.
        let text = unsafe {
            match (self.ERR_get_error)() {
                0 => null(),
                code => (self.ERR_reason_error_string)(code),
            }
        };
        // SAFETY: as above.
        unsafe { text_at(text) }
    }
}

/// Copies a C string, or returns `None` for a null pointer.
///
/// # Safety
/// The pointer must be null or refer to one of OpenSSL's static strings.
pub(super) unsafe fn text_at(text: *const c_char) -> Option<String> {
    // SAFETY: these strings are NUL-terminated and never freed.
    (!text.is_null()).then(|| unsafe { CStr::from_ptr(text) }.to_string_lossy().into_owned())
}
