//! Makes the kernel's sender report a connection at its next packet, instead of at every fiftieth.

use std::io::{self, Write};

use lvs_core::sys::file::{self, Open};
use lvs_protocol::ipvs_sysctl::IpvsSysctl::{SyncRefreshPeriod, SyncThreshold};

use super::refresh_period;

/// A busy connection is reported again after this many seconds.
const REFRESH_SECONDS: i32 = 4;
/// With a period of 0 and a refresh period, the kernel ignores the threshold. It then holds this mark and the two
/// original numbers, so that the change can be undone after a crash.
const MARK: u32 = 0x7000_0000;
const BITS: u32 = 14;
const LIMIT: u32 = 1 << BITS;

/// Changes `sync_threshold` and `sync_refresh_period` until [`restore`] is called. A refresh period or extreme values that
/// the administrator has chosen stay.
pub(in crate::peers) fn change() -> io::Result<()> {
    let period = SyncRefreshPeriod.read().map_err(io::Error::other)?;
    if period != Some(0) && !refresh_period::is_ours() {
        return Ok(());
    }
    let Some(marked) = mark(read()?) else { return Ok(()) };
    write([marked, 0])?;
    SyncRefreshPeriod.write(REFRESH_SECONDS).map_err(io::Error::other)
}

/// Undoes the change of this run or an earlier one. A threshold that someone else has set stays.
pub(in crate::peers) fn restore() {
    let Some(original) = read().ok().and_then(unmark) else { return };
    if let Err(e) = SyncRefreshPeriod.write(0).map_err(io::Error::other).and_then(|()| write(original)) {
        log::warn!("cannot restore net.ipv4.vs.sync_threshold after the handover: {e}");
    }
}

fn mark([threshold, period]: [u32; 2]) -> Option<u32> {
    if threshold < LIMIT && period < LIMIT { Some(MARK | (threshold << BITS) | period) } else { None }
}

fn unmark([marked, period]: [u32; 2]) -> Option<[u32; 2]> {
    if marked & MARK == MARK && period == 0 { Some([(marked >> BITS) % LIMIT, marked % LIMIT]) } else { None }
}

fn read() -> io::Result<[u32; 2]> {
    let text = file::read_to_string(SyncThreshold.path())?;
    let numbers: Vec<u32> = text.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    numbers.try_into().map_err(|_| io::ErrorKind::InvalidData.into())
}

fn write([threshold, period]: [u32; 2]) -> io::Result<()> {
    Open::write().open(SyncThreshold.path())?.write_all(format!("{threshold} {period}").as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_marked_threshold_is_restored() {
        for original in [[3, 50], [0, 0], [LIMIT - 2, LIMIT - 1]] {
            assert_eq!(unmark([mark(original).unwrap(), 0]), Some(original));
            assert_eq!(unmark(original), None);
        }
        assert_eq!(mark([3, LIMIT]), None);
    }
}
