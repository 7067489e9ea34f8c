//! Prints a whole configuration or one virtual server.

use super::tracking::{bfd_session, script, track_file, track_process};
use super::writer::Writer;
use super::{global_defs, virtual_servers, vrrp_instances};
use crate::conf::model::{AuthHmacBlocks, Config, Global, Ssl, VirtualServer};
use crate::conf::schema::health_check_keywords::SSL_ROWS;

/// Prints the configuration as a file. [`Config`] does not include `auth_hmac`; see [`print_with_auth`].
pub fn print(config: &Config) -> String {
    print_with_auth(config, &AuthHmacBlocks::new())
}

/// Prints the configuration with its `auth_hmac` blocks. Keys that are not in a file are replaced by an invalid placeholder.
pub fn print_with_auth(config: &Config, auth_hmac: &AuthHmacBlocks) -> String {
    let mut out = Writer::default();
    out.optional("net_namespace", config.global.net_namespace.as_ref());
    global_defs::print(&mut out, &config.global);
    config.scripts.iter().for_each(|s| script(&mut out, s));
    config.track_files.iter().for_each(|f| track_file(&mut out, f));
    config.track_processes.iter().for_each(|p| track_process(&mut out, p));
    config.bfd_sessions.iter().for_each(|b| bfd_session(&mut out, b));
    vrrp_instances::print(&mut out, config, auth_hmac);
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
