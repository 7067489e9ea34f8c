//! One module per subcommand, plus the shared VIP arguments. The decisions are made in `plan`,
//! `checks` and `probe`.

pub(crate) mod check;
pub(crate) mod down;
pub(crate) mod heal;
pub(crate) mod persist;
pub(crate) mod persist_default;
pub(crate) mod persist_option;
pub(crate) mod probe;
pub(crate) mod probe_paths;
pub(crate) mod unpersist;
pub(crate) mod up;
pub(crate) mod vip_args;
