//! The setup that the README recommends, and a keepalived.conf with the same checks and timers.

pub(crate) const RULES_FILE: &str = "/etc/lvs/rules";
pub(crate) const TCPCHECK: &str = "tcpcheck watch --rules /etc/lvs/rules --check https://192.168.15.111/healthz --via vip --interval 1s --timeout 1s";
pub(crate) const VRRPD: &str =
    "vrrpd --interface ens192 --vrid 51 --vip 192.168.15.111 --nopreempt --follow-checks --sync-connections";

const SERVERS: [&str; 2] = ["192.168.15.109", "192.168.15.110"];

pub(crate) fn rules(is_persistent: bool) -> String {
    let persistence = if is_persistent { " -p 600" } else { "" };
    let servers = SERVERS.map(|server| format!("-a -t 192.168.15.111:443 -r {server} -g\n")).concat();
    format!("-A -t 192.168.15.111:443 -s rr{persistence}\n{servers}")
}

pub(crate) fn keepalived_conf(is_persistent: bool) -> String {
    let persistence = if is_persistent { "persistence_timeout 600" } else { "" };
    let check = "SSL_GET {\nurl {\npath /healthz\n}\nconnect_timeout 1\nretry 2\ndelay_before_retry 1\n}";
    let servers = SERVERS.map(|server| format!("real_server {server} 443 {{\n{check}\n}}\n")).concat();
    format!(
        "global_defs {{
            lvs_sync_daemon ens192 VI_1
        }}
        vrrp_instance VI_1 {{
            interface ens192
            virtual_router_id 51
            priority 100
            virtual_ipaddress {{
                192.168.15.111
            }}
        }}
        virtual_server 192.168.15.111 443 {{
            lb_algo rr
            lb_kind DR
            protocol TCP
            delay_loop 1
            {persistence}
            {servers}
        }}\n"
    )
}
