//! Limits on the size and nesting of a configuration, and on the number of findings.

pub(super) const MAX_FILES: usize = 10_000;

/// The maximum size of one configuration file, in bytes.
pub const MAX_FILE_BYTES: usize = 40 << 20;

/// Limits the total size of all files and expanded text.
pub(super) const MAX_TOTAL_BYTES: usize = 4 * MAX_FILE_BYTES;

/// Limits the length of a line, before and after expansion.
pub(super) const MAX_LINE_BYTES: usize = 1 << 20;

/// Limits memory use: each word takes several times its own length.
pub(super) const MAX_WORDS: usize = 4_000_000;

/// Reading stops after this many unmatched braces, unclosed quotes and open blocks.
pub(super) const MAX_SYNTAX_ERRORS: usize = 10_000;

/// The maximum number of generated lines plus `$NAME` substitutions. Nested `~SEQ` and `~LST` repetitions multiply,
/// and the size limits do not catch empty lines or values.
pub(super) const MAX_GENERATED_LINES: usize = 1_000_000;

/// The maximum nesting depth of includes.
pub(super) const MAX_INCLUDE_DEPTH: usize = 16;

/// The maximum nesting depth of blocks, which bounds recursion over the tree.
pub(super) const MAX_BLOCK_DEPTH: usize = 32;

/// The maximum nesting depth of `$NAME` definitions that use other definitions.
pub(super) const MAX_DEFINITION_DEPTH: usize = 256;

/// The maximum number of substitutions per line. Definitions that use another one twice grow exponentially, and a
/// length limit does not stop that if their values are empty.
pub(super) const MAX_SUBSTITUTIONS_PER_LINE: usize = 10_000;

/// The maximum nesting depth of `~SEQ` and `~LST` repetitions and multi-line `$NAME` definitions.
pub(super) const MAX_EXPANSION_DEPTH: usize = 32;

/// The maximum number of VIPs across all instances.
pub(super) const MAX_VIPS: usize = 200_000;

/// The maximum number of services in a group. Each address is one service.
pub(super) const MAX_GROUP_ADDRESSES: usize = 65_536;

/// The maximum number of real servers in the IPVS table, counted once per service.
pub(super) const MAX_TABLE_ENTRIES: usize = 500_000;

/// Limits the stored findings, so that garbage input cannot exhaust memory.
pub(super) const MAX_FINDINGS: usize = 5_000;

/// Only this many unknown keywords get a suggestion, which takes a search of all keywords.
pub(super) const MAX_SUGGESTIONS: usize = 200;

/// Reading stops after this many unknown keywords. A template may repeat one in each of many real servers.
pub(super) const MAX_UNKNOWN_KEYWORDS: usize = 250_000;
