//! Loads the file of `--drain-file`.

use std::io;
use std::path::Path;

use anyhow::{bail, ensure};
use log::Level;
use lvs_core::conf::{Config, decode};
use lvs_core::sys::file::read_input;
use lvs_core::text::plain;

use crate::drain::drain_list::{self, DrainList};
use crate::log_lines::LogLines;

/// The contents of the drain file.
#[derive(Default)]
pub(crate) struct DrainFile {
    name: String,
    is_missing: bool,
    drains: DrainList,
    /// A message for each invalid line.
    errors: Vec<String>,
}

impl DrainFile {
    /// Reads the file for a start, which skips invalid lines. A missing file drains no server.
    pub(crate) fn read(path: &Path) -> anyhow::Result<Self> {
        let name = path.display().to_string();
        let text = match read_input(path, drain_list::MAX_FILE_BYTES) {
            Ok(bytes) => decode(&bytes),
            Err(e) if e.kind() == io::ErrorKind::NotFound => {
                return Ok(Self { name, is_missing: true, ..Self::default() });
            }
            Err(e) => bail!("{name}: {e}; make it a text file that root can read, or remove it"),
        };
        let (drains, invalid) = DrainList::parse(&text);
        let errors = invalid.iter().map(|(line, why)| format!("{name}:{line}: {}", plain(why.to_string())));
        Ok(Self { errors: errors.collect(), name, is_missing: false, drains })
    }

    /// Reads the file for a reload, which fails on any invalid line.
    pub(crate) fn read_valid(path: &Path) -> anyhow::Result<Self> {
        let file = Self::read(path)?;
        ensure!(file.errors.is_empty(), file.errors.join("\n"));
        Ok(file)
    }

    /// Returns messages about the lines that have no effect with this configuration.
    pub(crate) fn notes(&self, config: &Config) -> LogLines {
        let name = &self.name;
        if self.is_missing {
            return vec![(Level::Warn, format!("{name}: no such file: no server is drained"))];
        }
        let mut notes: LogLines = self.errors.iter().map(|error| (Level::Error, error.clone())).collect();
        for server in self.drains.unknown(config).take(drain_list::MAX_REPORTED_LINES) {
            notes.push((
                Level::Warn,
                format!("{name}: {server}: no configured virtual server has this real server"),
            ));
        }
        notes
    }

    /// Returns the drains that replace `old`. A file with invalid lines resumes nothing, because they may be meant for any server.
    pub(crate) fn replace(self, old: &DrainList) -> DrainList {
        if self.errors.is_empty() {
            self.drains.with_rolls_of(old).with_evacuations_of(old)
        } else {
            self.drains.with_all_of(old)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drain_file_accepts_common_encodings() {
        let text = "# au\u{df}er Dienst\n10.0.0.1:80 # Platte\nnonsense\n10.0.0.2\n";
        let utf16 = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        let latin1: Vec<u8> = text.chars().map(|c| u8::try_from(u32::from(c)).unwrap()).collect();
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("drained");
        for (how, bytes) in [
            ("UTF-8", text.as_bytes().to_vec()),
            ("UTF-8 with BOM", [b"\xef\xbb\xbf", text.as_bytes()].concat()),
            ("Latin-1", latin1),
            ("UTF-16", [vec![0xff, 0xfe], utf16(u16::to_le_bytes)].concat()),
            ("UTF-16 big-endian", [vec![0xfe, 0xff], utf16(u16::to_be_bytes)].concat()),
            ("CR LF", text.replace('\n', "\r\n").into_bytes()),
            ("CR", text.replace('\n', "\r").into_bytes()),
        ] {
            std::fs::write(&path, bytes).unwrap();
            let file = DrainFile::read(&path).unwrap();
            let notes = file.notes(&Config::default());
            assert_eq!(file.drains.to_string(), "10.0.0.2\n10.0.0.1:80\n", "{how}");
            let invalid = notes.iter().filter(|(level, _)| *level == Level::Error).map(|(_, text)| text);
            assert!(
                invalid.clone().count() == 1 && invalid.clone().all(|t| t.contains(":3: ")),
                "{how}: {notes:?}"
            );
        }
    }
}
