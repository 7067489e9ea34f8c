//! Turns a file into text and back, so that its comments keep their bytes in any encoding.

use encoding_rs::mem::{decode_latin1, encode_latin1_lossy};
use lvs_core::conf;

const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";

/// How to write a file's text back.
#[derive(Clone, Copy)]
pub(super) struct Encoding {
    has_mark: bool,
    /// True for a file that is not UTF-8, such as one with comments in GBK. Each character then stands for one byte.
    is_bytewise: bool,
}

impl Encoding {
    /// Returns the text with the lines that a load sees. UTF-16 becomes UTF-8.
    pub(super) fn decode(bytes: &[u8]) -> (String, Self) {
        let has_mark = bytes.starts_with(UTF8_MARK);
        let is_utf16 = !has_mark && encoding_rs::Encoding::for_bom(bytes).is_some();
        let is_bytewise = !is_utf16 && std::str::from_utf8(bytes).is_err();

        let text = if is_bytewise {
            conf::decode(decode_latin1(bytes.strip_prefix(UTF8_MARK).unwrap_or(bytes)).as_bytes())
        } else {
            conf::decode(bytes)
        };
        (text, Self { has_mark, is_bytewise })
    }

    /// Reverses [`Self::decode`], for a text that has gained only ASCII.
    pub(super) fn encode(self, text: &str) -> Vec<u8> {
        let mark = if self.has_mark { UTF8_MARK } else { &[] };
        if self.is_bytewise {
            [mark, &encode_latin1_lossy(text)].concat()
        } else {
            [mark, text.as_bytes()].concat()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_keep_their_bytes() {
        for bytes in ["# 商店\r\n".as_bytes(), b"# \xc9\xcc\xb5\xea\n", b"\xef\xbb\xbf# shop\n"] {
            let (text, encoding) = Encoding::decode(bytes);
            assert!(text.starts_with("# "), "{text}");
            assert_eq!(encoding.encode(&text), bytes);
        }
    }
}
