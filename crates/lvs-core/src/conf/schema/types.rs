//! The types that describe tools, keywords and blocks.

/// A tool that reads keepalived.conf.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Tool {
    /// ipvsctl.
    Ipvsctl,
    /// rs-prep.
    RsPrep,
    /// tcpcheck.
    Tcpcheck,
    /// vrrpd.
    Vrrpd,
}

impl Tool {
    /// The program's name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ipvsctl => "ipvsctl",
            Self::RsPrep => "rs-prep",
            Self::Tcpcheck => "tcpcheck",
            Self::Vrrpd => "vrrpd",
        }
    }
}

/// The level of support for a keyword.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// The listed tools implement the keyword.
    Used(&'static [Tool]),
    /// The keyword is accepted and has no effect.
    Ignored,
    /// The keyword would change behavior but is not implemented. The text describes the difference.
    Unsupported(&'static str),
    /// The keyword is an old name for another keyword of the same block. Holds the current name.
    Old(&'static str),
    /// The keyword is not valid in current keepalived. The text says what to do instead.
    Foreign(&'static str),
}

impl Status {
    /// Returns true if `tool` implements the keyword.
    pub fn is_used_by(self, tool: Tool) -> bool {
        matches!(self, Self::Used(tools) if tools.contains(&tool))
    }
}

/// A keyword of a block.
#[derive(Clone, Copy, Debug)]
pub struct Keyword {
    /// The keyword as it appears in the configuration.
    pub name: &'static str,
    /// The argument synopsis, such as `N`, `[on|off]` or `IP [PORT]`. `...` allows any number of further arguments.
    pub takes: &'static str,
    /// The description for the manual, including the default, without a final period.
    pub about: &'static str,
    /// The level of support for the keyword.
    pub status: Status,
    /// The block that the keyword opens, if any.
    pub block: Option<&'static Block>,
}

/// The keywords that are allowed in one kind of block.
#[derive(Debug)]
pub struct Block {
    /// The block's name in findings: its keyword, or `the top level`.
    pub name: &'static str,
    /// The allowed keywords, in groups. Empty for a list block, whose lines are values.
    pub keywords: &'static [&'static [Keyword]],
}

impl Block {
    /// Creates a list block, whose lines are values instead of keywords.
    pub(super) const fn list(name: &'static str) -> Self {
        Self { name, keywords: &[] }
    }

    /// Iterates over the block's keywords.
    pub fn iter(&self) -> impl Iterator<Item = &'static Keyword> + use<> {
        self.keywords.iter().flat_map(|k| k.iter())
    }

    /// Looks up a keyword by name.
    pub fn find(&self, name: &str) -> Option<&'static Keyword> {
        self.iter().find(|k| k.name == name)
    }
}

impl Keyword {
    pub(super) const fn used(
        tools: &'static [Tool],
        name: &'static str,
        takes: &'static str,
        about: &'static str,
    ) -> Self {
        Self { name, takes, about, status: Status::Used(tools), block: None }
    }

    pub(super) const fn ignored(name: &'static str, takes: &'static str, about: &'static str) -> Self {
        Self { name, takes, about, status: Status::Ignored, block: None }
    }

    pub(super) const fn unsupported(
        name: &'static str,
        takes: &'static str,
        about: &'static str,
        differs: &'static str,
    ) -> Self {
        Self { name, takes, about, status: Status::Unsupported(differs), block: None }
    }

    pub(super) const fn old(name: &'static str, of: &'static str, takes: &'static str) -> Self {
        Self { name, takes, about: "", status: Status::Old(of), block: None }
    }

    pub(super) const fn with(mut self, block: &'static Block) -> Self {
        self.block = Some(block);
        self
    }

    /// Returns the minimum and maximum number of arguments.
    pub fn words(&self) -> (usize, usize) {
        let (mut least, mut most, mut depth) = (0, 0, 0);
        for word in self.takes.split_ascii_whitespace() {
            if word == "..." {
                return (least, usize::MAX);
            }
            let count = |bracket| word.bytes().filter(|b| *b == bracket).count();
            depth += count(b'[');
            most += 1;
            least += usize::from(depth == 0);
            depth -= count(b']');
        }
        (least, most)
    }
}

/// Declares a keyword that only vrrpd uses.
pub(super) const fn keyword(name: &'static str, takes: &'static str, about: &'static str) -> Keyword {
    Keyword::used(VRRP, name, takes, about)
}

pub(super) const ALL: &[Tool] = &[Tool::Ipvsctl, Tool::RsPrep, Tool::Tcpcheck, Tool::Vrrpd];

pub(super) const DAEMONS: &[Tool] = &[Tool::Tcpcheck, Tool::Vrrpd];

pub(super) const VRRP: &[Tool] = &[Tool::Vrrpd];

pub(super) const LVS: &[Tool] = &[Tool::Ipvsctl, Tool::RsPrep, Tool::Tcpcheck];

pub(super) const TABLE: &[Tool] = &[Tool::Ipvsctl, Tool::Tcpcheck];

pub(super) const CHECK: &[Tool] = &[Tool::Tcpcheck];
