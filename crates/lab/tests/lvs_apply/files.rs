//! A director's configuration files. A number stands for the address that ends in it.

use std::net::{IpAddr, SocketAddr};

use lab::Host;
use lab::fixtures::example_cluster::FILE;
use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units::OPTIONS_FILE;

pub(crate) const VIP: u8 = 111;
pub(crate) const NEW_VIP: u8 = 112;

/// The paths of a rules file and an options file.
pub(crate) type Paths = [&'static str; 2];
pub(crate) const INSTALLED: Paths = [RULES_FILE, OPTIONS_FILE];
pub(crate) const CANDIDATES: Paths = ["/run/new-rules", "/run/new-options"];
/// The files with which a director has booted.
pub(crate) const BOOT_FILES: Paths = ["/run/first-rules", "/run/first-options"];
/// The options of lvs-apply that name the [`CANDIDATES`].
pub(crate) const BOTH_CANDIDATES: &str = "--rules /run/new-rules --options /run/new-options";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Setup {
    /// The README's rules file and options, with a shorter `--timeout`.
    Recommended,
    /// The same with IPv6.
    Ipv6,
    /// A keepalived.conf under the separate units.
    KeepalivedConf,
    DropIn,
}

impl Setup {
    pub(crate) fn address(self, number: u8) -> IpAddr {
        let text = if self == Self::Ipv6 { format!("fd00::{number}") } else { format!("10.0.0.{number}") };
        text.parse().expect("an address")
    }

    pub(crate) fn endpoint(self, number: u8) -> SocketAddr {
        SocketAddr::new(self.address(number), 80)
    }
}

#[derive(Clone)]
pub(crate) struct Files {
    pub setup: Setup,
    pub vips: Vec<u8>,
    /// The VIP of each service.
    pub services: Vec<u8>,
    /// The servers of every service.
    pub servers: Vec<u8>,
    pub health_page: &'static str,
}

impl Files {
    pub(crate) fn new(setup: Setup) -> Self {
        Self { setup, vips: vec![VIP], services: vec![VIP], servers: vec![1, 2], health_page: "/healthz" }
    }

    pub(crate) fn with_vips(&self, vips: &[u8]) -> Self {
        Self { vips: vips.to_vec(), ..self.clone() }
    }

    pub(crate) fn with_services(&self, services: &[u8]) -> Self {
        Self { services: services.to_vec(), ..self.clone() }
    }

    pub(crate) fn with_servers(&self, servers: &[u8]) -> Self {
        Self { servers: servers.to_vec(), ..self.clone() }
    }

    pub(crate) fn with_health_page(&self, health_page: &'static str) -> Self {
        Self { health_page, ..self.clone() }
    }

    /// Adds [`NEW_VIP`] with a service.
    pub(crate) fn with_new_site(&self) -> Self {
        self.with_vips(&[VIP, NEW_VIP]).with_services(&[VIP, NEW_VIP])
    }

    pub(crate) fn write(&self, host: &Host) {
        match self.setup {
            Setup::Recommended | Setup::Ipv6 => self.write_to(host, INSTALLED),
            Setup::KeepalivedConf | Setup::DropIn => host.write(FILE, &self.keepalived_conf()),
        }
    }

    pub(crate) fn write_to(&self, host: &Host, [rules, options]: Paths) {
        host.write(rules, &self.rules());
        host.write(options, &self.options());
    }

    pub(crate) fn options(&self) -> String {
        format!(
            "TCPCHECK_OPTIONS=\"{}\"\nVRRPD_OPTIONS=\"{}\"\n",
            self.tcpcheck_options(),
            self.vrrpd_options()
        )
    }

    pub(crate) fn rules(&self) -> String {
        let mut rules = String::new();
        for &vip in &self.services {
            let service = self.setup.endpoint(vip);
            rules += &format!("-A -t {service} -s rr\n");
            for &server in &self.servers {
                rules += &format!("-a -t {service} -r {} -g -w 1\n", self.setup.endpoint(server));
            }
        }
        rules
    }

    fn tcpcheck_options(&self) -> String {
        let mut options = format!("--rules {RULES_FILE} --timeout 1s");
        for &vip in &self.services {
            options += &format!(" --check http://{}{}", self.setup.endpoint(vip), self.health_page);
        }
        options
    }

    fn vrrpd_options(&self) -> String {
        let mut options = "--interface ens192 --vrid 51".to_owned();
        for &vip in &self.vips {
            options += &format!(" --vip {}", self.setup.address(vip));
        }
        options
    }

    fn keepalived_conf(&self) -> String {
        let mut text =
            "vrrp_instance VI_1 {\ninterface ens192\nvirtual_router_id 51\nnopreempt\nvirtual_ipaddress {\n"
                .to_owned();
        for &vip in &self.vips {
            text += &format!("{}\n", self.setup.address(vip));
        }
        text += "}\n}\n";
        for &vip in &self.services {
            let (vip, page) = (self.setup.address(vip), self.health_page);
            text +=
                &format!("virtual_server {vip} 80 {{\nlb_algo rr\nlb_kind DR\nprotocol TCP\ndelay_loop 1\n");
            for &server in &self.servers {
                text += &format!("real_server {} 80 {{\n", self.setup.address(server));
                text += &format!("HTTP_GET {{\nurl {{\npath {page}\n}}\nconnect_timeout 1\n}}\n}}\n");
            }
            text += "}\n";
        }
        text
    }
}

/// Replaces the first `old` in a file.
#[track_caller]
pub(crate) fn edit(host: &Host, path: &str, old: &str, new: &str) {
    let text = host.read(path);
    assert!(text.contains(old), "{old} is not in:\n{text}");
    host.write(path, &text.replacen(old, new, 1));
}

pub(crate) fn append(host: &Host, path: &str, text: &str) {
    host.write(path, &(host.read(path) + text));
}

pub(crate) fn read_both(host: &Host, paths: Paths) -> [String; 2] {
    paths.map(|path| host.read(path))
}

/// Runs `work`, and asserts that no file in /etc is added, removed or changed. The overlay holds all that a host has written.
#[track_caller]
pub(crate) fn leaves_etc_alone<T>(host: &Host, work: impl FnOnce() -> T) -> T {
    let list = || host.ok(&["sh", "-c", "find /run/.over/etc/up -type f -exec sha256sum {} + | sort"]);
    let before = list();
    assert!(before.contains("/up/"), "the overlay is empty");

    let result = work();
    assert_eq!(list(), before);
    result
}
