//! The TLS settings of SSL_GET: the server name (SNI), the client certificate, and the decision not to verify servers.

use std::cell::LazyCell;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, TcpStream};
use std::ops::Deref;
use std::sync::{Arc, LazyLock};

use lvs_core::conf::model::Http;
use lvs_core::sys::file;
use lvs_core::sys::tls::{Context, Identity, Stream};

use lvs_core::conf::Config;

/// The TLS settings without a client certificate. They are initialized when the first SSL_GET is configured, so other
/// configurations do not load OpenSSL and no attempt waits for it.
static ANONYMOUS: LazyLock<Tls> = LazyLock::new(|| Tls::new(None));

/// TLS client settings. As in keepalived, server certificates are not verified.
///
/// Real servers are checked by IP address, which certificates do not name.
#[derive(Clone, Debug)]
pub struct Tls(Arc<Settings>);

#[derive(Debug)]
struct Settings {
    /// The client certificate, with a hash of its files so that a renewal under the same names is detected.
    identity: Option<(Identity, u64)>,
    context: anyhow::Result<Context>,
}

impl Tls {
    /// Returns the settings for a client without a certificate.
    pub fn anonymous() -> Self {
        ANONYMOUS.clone()
    }

    /// Returns the settings for a client that presents a certificate on request.
    pub fn presenting(identity: Identity) -> Self {
        Self::new(Some(identity))
    }

    fn new(identity: Option<Identity>) -> Self {
        let context = Context::new(identity.as_ref()).map_err(anyhow::Error::from);
        let identity = identity.map(|identity| {
            let mut hasher = DefaultHasher::new();
            for path in [&identity.certificate, &identity.key] {
                file::read(path).ok().hash(&mut hasher);
            }
            (identity, hasher.finish())
        });
        Self(Arc::new(Settings { identity, context }))
    }

    /// Returns the error that makes TLS unavailable, if any.
    pub(crate) fn error(&self) -> Option<&anyhow::Error> {
        self.0.context.as_ref().err()
    }

    /// Starts TLS on a connection, with `name` as the server name. Fails with `Unsupported` if TLS is unavailable.
    pub(crate) fn begin(&self, stream: TcpStream, name: Option<&str>) -> io::Result<Stream> {
        let unsupported = |why: &anyhow::Error| io::Error::new(ErrorKind::Unsupported, why.to_string());
        Stream::new(self.0.context.as_ref().map_err(unsupported)?, stream, name)
    }
}

impl PartialEq for Tls {
    fn eq(&self, other: &Self) -> bool {
        self.0.identity == other.0.identity
    }
}

impl Eq for Tls {}

impl Hash for Tls {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.identity.hash(state);
    }
}

/// Returns the TLS server name: `sni_name`, or with `enable_sni` the virtual host. RFC 6066 section 3 allows neither
/// an IP address nor a trailing dot. keepalived sends that dot, so it stays for the keywords of a configuration file.
pub(super) fn server_name(http: &Http, virtual_host: Option<&str>) -> Option<String> {
    let configured = http.sni_name.as_ref().map(|name| name.as_str());
    let host = configured.or(virtual_host.filter(|_| *http.sni))?;
    // The virtual host may include a port.
    let mut name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    if configured.is_none() && !http.sni.is_written() {
        name = name.strip_suffix('.').unwrap_or(name);
    }
    let is_address = name.contains([':', ']']) || name.parse::<IpAddr>().is_ok();
    (!is_address && !name.is_empty()).then(|| name.to_owned())
}

/// Returns the TLS settings for SSL_GET. They are initialized on first use.
pub(crate) fn settings(config: &Config) -> impl Deref<Target = Tls> + use<'_> {
    LazyCell::new(|| match &config.ssl.certificate {
        None => Tls::anonymous(),
        Some(certificate) => Tls::presenting(Identity {
            certificate: certificate.value.clone(),
            key: config.ssl.key.as_ref().unwrap_or(certificate).value.clone(),
            password: config.ssl.password.as_ref().map_or_else(String::new, |p| p.value.clone()),
        }),
    })
}

#[cfg(test)]
mod tests {
    use crate::checks::Task;
    use crate::config::build_checks::configured_checks;
    use crate::config::options::Options;
    use crate::monitor::tests::config;

    /// keepalived 2.2.7 sends the dot of a `virtualhost`.
    #[test]
    fn configuration_file_keeps_a_trailing_dot() {
        for lines in ["enable_sni\nvirtualhost www.example.", "sni_name www.example."] {
            let config = config(&format!(
                "virtual_server 10.0.0.100 443 {{\nlb_kind DR\nprotocol TCP\n\
                 real_server 10.0.0.1 443 {{\nSSL_GET {{\n{lines}\nurl {{\npath /\n}}\n}}\n}}\n}}\n"
            ));
            let checks = configured_checks(&config, &Options::default());
            let Task::Http(http) = &*checks[0].key.task else { panic!("not an HTTP check") };
            assert_eq!(http.pages[0].server_name.as_deref(), Some("www.example."), "{lines}");
        }
    }
}
