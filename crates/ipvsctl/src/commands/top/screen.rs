//! The state of the live display: how keys change it, and how it is drawn.

use std::fmt::Write;
use std::ops::Range;
use std::time::Duration;

use lvs_core::text::pluralize;

use crate::commands::top::columns::Frame;
use crate::commands::top::rates_and_sorting::{Row, Sort};

/// The display's state.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Screen {
    /// The terminal's width and height.
    pub size: (usize, usize),
    /// The order of rows.
    pub sort: Sort,
    /// Whether real servers are hidden.
    pub services_only: bool,
    /// The number of rows scrolled off the top.
    pub scroll: usize,
    /// Time between two samples.
    pub interval: Duration,
    /// Whether the help is shown instead of the table.
    pub help: bool,
}

/// The effect of a key press.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyAction {
    /// Draw a new frame.
    Redraw,
    /// The key is not bound.
    Ignore,
    /// Exit the program.
    Quit,
}

/// The lines reserved for the heading, the column titles and the key hints.
const RESERVED_LINES: usize = 3;
const KEYS: &str = "sort: n)ame a)ctive i)nactive c)onn/s p)kt/s b)ytes/s | s)ervices ?)help q)uit";
/// The help shown by `?`. It fits an 80x24 terminal.
const HELP: [&str; 19] = [
    "n a i    sort by name, active connections, inactive connections",
    "c p b    sort by new connections, packets, bytes per second",
    "s        show or hide the real servers",
    "j k      scroll down or up by one row (also the arrow keys)",
    "Space u  scroll down or up by one page (also the page keys)",
    "g G      go to the first or last row",
    "? h      show this help; any key closes it",
    "q        quit",
    "",
    "Weight   0 takes no new connections; for a service, the sum of its servers",
    "DOWN     tcpcheck has removed the server because its health check fails",
    "Active   established connections",
    "Inact    connections that are opening or closing, and all UDP flows",
    "Pers     clients that persistence binds to the server",
    "Conn/s   new connections per second",
    "Pkt/s    packets per second, both ways",
    "In B/s   bytes per second from clients",
    "Out B/s  bytes per second to clients; in direct routing the director sees none",
    "         K, M, G: thousands, millions, billions",
];

impl Screen {
    /// How many rows fit on the screen.
    fn capacity(&self) -> usize {
        self.size.1.saturating_sub(RESERVED_LINES).max(1)
    }

    /// Handles terminal input, which may hold several keys and escape sequences.
    pub(super) fn keys(&mut self, bytes: &[u8]) -> KeyAction {
        let mut action = KeyAction::Ignore;
        let mut rest = bytes;
        while !rest.is_empty() {
            let (key, length) = decode(rest);
            rest = &rest[length..];
            match self.key(key) {
                KeyAction::Quit => return KeyAction::Quit,
                KeyAction::Redraw => action = KeyAction::Redraw,
                KeyAction::Ignore => {}
            }
        }
        action
    }

    fn key(&mut self, key: u8) -> KeyAction {
        // Any key closes the help, and a bound key also performs its action.
        let was_help_shown = std::mem::take(&mut self.help);
        match key {
            b'?' | b'h' => self.help = !was_help_shown,
            b'q' | 0x03 | 0x04 => return KeyAction::Quit,
            b'n' => self.sort = Sort::Name,
            b'a' => self.sort = Sort::Active,
            b'i' => self.sort = Sort::Inactive,
            b'c' => self.sort = Sort::Connections,
            b'p' => self.sort = Sort::Packets,
            b'b' => self.sort = Sort::Bytes,
            b's' => self.services_only = !self.services_only,
            b'j' => self.scroll = self.scroll.saturating_add(1),
            b'k' => self.scroll = self.scroll.saturating_sub(1),
            b' ' => self.scroll = self.scroll.saturating_add(self.capacity()),
            b'u' => self.scroll = self.scroll.saturating_sub(self.capacity()),
            b'g' => self.scroll = 0,
            b'G' => self.scroll = usize::MAX,
            _ if was_help_shown => (),
            _ => return KeyAction::Ignore,
        }
        KeyAction::Redraw
    }

    /// Returns the output that draws a frame over the previous one, clearing the rest of each line.
    pub(super) fn draw(&mut self, rows: &[Row]) -> String {
        let width = self.size.0.saturating_sub(1);
        let frame = Frame::fitting(rows, width);
        self.scroll = self.scroll.min(rows.len().saturating_sub(self.capacity()));
        let shown = &rows[self.scroll..rows.len().min(self.scroll + self.capacity())];
        let mut out = String::from("\x1b[H");
        let mut put = |text: &str, style: &str| {
            // Writing to a String cannot fail.
            let _ = write!(out, "{style}{text}\x1b[0m\x1b[K\r\n");
        };
        put(clipped(&self.heading(rows, shown.len()), width), "");
        if self.help {
            HELP.iter().take(self.capacity() + 1).for_each(|line| put(clipped(line, width), ""));
        } else {
            put(&marked(clipped(&frame.title(), width), frame.sorted_by(self.sort)), "\x1b[7m");
            for row in shown {
                put(clipped(&frame.line(row), width), if row.server { "" } else { "\x1b[1m" });
            }
        }
        // The last line has no line break: it would move the whole screen up.
        let _ = write!(out, "\x1b[J\x1b[{};1H\x1b[2m{}\x1b[0m\x1b[K", self.size.1, clipped(KEYS, width));
        out
    }

    fn heading(&self, rows: &[Row], shown: usize) -> String {
        let services = rows.iter().filter(|r| !r.server).count();
        let active = rows.iter().filter(|r| !r.server).map(|r| r.active).sum::<u64>();
        let active = usize::try_from(active).unwrap_or(usize::MAX);
        let seconds = self.interval.as_secs_f64();
        let (services, active) = (pluralize(services, "service"), pluralize(active, "active connection"));
        let mut text = format!("ipvsctl top: {services}, {active}, every {seconds} s");
        if shown < rows.len() {
            let (first, last) = (self.scroll + 1, self.scroll + shown);
            let _ = write!(text, ", rows {first}-{last} of {}", rows.len());
        }
        text
    }
}

/// Highlights the sort column in the reverse-video header by making it bold and not reversed.
fn marked(title: &str, place: Range<usize>) -> String {
    let (start, end) = (place.start.min(title.len()), place.end.min(title.len()));
    if start >= end {
        return title.to_owned();
    }
    format!("{}\x1b[0;1m{}\x1b[0;7m{}", &title[..start], &title[start..end], &title[end..])
}

fn clipped(text: &str, width: usize) -> &str {
    // All displayed text is ASCII.
    text.get(..width).unwrap_or(text)
}

/// Decodes the first key in `bytes`, and returns it with its length. Arrow and page keys map to their letter
/// equivalents.
fn decode(bytes: &[u8]) -> (u8, usize) {
    let known: [(&[u8], u8); 9] = [
        (b"\x1b[A", b'k'),
        (b"\x1b[B", b'j'),
        (b"\x1bOA", b'k'),
        (b"\x1bOB", b'j'),
        (b"\x1b[5~", b'u'),
        (b"\x1b[6~", b' '),
        (b"\x1b[H", b'g'),
        (b"\x1b[F", b'G'),
        (b"\x1b", 0),
    ];
    let found = known.into_iter().find(|(sequence, _)| bytes.starts_with(sequence));
    found.map_or((bytes[0], 1), |(sequence, key)| match sequence {
        // Skip an unknown sequence as a whole: its letters are not keys.
        [0x1b] => (0, bytes.len()),
        _ => (key, sequence.len()),
    })
}
