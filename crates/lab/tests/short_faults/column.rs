//! The columns of the table: what runs on the directors.

use lab::fixtures::example_cluster::{Director, FILE, Side, VIP};
use lab::fixtures::readme_setup::{RULES_FILE, readme_options, sticky_site_options, with_suspect_option};
use lab::fixtures::{programs, units};
use lab::{Daemon, Host};

use crate::network::{Network, PERSISTENCE_SECONDS, SERVERS, Service};

const PASSWORD_FILE: &str = "/etc/lvs/vrrp-password";

pub(crate) struct Column {
    pub(crate) name: &'static str,
    software: Software,
}

enum Software {
    /// Our daemons, with their options as the manual prints them.
    Daemons { tcpcheck: String, vrrpd: String },
    /// The original keepalived.
    Keepalived,
}

impl Column {
    pub(crate) fn readme() -> Self {
        Self::from_options("readme", readme_options)
    }

    pub(crate) fn suspect_after() -> Self {
        let tcpcheck = with_suspect_option(&readme_options("TCPCHECK_OPTIONS"));
        let vrrpd = readme_options("VRRPD_OPTIONS");
        Self { name: "suspect_after", software: Software::Daemons { tcpcheck, vrrpd } }
    }

    pub(crate) fn sticky_site() -> Self {
        Self::from_options("sticky_site", sticky_site_options)
    }

    pub(crate) fn keepalived() -> Self {
        Self { name: "keepalived", software: Software::Keepalived }
    }

    fn from_options(name: &'static str, options: fn(&str) -> String) -> Self {
        let (tcpcheck, vrrpd) = (options("TCPCHECK_OPTIONS"), options("VRRPD_OPTIONS"));
        Self { name, software: Software::Daemons { tcpcheck, vrrpd } }
    }

    /// Returns the command with which an admin edits the table.
    pub(crate) fn table_command(&self) -> String {
        match self.software {
            Software::Daemons { .. } => programs::resolve("ipvsctl"),
            Software::Keepalived => "ipvsadm".to_owned(),
        }
    }

    /// Writes a director's files, and starts its daemons.
    pub(crate) fn start(&self, host: &Host, network: Network) -> Vec<Daemon> {
        host.ok("mkdir -p /etc/lvs /etc/keepalived");
        let Software::Daemons { tcpcheck, vrrpd } = &self.software else {
            host.write(FILE, &keepalived_conf(network));
            let (_, command) = Director::on(host.clone(), Side::Peer).commands().remove(0);
            return vec![host.spawn(&command)];
        };

        host.write(RULES_FILE, &(network.rules().join("\n") + "\n"));
        if vrrpd.contains(PASSWORD_FILE) {
            host.write(PASSWORD_FILE, "secret\n");
            host.ok(&["chmod", "600", PASSWORD_FILE]);
        }
        units::write_options(host, &adapt_tcpcheck(tcpcheck, network), &adapt_vrrpd(vrrpd, network));

        let mut daemons = Vec::new();
        for unit in units::DIRECTOR {
            let daemon = units::start_from(&programs::directory(), host, unit);
            assert!(daemon.running(), "{}", daemon.log());
            daemons.push(daemon);
        }
        daemons
    }
}

/// Gives both services the manual's health page, if it has one. They use HTTP, because TLS is slow in a debug build.
fn adapt_tcpcheck(options: &str, network: Network) -> String {
    let checks =
        Service::ALL.map(|service| format!("--check http://{}/healthz", network.service_address(service)));
    options.replace(&format!("--check https://{VIP}/healthz"), &checks.join(" "))
}

fn adapt_vrrpd(options: &str, network: Network) -> String {
    if network != Network::Ipv6 {
        return options.to_owned();
    }

    // IPv6 needs VRRP version 3, which has no password.
    options.replace(VIP, &network.vip().to_string()).replace(&format!(" --password-file {PASSWORD_FILE}"), "")
}

/// Returns a usual keepalived.conf with the README's timers: it removes a failed server, and sets no sysctl.
fn keepalived_conf(network: Network) -> String {
    let vip = network.vip();
    let mut conf = format!(
        "global_defs {{
            lvs_sync_daemon ens192 VI_1
        }}
        vrrp_instance VI_1 {{
            interface ens192
            virtual_router_id 51
            priority 100
            nopreempt
            virtual_ipaddress {{
                {vip}
            }}
        }}\n"
    );

    let method = if network == Network::Nat { "NAT" } else { "DR" };
    for service in Service::ALL {
        let port = service.port();
        conf += &format!(
            "virtual_server {vip} {port} {{\nlb_algo rr\nlb_kind {method}\nprotocol TCP\ndelay_loop 1\n"
        );
        if service == Service::Sticky {
            conf += &format!("persistence_timeout {PERSISTENCE_SECONDS}\n");
        }
        for server in SERVERS {
            conf += &format!(
                "real_server {address} {port} {{
                    HTTP_GET {{
                        url {{
                            path /healthz
                        }}
                        connect_timeout 3
                        retry 2
                        delay_before_retry 1
                    }}
                }}\n",
                address = network.back_address(server)
            );
        }
        conf += "}\n";
    }
    conf
}
