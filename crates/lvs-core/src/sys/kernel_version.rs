//! The version of the running kernel.

use std::fmt;

use super::file;

/// The first two numbers of a Linux release. Newer versions compare as greater.
///
/// A distribution's kernel may have features of later versions, so a comparison proves only that a feature is present.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KernelVersion {
    major: u32,
    minor: u32,
}

impl KernelVersion {
    /// Returns the version `major.minor`.
    pub const fn new(major: u32, minor: u32) -> Self {
        Self { major, minor }
    }

    /// Returns the version of the running kernel, or `None` if it cannot be read.
    pub fn running() -> Option<Self> {
        Self::parse(&file::read_to_string("/proc/sys/kernel/osrelease").ok()?)
    }

    /// Returns true if IPVS drops a server's connections when the server is removed while `expire_nodest_conn` is on.
    /// Older kernels drop each one at its next packet.
    pub fn flushes_removed_servers(self) -> bool {
        self >= Self::new(5, 9)
    }

    /// Parses a release as `uname -r` prints it, such as `4.18.0-553.el8.x86_64`.
    fn parse(release: &str) -> Option<Self> {
        let (major, rest) = release.split_once('.')?;
        let minor = rest.split(|c: char| !c.is_ascii_digit()).next()?;
        Some(Self::new(major.parse().ok()?, minor.parse().ok()?))
    }
}

impl fmt::Display for KernelVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_are_parsed_up_to_their_second_number() {
        for (release, version) in [
            ("4.18.0-553.el8.x86_64\n", Some("4.18")),
            ("7.2-rc1", Some("7.2")),
            ("6.12+unreleased", Some("6.12")),
            ("5.9\n", Some("5.9")),
            ("6", None),
            ("six.one", None),
            ("", None),
        ] {
            let parsed = KernelVersion::parse(release).map(|version| version.to_string());
            assert_eq!(parsed.as_deref(), version, "{release}");
        }
    }

    #[test]
    fn versions_compare_by_number() {
        assert!(KernelVersion::new(4, 18) < KernelVersion::new(5, 9));
        assert!(KernelVersion::new(5, 9) < KernelVersion::new(5, 10));
    }

    #[test]
    fn the_running_kernel_has_a_version() {
        assert!(KernelVersion::running() > Some(KernelVersion::new(2, 6)));
    }
}
