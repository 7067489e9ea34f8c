//! Lays out the rows of `top` as text. All columns fit in 80 characters, and narrower terminals show fewer.

use std::fmt::Write;
use std::ops::Range;

use crate::commands::top::rates_and_sorting::{Rates, Row, Sort};

/// A column of numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Column {
    Weight,
    Active,
    Inactive,
    Persistent,
    Connections,
    Packets,
    BytesIn,
    BytesOut,
}

use Column::{Active, BytesIn, BytesOut, Connections, Inactive, Packets, Persistent, Weight};

/// The columns of `--once` with their titles and widths. Scripts depend on this layout.
const COLUMNS: [(Column, &str, usize); 8] = [
    (Weight, "Weight", 7),
    (Active, "Active", 7),
    (Inactive, "Inact", 6),
    (Persistent, "Pers", 6),
    (Connections, "Conn/s", 7),
    (Packets, "Pkt/s", 6),
    (BytesIn, "In/s", 6),
    (BytesOut, "Out/s", 6),
];

/// The columns of the live display, whose titles include the units.
const SCREEN_COLUMNS: [(Column, &str, usize); 8] = [
    (Weight, "Weight", 6),
    (Active, "Active", 7),
    (Inactive, "Inact", 6),
    (Persistent, "Pers", 6),
    (Connections, "Conn/s", 7),
    (Packets, "Pkt/s", 6),
    (BytesIn, "In B/s", 7),
    (BytesOut, "Out B/s", 8),
];

/// The order in which columns are dropped to make room for names. Active connections are always shown.
const DROP_ORDER: [Column; 7] = [Persistent, Packets, BytesOut, BytesIn, Inactive, Weight, Connections];

const TITLE: &str = "Service / real server";
/// The minimum width of the name column with `--once`, which makes a row 79 characters wide.
const NAME_WIDTH: usize = 28;
const SCREEN_NAME_WIDTH: usize = 26;

/// A table layout: the width of the name column and the visible numeric columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Frame {
    names: usize,
    columns: Vec<(Column, &'static str, usize)>,
}

impl Frame {
    /// Returns the layout with all columns and untruncated names.
    pub(super) fn full(rows: &[Row]) -> Self {
        Self { names: longest(rows).max(NAME_WIDTH), columns: COLUMNS.into() }
    }

    /// Returns a layout that fits `width`. Columns are dropped before names are shortened, which could make them
    /// ambiguous.
    pub(super) fn fitting(rows: &[Row], width: usize) -> Self {
        let mut frame = Self { names: longest(rows).max(TITLE.len()), columns: SCREEN_COLUMNS.into() };
        for dropped in DROP_ORDER {
            if frame.width() <= width {
                break;
            }
            frame.columns.retain(|(column, ..)| *column != dropped);
        }
        // The name column gets the remaining width.
        let others = frame.width() - frame.names;
        let capacity = width.saturating_sub(others).max(10);
        frame.names =
            if frame.names > capacity { capacity } else { frame.names.max(SCREEN_NAME_WIDTH.min(capacity)) };
        frame
    }

    pub(super) fn width(&self) -> usize {
        self.names + self.columns.iter().map(|(_, _, width)| width).sum::<usize>()
    }

    /// Formats the header line.
    pub(super) fn title(&self) -> String {
        let names = self.names;
        let mut line = format!("{:names$}", without_middle(TITLE, names));
        for (_, title, width) in &self.columns {
            // Writing to a String cannot fail.
            let _ = write!(line, "{title:>width$}");
        }
        line
    }

    /// Returns the range of the header line that holds the title of the sort column.
    pub(super) fn sorted_by(&self, sort: Sort) -> Range<usize> {
        let mut end = self.names;
        let mut place = if sort == Sort::Name { 0..TITLE.len().min(end) } else { end..end };
        for (column, title, width) in &self.columns {
            end += width;
            if sorts(sort, *column) {
                // Sorting by bytes covers two adjacent columns.
                place = if place.is_empty() { end - title.len()..end } else { place.start..end };
            }
        }
        place
    }

    /// Formats one row, shortening its name if necessary.
    pub(super) fn line(&self, row: &Row) -> String {
        let names = self.names;
        let mut line = format!("{:names$}", without_middle(&format!("{}{}", indent(row), row.name), names));
        for (index, (column, _, width)) in self.columns.iter().enumerate() {
            // The marker replaces the first visible number, so that all columns keep their position.
            let text = if row.down && index == 0 { "DOWN".to_owned() } else { value(row, *column) };
            let _ = write!(line, "{text:>width$}");
        }
        line
    }
}

/// Returns true if `sort` orders by `column`.
fn sorts(sort: Sort, column: Column) -> bool {
    match sort {
        Sort::Name => false,
        Sort::Active => column == Active,
        Sort::Inactive => column == Inactive,
        Sort::Connections => column == Connections,
        Sort::Packets => column == Packets,
        Sort::Bytes => matches!(column, BytesIn | BytesOut),
    }
}

fn value(row: &Row, column: Column) -> String {
    let Rates { connections, packets, bytes_in, bytes_out } = row.rates;
    match column {
        Weight => count(row.weight),
        Active => count(row.active),
        Inactive => count(row.inactive),
        Persistent => count(row.persistent),
        Connections => rate(connections),
        Packets => rate(packets),
        BytesIn => rate(bytes_in),
        BytesOut => rate(bytes_out),
    }
}

/// The width of the longest name.
fn longest(rows: &[Row]) -> usize {
    rows.iter().map(|r| r.name.len() + indent(r).len()).max().unwrap_or(0)
}

fn indent(row: &Row) -> &'static str {
    if row.server { "  -> " } else { "" }
}

/// Shortens a name in the middle: servers differ at the end of their addresses.
fn without_middle(text: &str, width: usize) -> String {
    if text.len() <= width {
        return text.to_owned();
    }
    let tail = width / 2;
    let head = width - tail - 2;
    format!("{}..{}", &text[..head], &text[text.len() - tail..])
}

/// Formats a count in at most five characters: `99999`, `1.2M`, `340G`.
pub(super) fn count(n: u64) -> String {
    if n < 100_000 { n.to_string() } else { scaled(n as f64) }
}

/// Formats a rate in at most five characters: `0.5`, `12`, `1.2M`.
pub(super) fn rate(r: f64) -> String {
    if r > 0.0 && r < 9.95 {
        format!("{r:.1}")
    } else if r < 99_999.5 {
        format!("{r:.0}")
    } else {
        scaled(r)
    }
}

fn scaled(mut n: f64) -> String {
    for unit in ["K", "M", "G", "T", "P"] {
        n /= 1000.0;
        if n < 99.95 {
            return format!("{n:.1}{unit}");
        }
        if n < 999.5 {
            return format!("{n:.0}{unit}");
        }
    }
    "lots".to_owned()
}
