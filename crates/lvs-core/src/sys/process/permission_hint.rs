//! Hints for permission errors.

use nix::unistd::geteuid;

/// Returns a hint to append to a permission error. Root in a container or user namespace is not advised to become root.
pub fn permission_hint() -> &'static str {
    hint_for(geteuid().is_root())
}

fn hint_for(root: bool) -> &'static str {
    if root {
        "root lacks this capability here: run it outside of this container or user namespace, or grant the capability"
    } else {
        "run this as root"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn root_is_not_advised_to_become_root() {
        assert_eq!(hint_for(false), "run this as root");
        assert!(!hint_for(true).contains("as root"));
    }
}
