//! A director with `--rules`, and two real servers that have the VIP and a health page.

use std::net::TcpStream;

use lab::{Daemon, Host, Lab, SECONDS, wait};

use crate::site::{FILE, web, weights};

/// The daemon with the checks of the README.
pub(crate) const WATCH: &str =
    "tcpcheck watch --rules /run/rules --check http://10.0.0.100/healthz --timeout 1";
const NGINX: &str = "daemon off; master_process off; user root; pid /run/nginx.pid; events {}
    http { access_log off; server { listen 80; listen 9200; location /missing { return 404; }
    location /healthz { if (-f /run/unhealthy) { return 503; } return 200; } location / { return 200; } } }";

pub(crate) struct WebSite {
    pub lab: Lab,
    pub client: Host,
    pub director: Host,
    servers: [(Host, Daemon); 2],
}

impl WebSite {
    pub(crate) fn new() -> Self {
        let lab = Lab::new();
        let director = lab.host("director", &["10.0.0.101/24"]);
        director.write(FILE, &web(&[(1, 1), (2, 1)]));
        let servers = [1, 2].map(|n| {
            let (host, _) =
                lab.real_server(&format!("r{n}"), &[&format!("10.0.0.{n}/24")], "10.0.0.100", &[]);
            let nginx = serve_pages(&host);
            (host, nginx)
        });
        Self { client: lab.host("client", &["10.0.0.50/24"]), director, servers, lab }
    }

    /// Starts a daemon, and waits until each of its checks has run.
    pub(crate) fn start(&self, command: &str) -> Daemon {
        let daemon = self.director.spawn(command);
        daemon.wait_for_line("watching", 10 * SECONDS);
        wait(10 * SECONDS, "an attempt of each check", || {
            !self.director.run("tcpcheck status").stdout.contains("not tried yet")
        });
        daemon
    }

    pub(crate) fn server(&self, last_byte: usize) -> &Host {
        &self.servers[last_byte - 1].0
    }

    /// Returns the web server of a real server.
    pub(crate) fn application(&self, last_byte: usize) -> &Daemon {
        &self.servers[last_byte - 1].1
    }

    pub(crate) fn fail_page(&self, server: usize) {
        self.server(server).write("/run/unhealthy", "");
    }

    pub(crate) fn repair_page(&self, server: usize) {
        self.server(server).ok("rm /run/unhealthy");
    }

    /// Waits for these weights, but not long enough for the default time of `--reset-after`.
    #[track_caller]
    pub(crate) fn expect(&self, wanted: &[(u8, u32)]) {
        wait(25 * SECONDS, &format!("the weights {wanted:?}"), || weights(&self.director) == wanted);
    }
}

/// Starts the web server of a real server.
pub(crate) fn serve_pages(host: &Host) -> Daemon {
    host.write("/etc/site.conf", NGINX);
    let nginx = host.spawn("nginx -e stderr -c /etc/site.conf");
    wait(10 * SECONDS, "nginx listens", || host.on_net(|| TcpStream::connect("127.0.0.1:80").is_ok()));
    nginx
}
