//! `auth_hmac`: signatures on the advertisements of an instance.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

/// The `auth_hmac` block of one instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthHmac {
    /// The keys by ID. A key in a file is missing here unless the configuration was loaded with its key files.
    pub keys: BTreeMap<u8, HmacKey>,
    /// The paths of the `file:` keys by ID, as written.
    pub key_files: BTreeMap<u8, String>,
    /// The ID of the key that signs.
    pub active_key: u8,
    /// Whether advertisements are signed, and whether unsigned ones are accepted.
    pub mode: HmacMode,
    /// The largest accepted clock difference. `None` stands for `anti_replay monotonic`, which ignores clocks.
    pub time_window: Option<Duration>,
}

impl AuthHmac {
    /// Creates a block with one key.
    pub fn new(id: u8, key: HmacKey, mode: HmacMode, time_window: Option<Duration>) -> Self {
        Self { keys: [(id, key)].into(), key_files: BTreeMap::new(), active_key: id, mode, time_window }
    }
}

/// Whether advertisements are signed and whether unsigned ones are accepted. The modes allow a gradual rollout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HmacMode {
    /// Verifies signatures, accepts unsigned advertisements, and does not sign.
    ReceiveOnly,
    /// Signs, and accepts unsigned advertisements.
    Permissive,
    /// Signs, and rejects unsigned advertisements.
    Enforce,
}

impl HmacMode {
    pub(crate) const ALL: [Self; 3] = [Self::Enforce, Self::Permissive, Self::ReceiveOnly];

    /// Returns the name used in the configuration.
    pub fn name(self) -> &'static str {
        match self {
            Self::ReceiveOnly => "receive-only",
            Self::Permissive => "permissive",
            Self::Enforce => "enforce",
        }
    }
}

/// A secret key. Its `Debug` output hides the value.
#[derive(Clone, PartialEq, Eq)]
pub struct HmacKey(Vec<u8>);

/// The reason why a text is not a key. The messages never contain the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HmacKeyError {
    /// The text after `hex:` is not an even number of hexadecimal digits.
    #[error("hex: must be followed by an even number of hexadecimal digits")]
    Hex,
    /// The key has an invalid length, given in bytes.
    #[error("it has {0} bytes, but must have 32 to 64")]
    Length(usize),
}

impl HmacKey {
    const LENGTHS: RangeInclusive<usize> = 32..=64;

    /// Parses a key that is given literally or as `hex:DIGITS`.
    ///
    /// # Errors
    /// Fails if the digits are invalid or the key does not have 32 to 64 bytes.
    pub fn parse(text: &[u8]) -> Result<Self, HmacKeyError> {
        let bytes = match text.strip_prefix(b"hex:") {
            Some(digits) => hex::decode(digits).map_err(|_| HmacKeyError::Hex)?,
            None => text.to_vec(),
        };
        if Self::LENGTHS.contains(&bytes.len()) {
            Ok(Self(bytes))
        } else {
            Err(HmacKeyError::Length(bytes.len()))
        }
    }

    /// Returns the secret bytes.
    pub fn expose(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Debug for HmacKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HmacKey(hidden)")
    }
}
