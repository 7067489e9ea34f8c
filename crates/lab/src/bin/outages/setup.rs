//! The configurations that the benchmark compares, and the programs that run them.

use anyhow::{Context, Result};
use clap::ValueEnum;
use lab::fixtures::example_cluster::{Director, FILE, Side};
use lab::fixtures::keep_alive_site::SERVERS;
use lab::fixtures::readme_setup::{
    FAST_FAILOVER_SYSCTLS, RESET_SYSCTL, Variant, with_inhibit_on_failure, with_suspect_option,
};
use lab::{Host, bin};
use lvs_core::conf::{Config, Env, NoFiles, parse};

const DROP_IN: &str = "/etc/keepalived/keepalived";

/// What runs on the directors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Program {
    /// vrrpd and tcpcheck
    Daemons,
    /// The same with --suspect-after 500ms; not for a keepalived.conf
    SuspectAfter,
    /// Our keepalived command
    DropIn,
    /// The original keepalived
    Keepalived,
    /// The same with `inhibit_on_failure` and `expire_nodest_conn=1`
    TunedKeepalived,
}

impl Program {
    pub(crate) fn is_ours(self) -> bool {
        matches!(self, Self::Daemons | Self::SuspectAfter | Self::DropIn)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Master,
    Backup,
}

/// The configuration of both directors.
pub(crate) struct Setup {
    /// If this is set, the daemons use a rules file and options instead of `text`.
    variant: Option<Variant>,
    /// The master's keepalived.conf.
    text: String,
    pub(crate) config: Config,
    sysctls: &'static [&'static str],
}

impl Setup {
    /// Loads a setup by its name, or from the path of a keepalived.conf.
    pub(crate) fn load(name: &str) -> Result<Self> {
        let (variant, sysctls): (_, &[&str]) = match name {
            "readme" => (Some(Variant::Plain), &[]),
            "recipe" => (Some(Variant::FastFailover), FAST_FAILOVER_SYSCTLS),
            "persistent" => (Some(Variant::Persistent), &[]),
            "expiring" => (Some(Variant::Persistent), &["net.ipv4.vs.expire_quiescent_template=1"]),
            _ => (None, &[]),
        };
        let text = match variant {
            Some(variant) => variant.keepalived_conf(&SERVERS),
            None => std::fs::read_to_string(name)
                .with_context(|| format!("{name} is neither a setup nor a readable file; try --help"))?,
        };
        let (config, _) = parse(FILE, text.as_bytes(), &mut NoFiles, &Env::default());
        Ok(Self { variant, text, config, sysctls })
    }

    pub(crate) fn is_persistent(&self) -> bool {
        self.config.virtual_servers[0].persistence.is_some()
    }

    pub(crate) fn default_programs(&self) -> &'static [Program] {
        match self.variant {
            // The fast recipe includes the tuning.
            Some(Variant::FastFailover) => &[Program::Daemons, Program::Keepalived],
            Some(_) => &[Program::Daemons, Program::Keepalived, Program::TunedKeepalived],
            None => &[Program::Daemons, Program::DropIn, Program::Keepalived],
        }
    }

    /// Returns false if the program needs the options file, which a keepalived.conf lacks.
    pub(crate) fn supports(&self, program: Program) -> bool {
        program != Program::SuspectAfter || self.variant.is_some()
    }

    pub(crate) fn start_director(&self, host: Host, program: Program, role: Role) -> Director {
        if !self.sysctls.is_empty() {
            host.ok(&[&["sysctl", "-w"], self.sysctls].concat());
        }
        match (self.variant, program) {
            (Some(variant), Program::Daemons) => return variant.start_director(host),
            (Some(variant), Program::SuspectAfter) => {
                return variant.start_director_with(host, with_suspect_option);
            }
            _ => {}
        }

        let mut text = self.text.clone();
        if self.variant.is_none() && role == Role::Backup {
            text = text.replace("priority 100", "priority 90").replace("state MASTER", "state BACKUP");
        }
        if program == Program::TunedKeepalived {
            host.ok(&["sysctl", "-w", RESET_SYSCTL]);
            text = with_inhibit_on_failure(&text);
        }
        host.ok("mkdir -p /etc/keepalived");
        host.write(FILE, &text);

        let mut director = match program {
            Program::Daemons | Program::SuspectAfter => Director::on(host, Side::Ours),
            Program::Keepalived | Program::TunedKeepalived => Director::on(host, Side::Peer),
            Program::DropIn => {
                host.ok(&format!("ln -s {} {DROP_IN}", bin("vrrpd").display()));
                Director::with_commands(host, vec![("keepalived", format!("{DROP_IN} -n -l -G"))])
            }
        };
        director.start();
        director
    }
}
