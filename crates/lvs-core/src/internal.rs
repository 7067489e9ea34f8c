//! Items that the commands of lvs-tools share. They are not part of the public API, and any release may change them.
//!
//! This module only re-exports. Each item is defined in a private module of the layer that it belongs to.

pub use crate::ipvs::expiry::parse_for_sync;
#[cfg(feature = "sys")]
pub use crate::runtime::firewall::access::{AllowList, allow_list, remaining_drop};
#[cfg(feature = "sys")]
pub use crate::runtime::firewall::fixes::{UfwLine, iptables_program};
#[cfg(feature = "sys")]
pub use crate::runtime::firewall::placement::{Position, drops_unlisted_traffic, end_of_specific_rules};
#[cfg(feature = "sys")]
pub use crate::sys::kernel_version::KernelVersion;
#[cfg(feature = "sys")]
pub use crate::sys::keyboard_signals::without_keyboard_signals;
#[cfg(feature = "sys")]
pub use crate::sys::resolver::per_load::Lookups;
#[cfg(feature = "sys")]
pub use crate::sys::sleep::sleep;
