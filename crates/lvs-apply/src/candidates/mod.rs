//! The files of `--edit`, `--rules` and `--options`, which are tested as private copies and only then installed.
//!
//! `host` finds where they belong, and `copies` takes them from the `args` or the `editor`. `install` replaces the
//! installed files, and keeps a `journal` while only one of them is new.

mod args;
mod copies;
mod editor;
mod error;
mod host;
mod install;
pub(crate) mod journal;

pub(crate) use args::Sources;
pub(crate) use copies::Candidates;
pub(crate) use editor::offers_another_edit;
pub(crate) use error::CandidateError;
pub(crate) use install::{Installation, lock};
