//! ipvsctl on a real IPVS table: its differences from ipvsadm, and the list, apply, diff and export subcommands.

mod apply;
mod export;
mod messages;
mod random_tables;
mod restore;
mod table_poller;
mod transitions;

use lab::{Host, Lab};

fn host() -> Host {
    Lab::new().host("h", &["10.0.0.1/24", "fd00::1/64"])
}

const FILE: &str = "virtual_server 10.0.0.9 80 {\n  lb_algo rr\n  lb_kind DR\n  persistence_timeout 60\n  protocol TCP\n  \
                    real_server 10.0.0.7 80 {\n    weight 2\n  }\n  real_server 10.0.0.8 80 {\n    weight 1\n  }\n}\n";
