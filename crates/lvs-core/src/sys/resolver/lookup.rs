//! Single host and service lookups through the C library.
#![allow(unsafe_code)]

use std::collections::HashMap;
use std::ffi::{CStr, CString, c_char, c_int};
use std::hash::Hash;
use std::mem::MaybeUninit;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ptr;
use std::sync::{LazyLock, Mutex};

use nix::libc;

use crate::ipvs::table::Protocol;
use crate::rule;

/// Serializes service lookups, because the C library returns them in one static buffer.
static SERVICES: Mutex<()> = Mutex::new(());

/// The sizes of the buffer for a host's entry. The last one holds any DNS response.
const ENTRY_BYTES: [usize; 2] = [8 << 10, 1 << 20];

unsafe extern "C" {
    fn gethostbyname_r(
        name: *const c_char,
        entry: *mut libc::hostent,
        buffer: *mut c_char,
        length: usize,
        result: *mut *mut libc::hostent,
        error: *mut c_int,
    ) -> c_int;
}

/// The system resolver for ipvsadm's commands, which wait for each name in turn. It caches results, because a restore repeats
/// the same names thousands of times. A whole file needs [`Lookups`](super::Lookups).
#[derive(Clone, Copy, Debug, Default)]
pub struct System;

type Cache<K, V> = LazyLock<Mutex<HashMap<K, Option<V>>>>;

impl rule::Names for System {
    fn host(&self, name: &str) -> Option<Ipv4Addr> {
        static CACHE: Cache<String, Ipv4Addr> = LazyLock::new(Mutex::default);
        cached(&CACHE, name.to_owned(), || host(name))
    }

    fn port(&self, name: &str, protocol: Protocol) -> Option<u16> {
        static CACHE: Cache<(String, Protocol), u16> = LazyLock::new(Mutex::default);
        cached(&CACHE, (name.to_owned(), protocol), || port(name, protocol))
    }
}

fn cached<K: Eq + Hash, V: Copy>(
    cache: &Cache<K, V>,
    key: K,
    lookup: impl FnOnce() -> Option<V>,
) -> Option<V> {
    if let Some(known) = cache.lock().ok()?.get(&key) {
        return *known;
    }

    // A slow lookup must not hold up the other threads.
    let value = lookup();
    *cache.lock().ok()?.entry(key).or_insert(value)
}

/// Returns the first IPv4 address of a host. Blocks on the resolver.
pub(crate) fn host(name: &str) -> Option<Ipv4Addr> {
    addresses(name).first().copied()
}

/// Returns all IPv4 addresses of a host, in the order of the response. Blocks on the resolver.
///
/// `getaddrinfo` would sort them by their distance from this host, and so select another server than ipvsadm does.
pub(super) fn addresses(name: &str) -> Vec<Ipv4Addr> {
    let Ok(name) = CString::new(name) else { return Vec::new() };
    ENTRY_BYTES.into_iter().find_map(|bytes| addresses_within(&name, bytes)).unwrap_or_default()
}

/// Returns `None` if the host's entry needs a larger buffer.
fn addresses_within(name: &CStr, bytes: usize) -> Option<Vec<Ipv4Addr>> {
    let mut buffer: Vec<c_char> = vec![0; bytes];
    let mut entry = MaybeUninit::<libc::hostent>::uninit();
    let (mut result, mut error) = (ptr::null_mut(), 0);
    // SAFETY: the name is NUL-terminated, the buffer has `bytes` bytes, and the other pointers are valid for writes.
    let status = unsafe {
        gethostbyname_r(
            name.as_ptr(),
            entry.as_mut_ptr(),
            buffer.as_mut_ptr(),
            bytes,
            &raw mut result,
            &raw mut error,
        )
    };
    if status == libc::ERANGE {
        return None;
    }

    let mut addresses = Vec::new();
    // SAFETY: the result is null or points to `entry`. Its list lies in the buffer, and ends with a null pointer. Each other
    // pointer of an IPv4 entry leads to four bytes.
    unsafe {
        if let Some(entry) = result.as_ref().filter(|entry| entry.h_addrtype == libc::AF_INET) {
            let list = (0..).map(|index| entry.h_addr_list.add(index).read_unaligned());
            addresses.extend(
                list.map_while(|bytes| bytes.cast::<[u8; 4]>().as_ref()).map(|bytes| Ipv4Addr::from(*bytes)),
            );
        }
    }
    Some(addresses)
}

/// Returns the name of an address. Blocks on the resolver.
pub fn host_name(addr: IpAddr) -> Option<String> {
    let flags = libc::NI_NAMEREQD | libc::NI_NUMERICSERV;
    dns_lookup::getnameinfo(&SocketAddr::new(addr, 0), flags).ok().map(|(host, _)| host)
}

fn protocol_name(protocol: Protocol) -> &'static CStr {
    match protocol {
        Protocol::Tcp => c"tcp",
        Protocol::Udp => c"udp",
        Protocol::Sctp => c"sctp",
    }
}

/// Returns the port of a named service.
pub(crate) fn port(name: &str, protocol: Protocol) -> Option<u16> {
    let name = CString::new(name).ok()?;
    let _one = SERVICES.lock().ok()?;
    // SAFETY: both arguments are NUL-terminated; the answer is null or points to the buffer that the lock guards.
    let port =
        unsafe { libc::getservbyname(name.as_ptr(), protocol_name(protocol).as_ptr()).as_ref() }?.s_port;
    Some(u16::from_be(u16::try_from(port).ok()?))
}

/// Returns the service name of a port.
pub fn service_name(port: u16, protocol: Protocol) -> Option<String> {
    let _one = SERVICES.lock().ok()?;
    // SAFETY: the protocol is NUL-terminated; the answer is null or points to the buffer that the lock guards, and so
    // does the name in it.
    let name = unsafe {
        let entry = libc::getservbyport(c_int::from(port.to_be()), protocol_name(protocol).as_ptr());
        CStr::from_ptr(entry.as_ref()?.s_name)
    };
    Some(name.to_string_lossy().into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resolves_well_known_services() {
        assert_eq!(port("http", Protocol::Tcp), Some(80));
        assert_eq!(port("no-such-service", Protocol::Tcp), None);
        assert_eq!(port("nul\0inside", Protocol::Tcp), None);
        assert_eq!(rule::Names::port(&System, "http", Protocol::Tcp), Some(80));
    }

    #[test]
    fn resolves_localhost() {
        assert_eq!(host("localhost"), Some(Ipv4Addr::LOCALHOST));
        assert_eq!(rule::Names::host(&System, "no-such-host.invalid"), None);
    }
}
