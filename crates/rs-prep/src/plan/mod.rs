//! Pure planning: the steps of `up`, `down` and `check --fix`, the state saved for `down`, and the boot files.

pub(crate) mod address_labels;
pub(crate) mod boot_changes;
pub(crate) mod boot_files;
pub(crate) mod down_steps;
pub(crate) mod fix;
pub(crate) mod saved_state;
pub(crate) mod up_steps;
pub(crate) mod up_validation;
