//! A program written against the latest release of lvs-core. The test is that it still compiles.
//!
//! `scripts/lab/record-api` generates it. An error in that file means that a change broke the
//! public API: undo the break, or keep the old name in `src/compat.rs`.

#![allow(warnings, unsafe_code, clippy::all, reason = "generated code that is compiled but never run")]

// Version 0.9.0. Its API equals that of commit 6679e841, and includes that of every earlier release.
include!("v0_9_0.rs");
