//! The files of `--edit`, `--rules` and `--options`, which are tested as private copies and only then installed.
//!
//! `host` finds where they belong, and `copies` takes them from the `args` or the `editor`, which also shows
//! `annotations`, or `templates` on a new director. Each copy has its `provenance`. `install` replaces the installed files,
//! and keeps a `journal` while only one of them is new.

mod annotations;
mod args;
mod copies;
mod editor;
mod error;
mod host;
mod install;
pub(crate) mod journal;
mod provenance;
mod templates;

pub(crate) use args::Sources;
pub(crate) use copies::Candidates;
pub(crate) use error::CandidateError;
pub(crate) use host::has_editable_rules;
pub(crate) use install::{Installation, lock};
