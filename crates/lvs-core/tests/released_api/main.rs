//! Programs written against each release of lvs-core. The test is that they still compile.
//!
//! `scripts/lab/record-api` generates one for a release. An error in one of these files means that a change broke the
//! public API: undo the break, or keep the old name in `src/compat.rs`.

#![allow(warnings, unsafe_code, clippy::all, reason = "generated code that is compiled but never run")]

// Version 0.2.0. Its API includes that of 0.1.0.
include!("4ef773bb.rs");
// The first build of version 0.3.0.
include!("9a0736b7.rs");
// Version 0.5.0. Its API includes that of 0.4.0, 0.3.1 and the later builds of 0.3.0: f70c41fb, bb86acb5, f7a29162, 8c8b660a
// and fe7e0d47.
include!("8bdc1ff0.rs");
// Version 0.6.0.
include!("v0_6_0.rs");
