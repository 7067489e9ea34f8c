//! Returns unused memory to the system.
#![allow(unsafe_code)]

use std::fs;

use nix::libc;

/// Makes glibc shrink a heap as soon as its end is free. [`trim`] does this only for the main thread's heap. Each of the
/// heaps that helper threads take turns to use would otherwise keep the size of the largest reload that it has served.
///
/// One heap for all threads would have the same effect, but a real-time event loop could then wait for a lock that a
/// helper thread with normal priority holds.
pub(crate) fn shrink_heaps_eagerly() {
    // Chunks in the fast bins do not merge with their neighbors, so one of them can hold the end of a heap.
    #[cfg(target_env = "gnu")]
    for parameter in [libc::M_TRIM_THRESHOLD, libc::M_TOP_PAD, libc::M_MXFAST] {
        // SAFETY: mallopt takes two integers and may be called at any time.
        unsafe { libc::mallopt(parameter, 0) };
    }
}

/// Returns freed heap memory to the system. Parsing a large configuration frees a lot, which a daemon would otherwise
/// hold for months. Does nothing without glibc.
pub fn trim() {
    #[cfg(target_env = "gnu")]
    // SAFETY: malloc_trim takes a number, touches only free memory of the allocator and may be called at any time.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// Drops the resident pages of code and constants, including those of shared libraries. Most are used only during
/// startup, and the others are faulted in again from the page cache.
pub fn drop_code_pages() {
    let maps = fs::read_to_string("/proc/self/smaps").unwrap_or_default();
    for (start, len) in clean_file_mappings(&maps) {
        // SAFETY: the range is a read-only file mapping without modified pages, so the kernel can restore every page
        // from the file. For locked memory the call fails without effect.
        unsafe {
            libc::madvise(std::ptr::with_exposed_provenance_mut(start), len, libc::MADV_DONTNEED);
        }
    }
}

/// Returns the address and length of each read-only file mapping in /proc/self/smaps that has no modified pages. This
/// excludes constants that the loader has relocated.
fn clean_file_mappings(smaps: &str) -> Vec<(usize, usize)> {
    let (mut found, mut last) = (Vec::new(), None);
    for line in smaps.lines() {
        match line
            .split_once(':')
            .filter(|(key, _)| key.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_'))
        {
            Some(("Anonymous", size)) if size.trim() == "0 kB" => found.extend(last.take()),
            Some(_) => {}
            None => last = read_only_file_mapping(line),
        }
    }
    found
}

/// Parses the first line of a mapping. Returns its address and length if it is a read-only file mapping.
fn read_only_file_mapping(line: &str) -> Option<(usize, usize)> {
    let mut words = line.split_whitespace();
    let (start, end) = words.next()?.split_once('-')?;
    let qualifies = matches!(words.next()?, "r-xp" | "r--p") && words.nth(3)?.starts_with('/');
    let (start, end) = (usize::from_str_radix(start, 16).ok()?, usize::from_str_radix(end, 16).ok()?);
    qualifies.then_some((start, end.checked_sub(start)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn smaps(permissions: &str, file: &str, anonymous: u32) -> String {
        format!(
            "7f00000-7f01000 {permissions} 00001000 fe:00 42   {file}\nSize: 4 kB\nPrivate_Dirty: 4 kB\nAnonymous: {anonymous} kB\n\
             VmFlags: rd ex mr\n"
        )
    }

    #[test]
    fn only_clean_read_only_file_mappings_are_dropped() {
        let file = "/usr/lib/libc.so.6";
        for permissions in ["r-xp", "r--p"] {
            assert_eq!(clean_file_mappings(&smaps(permissions, file, 0)), [(0x7f0_0000, 0x1000)]);
            assert_eq!(
                clean_file_mappings(&smaps(permissions, file, 4)),
                [],
                "a mapping with relocated pages is kept"
            );
            assert_eq!(clean_file_mappings(&smaps(permissions, "[vdso]", 0)), []);
            assert_eq!(clean_file_mappings(&smaps(permissions, "", 0)), []);
        }
        for permissions in ["rw-p", "rwxp", "r-xs", "---p"] {
            assert_eq!(clean_file_mappings(&smaps(permissions, file, 0)), [], "{permissions}");
        }
        assert_eq!(clean_file_mappings(""), []);
        let two = smaps("rw-p", file, 0) + &smaps("r--p", file, 0);
        assert_eq!(clean_file_mappings(&two).len(), 1);
    }

    #[test]
    fn program_runs_after_dropping_pages() {
        drop_code_pages();
        trim();
        let words: Vec<String> = (0..100).map(|n: u32| format!("{n:>5}")).collect();
        assert_eq!(words.concat().len(), 500);
    }
}
