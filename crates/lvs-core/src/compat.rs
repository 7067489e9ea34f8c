//! Public names of earlier releases that were moved, renamed or retired. Nothing in the workspace uses them; the programs in
//! `tests/released_api` do.
//!
//! Each submodule here holds the old names of the module that it is named after, which re-exports them with a hidden glob.
//! The old name of a type, function or constant is a hidden alias in that item's own module.

#![allow(unused_qualifications, reason = "old names are spelled out in full")]

// Old paths in the crate root and in the modules without I/O.

pub use crate::ipvs::{connection, plan, table};
pub use crate::{rate_limit as gate, script_queue as queue, vip_status_file as served};

pub(crate) mod conf {
    pub use crate::conf::findings::report as check;
}

pub(crate) mod conf_findings {
    pub use crate::conf::{DroppedVrrp, both_roles};
}

pub(crate) mod ipvs {
    pub use crate::ipvs::wire::{decode, encode, sync, uapi};
    pub use crate::ipvs::{error_messages as explain, proc_ip_vs as count, sysctl_advice as settings};
}

pub(crate) mod rule {
    pub use crate::rule::CommandKind as Verb;
}

// Old paths below `sys`. Most of these modules are now in `runtime`.

#[cfg(feature = "sys")]
pub(crate) mod sys {
    pub use super::process::{
        background, children, detach, init, limit, neighbours, realtime, rights, script, start,
    };
    #[cfg(feature = "cli")]
    pub use crate::runtime::cli as command_line;
    pub use crate::runtime::config::{self as conf, table_facts as table_findings};
    pub use crate::runtime::notify::fifo;
    #[cfg(feature = "mail")]
    pub use crate::runtime::notify::mail;
    pub use crate::runtime::{bfd, firewall, loaded_config, track_file};
    pub use crate::sys::ethernet::{self as frame, channel as wire, listener, sender as frames};
    pub use crate::sys::file::{replace_file, replace_run_file};
    pub use crate::sys::netlink::ipvs;
    pub use crate::sys::process::{capabilities, child, memory};
    pub use crate::sys::socket::{echo, multicast, raw, tcp, udp};
    pub use daemon::{line_server, log, metrics_server, outbox, systemd};
    pub use ownership::{keeper, owner};

    #[doc(hidden)]
    pub mod daemon {
        pub use crate::runtime::daemon::{
            control_socket as line_server, events as frame, line_queue as outbox, log, metrics_server,
            systemd,
        };
        pub use crate::sys::{clock, poll, signals};
    }

    #[doc(hidden)]
    pub mod names {
        pub use crate::sys::resolver::{batch as listed, *};
    }

    #[doc(hidden)]
    pub mod notify {
        pub use crate::runtime::notify::{startup_shutdown as around, *};
    }

    #[doc(hidden)]
    pub mod ownership {
        pub use crate::runtime::ownership::{service_owner as keeper, table_owner as owner};
        pub use crate::sys::{lock, netns};
    }
}

#[cfg(feature = "sys")]
pub(crate) mod process {
    pub use crate::runtime::scripts::{
        accounts, job as script, runner as children, script_warnings as script_audit,
        security as script_security,
    };
    pub use crate::sys::process::{
        background_task as background, c_main as start, daemonize as detach, discovery as neighbours,
        fd_limit as limit, permission_hint as rights, pid1_init as init, sched_mlock as realtime,
    };
}

#[cfg(feature = "sys")]
pub(crate) mod job {
    pub use crate::runtime::scripts::security;
}

// Renamed methods.

#[doc(hidden)]
impl crate::conf::model::Mail {
    #[deprecated(note = "renamed to `alerts_on_vrrp`")]
    pub fn is_of_vrrp(&self, own: Option<crate::conf::At<bool>>) -> bool {
        self.alerts_on_vrrp(own)
    }

    #[deprecated(note = "renamed to `alerts_on_quorum`")]
    pub fn is_of_quorum(&self, own: Option<crate::conf::At<bool>>) -> bool {
        self.alerts_on_quorum(own)
    }

    #[deprecated(note = "renamed to `alerts_on_server`")]
    pub fn is_of_server(&self, own: Option<crate::conf::At<bool>>) -> bool {
        self.alerts_on_server(own)
    }
}

#[doc(hidden)]
impl crate::desired::ServerHealth {
    #[deprecated(note = "renamed to `quorum_weight`")]
    pub fn counted(&self, server: &crate::conf::model::RealServer) -> u64 {
        self.quorum_weight(server)
    }
}

#[doc(hidden)]
impl crate::desired::ServiceHealth {
    #[deprecated(note = "renamed to `update_quorum`")]
    pub fn settle(&mut self, vs: &crate::conf::model::VirtualServer) -> Option<bool> {
        self.update_quorum(vs)
    }
}

#[doc(hidden)]
impl crate::ipvs::sysctl_advice::Setting {
    #[deprecated(note = "renamed to `warning`")]
    pub fn complaint(&self) -> Option<String> {
        self.warning()
    }
}

#[doc(hidden)]
impl crate::ipvs::table::Service {
    #[deprecated(note = "renamed to `enable_fallback`")]
    pub fn fall_back(&mut self) {
        self.enable_fallback();
    }
}

#[doc(hidden)]
impl crate::ipvs::wire::sync::Packer {
    #[deprecated(note = "renamed to `with_max_bytes`")]
    pub fn with_largest(id: u8, bytes: usize) -> Self {
        Self::with_max_bytes(id, bytes)
    }
}

#[doc(hidden)]
impl crate::rule::OptionInfo {
    #[deprecated(note = "renamed to `is_valid_with`")]
    pub fn goes_with(&self, command: crate::rule::CommandKind) -> bool {
        self.is_valid_with(command)
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::runtime::bfd::BfdSessions {
    #[deprecated(note = "renamed to `process_events`")]
    pub fn turn(&mut self) -> Vec<(String, crate::runtime::bfd::State)> {
        self.process_events()
    }
}

#[cfg(feature = "cli")]
#[doc(hidden)]
impl crate::runtime::cli::CompletionsArgs {
    #[deprecated(note = "renamed to `print_candidates`")]
    pub fn offer(&self, found: &[crate::runtime::cli::Candidate]) -> std::io::Result<()> {
        self.print_candidates(found)
    }
}

#[cfg(feature = "cli")]
#[doc(hidden)]
impl crate::runtime::cli::ConfigId {
    #[deprecated(note = "renamed to `apply`")]
    pub fn go_by(&self) {
        self.apply();
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::runtime::daemon::control_socket::LineServer {
    #[deprecated(note = "renamed to `respond`")]
    pub fn answer(&mut self, client: u64, text: impl Into<Vec<u8>>) {
        self.respond(client, text);
    }

    #[deprecated(note = "renamed to `exists`")]
    pub fn is_there(&self) -> bool {
        self.exists()
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl<C: Send + 'static> crate::runtime::daemon::events::DaemonRuntime<C> {
    #[deprecated(note = "renamed to `watch_deletions`")]
    pub fn guard(&mut self, dir: &std::path::Path) {
        self.watch_deletions(dir);
    }

    #[deprecated(note = "renamed to `respond`")]
    pub fn answer(&mut self, client: u64, text: impl Into<Vec<u8>>) {
        self.respond(client, text);
    }

    #[deprecated(note = "renamed to `send_metrics`")]
    pub fn give_metrics(&mut self, now: crate::time::Time, text: String) {
        self.send_metrics(now, text);
    }

    #[deprecated(note = "renamed to `request_reload`")]
    pub fn ask_for_reload(&mut self, client: Option<u64>) {
        self.request_reload(client);
    }

    #[deprecated(note = "renamed to `load_config`")]
    pub fn read(
        &mut self,
        now: crate::time::Time,
        read: impl FnOnce() -> Result<C, String> + Send + 'static,
    ) {
        self.load_config(now, read);
    }

    #[deprecated(note = "renamed to `begin_shutdown`")]
    pub fn end(&mut self, why: &str) {
        self.begin_shutdown(why);
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::runtime::notify::NotifyPipes {
    #[deprecated(note = "renamed to `configure_with_accounts`")]
    pub fn configure_by(
        &mut self,
        wanted: impl IntoIterator<Item = (crate::conf::model::Fifo, Option<crate::runtime::scripts::job::Job>)>,
        accounts: &mut crate::runtime::scripts::accounts::Accounts,
    ) -> Vec<String> {
        self.configure_with_accounts(wanted, accounts)
    }

    #[deprecated(note = "renamed to `process_events`")]
    pub fn turn(&mut self) {
        self.process_events();
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl<K: Ord + std::fmt::Display> crate::runtime::notify::NotifyScripts<K> {
    #[deprecated(note = "renamed to `process_events`")]
    pub fn turn(&mut self, now: crate::time::Time) {
        self.process_events(now);
    }

    #[deprecated(note = "renamed to `has_started_all`")]
    pub fn has_begun_all(&self) -> bool {
        self.has_started_all()
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::runtime::notify::fifo::Pipe {
    #[deprecated(note = "renamed to `open_with_accounts`")]
    pub fn open_by(
        fifo: &crate::conf::model::Fifo,
        accounts: &mut crate::runtime::scripts::accounts::Accounts,
    ) -> Result<Self, String> {
        Self::open_with_accounts(fifo, accounts)
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::runtime::notify::startup_shutdown::LifecycleScripts {
    #[deprecated(note = "renamed to `run_startup`")]
    pub fn begin(&self) {
        self.run_startup();
    }

    #[deprecated(note = "renamed to `run_shutdown`")]
    pub fn end(&self) {
        self.run_shutdown();
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::runtime::ownership::service_owner::ServiceOwner {
    #[deprecated(note = "renamed to `services_of_others`")]
    pub fn of_others(&self) -> std::collections::BTreeSet<crate::ipvs::table::ServiceKey> {
        self.services_of_others()
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::runtime::scripts::job::ScriptPolicy {
    #[deprecated(note = "renamed to `prepare_with_accounts`")]
    pub fn prepare_by(
        &self,
        command: &crate::conf::model::Command,
        accounts: &mut crate::runtime::scripts::accounts::Accounts,
    ) -> Result<(crate::runtime::scripts::job::Job, Option<String>), crate::runtime::scripts::job::ScriptError>
    {
        self.prepare_with_accounts(command, accounts)
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::runtime::scripts::runner::Children {
    #[deprecated(note = "renamed to `is_queued`")]
    pub fn waits(&self, number: u64) -> bool {
        self.is_queued(number)
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::runtime::scripts::runner::RunResult {
    #[deprecated(note = "renamed to `is_host_failure`")]
    pub fn is_hindered(self) -> bool {
        self.is_host_failure()
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::runtime::track_file::TrackedFiles {
    #[deprecated(note = "renamed to `process_events`")]
    pub fn turn(&mut self, now: crate::time::Time) -> Vec<(String, i64)> {
        self.process_events(now)
    }
}

#[doc(hidden)]
impl<T> crate::script_queue::Queue<T> {
    #[deprecated(note = "renamed to `expire_running`")]
    pub fn out_of_patience(&mut self, now: crate::time::Time) -> bool {
        self.expire_running(now)
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::sys::nft::InputChain {
    #[deprecated(note = "renamed to `handles_family`")]
    pub fn takes(&self, family: crate::addr::Family) -> bool {
        self.handles_family(family)
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::sys::poll::Signals {
    #[deprecated(note = "renamed to `unblock`")]
    pub fn give_back(&self) -> std::io::Result<()> {
        self.unblock()
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl<T: Send + 'static> crate::sys::process::background_task::Background<T> {
    #[deprecated(note = "renamed to `spawn`")]
    pub fn begin(
        name: &str,
        stack: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> std::io::Result<Self> {
        Self::spawn(name, stack, work)
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::sys::rtnl::Rtnl {
    #[deprecated(note = "use `create_macvlan`")]
    pub fn add_macvlan(
        &mut self,
        name: &str,
        on: u32,
        mac: crate::addr::Mac,
        group: u32,
    ) -> Result<(), crate::sys::netlink::NetlinkError> {
        self.create_macvlan(name, on, mac, group, crate::sys::rtnl::MacvlanMode::Private)
    }

    #[deprecated(note = "renamed to `lookup_route`")]
    pub fn way(
        &mut self,
        flow: &crate::sys::rtnl::Flow,
    ) -> Result<Option<crate::sys::rtnl::Route>, crate::sys::netlink::NetlinkError> {
        self.lookup_route(flow)
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::sys::signals::ReceivedSignal {
    #[deprecated(note = "renamed to `command`")]
    pub fn order(self) -> crate::sys::signals::SignalCommand {
        self.command()
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::sys::signals::ReceivedSignal {
    #[deprecated(note = "renamed to `forward_to`")]
    pub fn pass_on(self, child: u32) {
        self.forward_to(child);
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::sys::socket::echo::EchoSocket {
    #[deprecated(note = "renamed to `send_request`")]
    pub fn ask(&self, host: std::net::IpAddr, sequence: u16) -> std::io::Result<()> {
        self.send_request(host, sequence)
    }

    #[deprecated(note = "renamed to `receive_error`")]
    pub fn refusal(&self) -> Option<crate::sys::socket::echo::Echo> {
        self.receive_error()
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::sys::socket::multicast::Listener {
    #[deprecated(note = "renamed to `receive`")]
    pub fn hear<'a>(&self, buffer: &'a mut [u8]) -> Option<&'a [u8]> {
        self.receive(buffer)
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::sys::socket::multicast::MulticastSender {
    #[deprecated(note = "renamed to `send`")]
    pub fn say(&self, message: &[u8]) -> std::io::Result<()> {
        self.send(message)
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::sys::socket::raw::RawIp {
    #[deprecated(note = "renamed to `allow_nonlocal_source`")]
    pub fn speak_for_others(&self) -> std::io::Result<()> {
        self.allow_nonlocal_source()
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::sys::socket::tcp::Connecting {
    #[deprecated(note = "renamed to `start`")]
    pub fn begin(
        dial: &crate::sys::socket::tcp::Dial,
    ) -> std::io::Result<crate::sys::socket::tcp::ConnectProgress> {
        Self::start(dial)
    }

    #[deprecated(note = "renamed to `start_with_delayed_ack`")]
    pub fn knock(
        dial: &crate::sys::socket::tcp::Dial,
    ) -> std::io::Result<crate::sys::socket::tcp::ConnectProgress> {
        Self::start_with_delayed_ack(dial)
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::sys::socket::udp::DatagramSocket {
    #[deprecated(note = "renamed to `receive`")]
    pub fn answer(&self, buffer: &mut [u8]) -> Option<(crate::addr::Endpoint, usize)> {
        self.receive(buffer)
    }

    #[deprecated(note = "renamed to `receive_error`")]
    pub fn refusal(&self) -> Option<(crate::addr::Endpoint, i32)> {
        self.receive_error()
    }
}

#[cfg(feature = "sys")]
#[doc(hidden)]
impl crate::sys::tls::Stream {
    #[deprecated(note = "renamed to `negotiated`")]
    pub fn agreed(&self) -> Option<crate::sys::tls::Negotiated> {
        self.negotiated()
    }
}

// Retired items.

pub(crate) mod add_order {
    #![allow(deprecated)]

    use std::collections::{HashMap, HashSet};

    use crate::ipvs::plan::Op;
    use crate::ipvs::table::ServiceKey;

    /// The order in which the kernel accepts the additions of a large table fastest after a flush.
    #[deprecated(note = "`ipvs::load` orders the operations itself")]
    #[derive(Clone, Debug, Default)]
    pub struct AddOrder(HashMap<ServiceKey, usize>);

    impl AddOrder {
        /// Builds the order from the services as the kernel lists them.
        pub fn new(listed: Vec<ServiceKey>) -> Self {
            Self(listed.into_iter().rev().zip(1..).collect())
        }

        /// Returns true if `ops` can be reordered: all are additions, and no server precedes its service.
        pub fn suits<'a>(mut ops: impl Iterator<Item = &'a Op>) -> bool {
            let mut used = HashSet::new();
            ops.all(|op| match op {
                Op::AddServer(key, ..) => {
                    used.insert(*key);
                    true
                }
                Op::AddService(key, _) => !used.contains(key),
                _ => false,
            })
        }

        /// Returns the sort key of an operation: services first, then servers, then everything else.
        pub fn place(&self, op: &Op) -> usize {
            match op {
                Op::AddService(..) => 0,
                Op::AddServer(key, ..) => self.0.get(key).copied().unwrap_or(1),
                _ => usize::MAX,
            }
        }
    }
}
