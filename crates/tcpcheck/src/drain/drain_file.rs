//! Loads the file of `--drain-file`.

use std::io;
use std::path::Path;

use anyhow::anyhow;
use log::Level;
use lvs_core::conf::{Config, decode};
use lvs_core::sys::file::read_input;
use lvs_core::text::plain;

use crate::drain::drain_list::{self, DrainList};
use crate::log_lines::LogLines;

/// Loads the drain file and returns it with messages about lines that have no effect. A missing file drains no server.
pub(crate) fn load(path: &Path, config: &Config) -> anyhow::Result<(DrainList, LogLines)> {
    let name = path.display();
    let text = match read_input(path, drain_list::MAX_FILE_BYTES) {
        Ok(bytes) => decode(&bytes),
        Err(e) if e.kind() == io::ErrorKind::NotFound => {
            let note = format!("{name}: no such file: no server is drained");
            return Ok((DrainList::default(), vec![(Level::Warn, note)]));
        }
        Err(e) => return Err(anyhow!("{name}: {e}; make it a text file that root can read, or remove it")),
    };
    let (drains, invalid) = DrainList::parse(&text);
    let invalid = invalid
        .into_iter()
        .map(|(line, why)| (Level::Error, format!("{name}:{line}: {}", plain(why.to_string()))));
    let unknown = drains.unknown(config).take(drain_list::MAX_REPORTED_LINES);
    let unknown = unknown
        .map(|d| (Level::Warn, format!("{name}: {d}: no configured virtual server has this real server")));
    let notes = invalid.chain(unknown).collect();
    Ok((drains, notes))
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
            let (drains, notes) = load(&path, &Config::default()).unwrap();
            assert_eq!(drains.to_string(), "10.0.0.2\n10.0.0.1:80\n", "{how}");
            let invalid = notes.iter().filter(|(level, _)| *level == Level::Error).map(|(_, text)| text);
            assert!(
                invalid.clone().count() == 1 && invalid.clone().all(|t| t.contains(":3: ")),
                "{how}: {notes:?}"
            );
        }
    }
}
