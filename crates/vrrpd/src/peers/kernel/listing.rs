//! Reads the kernel's connection table without skipping entries.
//!
//! Before Linux 6.14, the kernel finds each page of the listing by counting entries from the start. That takes time
//! proportional to the square of the table's size, and for each earlier entry that expires meanwhile, a later one is
//! skipped. The entries are in the order of a hash, so the reader can go back by the proportion that the table shrank.
//!
//! Since Linux 7.1, the kernel resizes the hash table with its load, which changes that order. The reader then starts again.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek, SeekFrom};
use std::time::Duration;

use lvs_core::ipvs::connection::{PATH, next_line};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::{clock, file};
use lvs_core::time::Time;

/// The same table with one more column, which shows whether this host has scheduled an entry or received it.
const PATH_WITH_ORIGINS: &str = "/proc/net/ip_vs_conn_sync";
/// Holds a page of any architecture, so that the buffer runs empty exactly when the kernel has to count again.
const BUFFER_BYTES: usize = 64 * 1024;
/// This many slow reads in a row show a kernel that counts from the start, and a table large enough for that to matter.
const SLOW_READS: u32 = 8;
/// A read is slow if it takes this multiple of the fastest one. Going back costs a newer kernel much and gains nothing.
const SLOW_READ_FACTOR: u32 = 10;
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// The pause between two checks of the table's size is at least this multiple of a check's duration.
const CHECK_PAUSE_FACTOR: u32 = 4;
/// On a table that changes faster than it can be read, going back must end: after this multiple of its size.
const MAX_REREAD_FACTOR: u64 = 2;
/// How often a pass starts again because the hash table was resized.
const MAX_RESTARTS: u32 = 3;

/// A place in the listing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Position {
    lines: u64,
    bytes: u64,
}

impl Position {
    /// Returns a place that is not behind this one's entry after the table has shrunk from `before` to `after` entries.
    fn after_shrinking(self, before: u64, after: u64) -> Self {
        // How many of the expired entries were in front is random. This is four standard deviations.
        let margin = 2 * (before - after).isqrt();
        let lines = (self.lines * after / before).saturating_sub(margin + 1);
        Self { lines, bytes: self.bytes * lines / self.lines.max(1) }
    }
}

/// One pass over the connection table. Entries may appear more than once.
pub(in crate::peers) struct Listing {
    table: BufReader<File>,
    line: Vec<u8>,
    position: Position,
    fastest_read: Duration,
    slow_reads: u32,
    /// The position and the size of the table at the last check.
    checkpoint: Option<(Position, u64)>,
    next_check: Time,
    reread_lines: u64,
    count_buckets: fn() -> io::Result<u32>,
    /// The size of the hash table when the reader was at the start.
    buckets: u32,
    restarts: u32,
    /// False if entries may have been skipped.
    pub(in crate::peers) is_exact: bool,
}

impl Listing {
    pub(in crate::peers) fn open() -> io::Result<Self> {
        Self::new(file::open(PATH)?, count_buckets)
    }

    /// Starts a pass whose lines must go through [`split_origin`].
    pub(in crate::peers) fn open_with_origins() -> io::Result<Self> {
        Self::new(file::open(PATH_WITH_ORIGINS)?, count_buckets)
    }

    fn new(table: File, count_buckets: fn() -> io::Result<u32>) -> io::Result<Self> {
        Ok(Self {
            table: BufReader::with_capacity(BUFFER_BYTES, table),
            line: Vec::new(),
            position: Position::default(),
            fastest_read: Duration::MAX,
            slow_reads: 0,
            checkpoint: None,
            next_check: Time::ZERO,
            reread_lines: 0,
            count_buckets,
            buckets: count_buckets()?,
            restarts: 0,
            is_exact: true,
        })
    }

    /// Returns the number of lines in front of the next one.
    pub(in crate::peers) fn lines(&self) -> u64 {
        self.position.lines
    }

    /// Returns true if the kernel has already produced the next line.
    pub(in crate::peers) fn has_buffered_lines(&self) -> bool {
        !self.table.buffer().is_empty()
    }

    /// Returns the next line, or `None` at the end.
    pub(in crate::peers) fn next_line(&mut self) -> io::Result<Option<Cow<'_, str>>> {
        if self.table.buffer().is_empty() && self.is_exact {
            self.read_page()?;
        }
        let line = next_line(&mut self.table, &mut self.line)?;
        self.position.lines += 1;
        self.position.bytes += line.as_ref().map_or(0, |line| line.len() as u64);
        Ok(line)
    }

    fn read_page(&mut self) -> io::Result<()> {
        let started = clock::now();
        let is_end = self.table.fill_buf()?.is_empty();
        let now = clock::now();
        if is_end {
            let buckets = (self.count_buckets)()?;
            if buckets != self.buckets {
                return self.restart(buckets);
            }
        }
        if self.slow_reads < SLOW_READS {
            self.fastest_read = self.fastest_read.min(now - started);
            let is_slow = now - started > self.fastest_read * SLOW_READ_FACTOR;
            self.slow_reads = if is_slow { self.slow_reads + 1 } else { 0 };
        } else if is_end || now >= self.next_check {
            let size = table_size()?;
            let end = clock::now();
            self.next_check = end + ((end - now) * CHECK_PAUSE_FACTOR).max(MIN_CHECK_INTERVAL);
            if let Some((position, before)) = self.checkpoint.filter(|(_, before)| size < *before) {
                self.go_back(position.after_shrinking(before, size), before)?;
            }
            self.checkpoint = Some((self.position, size));
        }
        Ok(())
    }

    fn restart(&mut self, buckets: u32) -> io::Result<()> {
        self.is_exact = self.restarts < MAX_RESTARTS;
        if self.is_exact {
            self.table.rewind()?;
            (self.position, self.checkpoint) = (Position::default(), None);
            (self.buckets, self.restarts) = (buckets, self.restarts + 1);
        }
        Ok(())
    }

    fn go_back(&mut self, to: Position, size: u64) -> io::Result<()> {
        self.is_exact = self.reread_lines <= MAX_REREAD_FACTOR * size;
        if self.is_exact {
            self.reread_lines += self.position.lines.saturating_sub(to.lines);
            self.table.seek(SeekFrom::Start(to.bytes))?;
            let rest_of_line = self.table.skip_until(b'\n')?;
            self.position = Position { lines: to.lines + 1, bytes: to.bytes + rest_of_line as u64 };
        }
        Ok(())
    }
}

/// Returns a line without its origin, and true if this host has scheduled the entry itself.
pub(in crate::peers) fn split_origin(line: &str) -> (String, bool) {
    let is_local = line.contains(" LOCAL ");
    (line.replacen(if is_local { " LOCAL " } else { " SYNC " }, " ", 1), is_local)
}

/// Returns the current size of the kernel's hash table.
fn count_buckets() -> io::Result<u32> {
    let mut client = Client::open().map_err(io::Error::other)?;
    Ok(client.info().map_err(io::Error::other)?.connection_table_size)
}

/// Returns the number of entries in the connection table, according to the counters of all real servers.
pub(in crate::peers) fn table_size() -> io::Result<u64> {
    let mut client = Client::open().map_err(io::Error::other)?;
    let (mut keys, mut size) = (Vec::new(), 0);
    client.services(|service| keys.push(service.key)).map_err(io::Error::other)?;
    for key in &keys {
        let counted = client.servers(key, |server| {
            size += [server.active, server.inactive, server.persistent].map(u64::from).iter().sum::<u64>();
        });
        counted.map_err(io::Error::other)?;
    }
    Ok(size)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::io::Write;

    use super::*;

    thread_local! {
        static BUCKETS: Cell<u32> = const { Cell::new(4096) };
    }

    #[test]
    fn a_resize_repeats_the_pass_and_constant_resizing_is_reported() {
        for (resizes, passes, is_exact) in [(0, 1, true), (1, 2, true), (9, 4, false)] {
            let mut table = tempfile::tempfile().unwrap();
            table.write_all(b"first\nlast\n").unwrap();
            table.rewind().unwrap();
            let mut listing = Listing::new(table, || Ok(BUCKETS.get())).unwrap();
            let mut begun = 0;
            while let Some(line) = listing.next_line().unwrap() {
                begun += u32::from(line.starts_with("first"));
                if begun <= resizes {
                    BUCKETS.set(BUCKETS.get() + 1);
                }
            }
            assert_eq!((begun, listing.is_exact), (passes, is_exact), "{resizes} resizes");
        }
    }

    #[test]
    fn the_reader_goes_back_by_the_expired_entries_in_front_of_it_and_a_margin() {
        let half = Position { lines: 50_000, bytes: 50_000 * 68 };
        assert_eq!(half.after_shrinking(100_000, 98_400), Position { lines: 49_119, bytes: 49_119 * 68 });
        assert_eq!(half.after_shrinking(100_000, 0), Position::default());
        assert_eq!(Position::default().after_shrinking(1, 0), Position::default());
    }
}
