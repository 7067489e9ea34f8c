//! Prints a whole configuration or one virtual server.

use super::tracking::{bfd_session, script, track_file, track_process};
use super::writer::Writer;
use super::{global_defs, virtual_servers, vrrp_instances};
use crate::conf::Parsed;
use crate::conf::model::{AuthHmacBlocks, Config, Global, Settings, Ssl, VirtualServer};
use crate::conf::schema::health_check_keywords::SSL_ROWS;
use crate::conf::schema::settings_keywords;

/// Prints a whole configuration as a file. `auth_hmac` keys that are not in a file are replaced by an invalid placeholder.
pub fn print_parsed(parsed: &Parsed) -> String {
    file(&parsed.config, &parsed.settings, &parsed.auth_hmac)
}

/// Prints only what [`Config`] holds. Use [`print_parsed`] for a configuration that was read from a file.
pub fn print(config: &Config) -> String {
    file(config, &Settings::default(), &AuthHmacBlocks::new())
}

#[doc(hidden)]
#[deprecated(note = "use `print_parsed`")]
pub fn print_with_auth(config: &Config, auth_hmac: &AuthHmacBlocks) -> String {
    file(config, &Settings::default(), auth_hmac)
}

fn file(config: &Config, settings: &Settings, auth_hmac: &AuthHmacBlocks) -> String {
    let mut out = Writer::default();
    out.optional("net_namespace", config.global.net_namespace.as_ref());
    out.rows(settings_keywords::TOP_LEVEL, settings, &Settings::default(), |_, _| {});
    global_defs::print(&mut out, &config.global, settings);
    config.scripts.iter().for_each(|s| script(&mut out, s));
    config.track_files.iter().for_each(|f| track_file(&mut out, f));
    config.track_processes.iter().for_each(|p| track_process(&mut out, p));
    config.bfd_sessions.iter().for_each(|b| bfd_session(&mut out, b));
    vrrp_instances::print(&mut out, config, settings, auth_hmac);
    if config.ssl != Ssl::default() {
        out.block("SSL", |out| out.rows(SSL_ROWS, &config.ssl, &Ssl::default(), |_, _| {}));
    }
    virtual_servers::print(&mut out, config);
    if out.text.is_empty() {
        // An empty file would be rejected as truncated.
        out.block("global_defs", |_| {});
    }
    out.text
}

/// Prints one `virtual_server` block in the same form as [`print()`].
pub fn virtual_server(server: &VirtualServer) -> String {
    let mut out = Writer::default();
    virtual_servers::virtual_server(&mut out, server, &Global::default());
    out.text
}
