//! File access that is safe for a privileged process.
//!
//! Every path is resolved one component at a time with `openat(O_NOFOLLOW)`, so the checks cannot be raced and need no `openat2`.
//! Links of root and of the calling user are followed. Another user's link is followed only to a file that this user could access
//! in the same way. Pipes and devices are opened only where the caller expects them, and never when another user supplied them.
//!
//! A rejected path yields an [`std::io::Error`] that wraps an `UnsafePath`. `scripts/lab/layers` checks that the commands use this module
//! instead of `std::fs`.

mod acl;
mod directory;
mod fifo_and_socket;
mod open;
mod read;
mod replace;
mod resolve;
mod trust_policy;

pub(crate) use acl::has_acl;
pub use directory::{create_dirs, create_run_dir, list_dir, remove, remove_dir, rename, symlink};
pub(crate) use fifo_and_socket::{bind_socket, create_fifo, pin_file, pin_socket};
pub use open::{Open, open};
pub use read::{read, read_input, read_limited, read_state, read_to_string};
pub use replace::{replace_contents, replace_file, replace_private_run_file, replace_run_file, write_output};

#[cfg(test)]
mod tests;
