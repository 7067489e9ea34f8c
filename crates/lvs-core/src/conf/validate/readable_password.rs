//! Warns about an `auth_pass` in a world-readable file.

use crate::conf::Host;
use crate::conf::findings::Findings;
use crate::conf::model::Config;
use crate::shell;

pub(super) fn exposed_passwords(config: &Config, host: Option<&Host>, findings: &mut Findings) {
    let Some(host) = host else { return };
    for auth in config.instances.iter().filter_map(|i| i.authentication.as_ref()) {
        let file = config.files.name(auth.password.place.file);
        if host.exposed.contains(file) && findings.first_time("exposed-password", file) {
            let message = format!("every user of this host can read the password in {file}");
            findings
                .warning("exposed-password", auth.password.place, message)
                .help(format!("chmod o-r {}", shell::path(file)));
        }
    }
}
