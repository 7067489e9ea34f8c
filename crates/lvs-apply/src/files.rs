//! Notices an edit of the files between the start of the tests and the reload.

use std::path::PathBuf;

use lvs_core::conf::schema::Tool;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::sys::file;
use lvs_protocol::options_file::{self, Daemon, Presence, QueryError};

const DAEMONS: [Daemon; 2] = [Daemon::Tcpcheck, Daemon::Vrrpd];

/// The files that a reload would read, with their contents at one moment.
pub(crate) struct Files {
    paths: Paths,
    contents: Contents,
}

#[derive(Default)]
struct Paths {
    configs: Vec<PathBuf>,
    inputs: Vec<PathBuf>,
}

#[derive(PartialEq)]
struct Contents {
    options: [Vec<String>; 2],
    /// The fingerprints cover the included files too.
    configs: Vec<LoadedConfig>,
    inputs: Vec<Option<Vec<u8>>>,
}

impl Files {
    /// Asks the daemons for their files, and reads them.
    pub(crate) fn read() -> Result<Self, QueryError> {
        let mut paths = Paths::default();
        for daemon in DAEMONS {
            if let Some(invocation) = Presence::query(daemon)?.invocation() {
                paths.configs.extend(invocation.config_file());
                paths.inputs.extend(invocation.input_files(daemon));
            }
        }
        paths.configs.dedup();
        Ok(Self { contents: paths.read(), paths })
    }

    pub(crate) fn have_changed(&self) -> bool {
        self.paths.read() != self.contents
    }
}

impl Paths {
    fn read(&self) -> Contents {
        let mut configs = Vec::new();
        for path in &self.configs {
            // The reload of the `keepalived` command may start the other daemon with this file.
            configs.extend([Tool::Tcpcheck, Tool::Vrrpd].map(|tool| LoadedConfig::read(path, tool)));
        }
        let inputs = self.inputs.iter().map(|path| file::read(path).ok()).collect();
        Contents { options: DAEMONS.map(options_file::words), configs, inputs }
    }
}
