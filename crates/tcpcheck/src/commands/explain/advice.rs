//! The hints of `tcpcheck explain`, which name only the settings that the director's setup has.

/// Where the checks are defined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Setup {
    /// In the check blocks of a keepalived.conf.
    Conf,
    /// In the options of a daemon that watches a saved table.
    Table,
}

impl Setup {
    /// Returns the name of the setting that limits an attempt.
    pub(super) fn timeout_setting(self) -> &'static str {
        match self {
            Self::Conf => "connect_timeout",
            Self::Table => "--timeout",
        }
    }

    pub(super) fn for_redirect(self) -> &'static str {
        match self {
            Self::Conf => {
                "A browser follows this redirect, but the check does not: use the target path, or accept the status with status_code."
            }
            Self::Table => {
                "A browser follows this redirect, but the check does not: use the target path, or add --check-status 200-399."
            }
        }
    }

    pub(super) fn for_address_as_host(self) -> &'static str {
        match self {
            Self::Conf => {
                "A browser sends the site's name in the Host header, but this check sends an address: write virtualhost NAME."
            }
            Self::Table => {
                "A browser sends the site's name, but this check sends an address: put the name into the URL of --check VIP:PORT=URL."
            }
        }
    }

    /// Returns `None` if the name in the Host header is always sent as SNI too.
    pub(super) fn for_missing_server_name(self) -> Option<&'static str> {
        (self == Self::Conf).then_some(
            "A browser also sends the name in the TLS handshake (SNI): write enable_sni beside virtualhost.",
        )
    }

    pub(super) fn for_refused_query(self) -> &'static str {
        match self {
            Self::Conf => {
                "An authoritative server refuses names outside its own zones: write name ZONE in the DNS_CHECK."
            }
            Self::Table => {
                "An authoritative server refuses names outside its own zones: write --check VIP:PORT=dns:///ZONE."
            }
        }
    }
}
