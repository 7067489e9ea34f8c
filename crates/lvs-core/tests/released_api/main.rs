//! Programs written against each release of lvs-core. The test is that they still compile.
//!
//! `scripts/lab/record-api` generates one for a release. An error in one of these files means that a change broke the
//! public API: undo the break, or keep the old name in `src/compat.rs`.

#![allow(warnings, unsafe_code, clippy::all, reason = "generated code that is compiled but never run")]

// Version 0.2.0. Its API includes that of 0.1.0.
include!("4ef773bb.rs");
// The builds of version 0.3.0. The recording of the last one, fe7e0d47, is identical to that of 8c8b660a.
include!("9a0736b7.rs");
include!("f7a29162.rs");
include!("8c8b660a.rs");
