//! Reacts to changes of interfaces and addresses: resolves the interface of each instance and reopens its sockets.

use lvs_core::sys::clock;
use lvs_core::sys::poll::Interest;
use lvs_core::sys::rtnl::Change;
use lvs_core::time::Time;

use crate::config::ConfigSource;
use crate::daemon::{Daemon, Wakeup};
use crate::host::interface_and_source::floating_addresses;
use crate::host::sockets::vrrp_sockets::VrrpSocket;
use crate::host::vmac;
use crate::instance::Instance;
use crate::protocol::event::{Input, State};

impl<S: ConfigSource> Daemon<S> {
    /// Resolves each instance's interface and source address, opens missing sockets, and updates the tracked state.
    pub(super) fn find_interfaces(&mut self) {
        self.network.has_changed_addresses = false;
        let now = clock::now();
        let floating = floating_addresses(&self.instances, &self.reconciler);
        let statics = self.reconciler.static_addresses().collect();
        for at in 0..self.instances.len() {
            let added = &self.reconciler.added_statics;
            let moved = self.instances[at].find_interface(&self.network.host, &floating, &statics, added);
            self.handle_input(at, Input::Source(self.instances[at].source), now);
            if moved || !self.network.is_listening(&self.instances[at]) {
                self.open_sockets(at);
                self.split_brain.wake_by(now);
            }
            self.instances[at].track_host(&self.network.host);
        }
        self.index_vrids();
        // Opening a socket can block for seconds. A master down timer must not include time without a socket.
        self.update_all_tracked(clock::now());
    }

    pub(super) fn open_sockets(&mut self, at: usize) {
        let instance = &self.instances[at];
        let Some(link) = instance.link else { return };
        let spec = &instance.spec;
        let watched = self.network.open_sockets(spec, link).and_then(|new| {
            self.network.sockets[new]
                .iter()
                .try_for_each(|s| self.poll.add(&s.socket, Wakeup::Packet(s.key()).token(), Interest::Read))
        });
        if let Err(e) = watched {
            log::error!("{}: cannot listen on {}: {e}", spec.name, spec.interface);
        }
        let rx_link = self.network.rx_link(spec, link);
        if self.instances[at].rx_link.replace(rx_link).is_some_and(|old| old != rx_link) {
            self.handle_input(at, Input::SocketReplaced, clock::now());
        }
    }

    /// Rebuilds each socket's table from VRID to instance.
    pub(super) fn index_vrids(&mut self) {
        for socket in &mut self.network.sockets {
            let VrrpSocket { link, family, protocol, .. } = *socket;
            socket.instances = [None; 256];
            socket.others.clear();
            for (at, instance) in (0..).zip(&self.instances).filter(|(_, i)| i.is_on(link, family, protocol))
            {
                // A reload appends new instances, so an earlier one with the same VRID may be retiring.
                socket.others.extend(socket.instances[usize::from(instance.spec.vrid)].replace(at));
            }
        }
    }

    /// Reads the kernel's notifications about links and addresses.
    pub(super) fn read_link_changes(&mut self) {
        let changes = self.network.read_changes(clock::now());
        self.apply_changes(changes);
        self.follow_vip_subnets();
    }

    /// Sends paced gratuitous ARP and applies link changes whose delay has expired.
    pub(super) fn tick_network(&mut self, now: Time) {
        self.network.garp.announce_due(&self.network.host, now);
        let links = self.network.link_delays.take_due(now);
        self.apply_changes(links.into_iter().map(Change::Link).collect());
    }

    /// Applies changes in batches that end where an instance loses its source address. The instance then enters FAULT even
    /// if the address is already back, and afterwards sets its `no_track` entries again, which went with the address.
    fn apply_changes(&mut self, changes: Vec<Change>) {
        let mut batch = Vec::new();
        for change in changes {
            let loses_source = |at: &usize| matches!(&change, Change::AddressGone(gone) if self.instances[*at].source == Some(gone.prefix.addr));
            let affected: Vec<usize> = (0..self.instances.len()).filter(loses_source).collect();
            batch.push(change);
            if !affected.is_empty() {
                self.apply_batch(std::mem::take(&mut batch));
                // An instance that has switched to another source address is still master.
                for at in affected {
                    self.reconciler.restore_untracked(self.instances[at].id, &self.network, clock::now());
                }
            }
        }
        self.apply_batch(batch);
    }

    fn apply_batch(&mut self, mut changes: Vec<Change>) {
        changes.retain(|change| {
            self.recording.cause(change);
            if let Change::LinkGone(link) = change {
                self.instances.iter_mut().for_each(|instance| instance.forget_link(link));
            }
            match change {
                Change::ReversePath(link) => {
                    link.is_none_or(|link| self.network.host.link_at(link).is_some_and(vmac::is_macvlan))
                }
                change => self.network.host.apply(change),
            }
        });
        if !changes.is_empty() {
            self.handover.on_link_change();
            self.reconciler.observe(&changes, clock::now());
            self.reconciler.restore_primary_addresses(&mut self.network, clock::now());
            self.find_interfaces();
            self.announce_mac_changes();
        }
    }

    /// Updates the neighbors' caches for the VIPs of an interface with a new MAC address, such as a bridge that
    /// has lost a port.
    fn announce_mac_changes(&mut self) {
        let changed = self.network.host.take_mac_changes();
        if changed.is_empty() {
            return;
        }

        for at in 0..self.instances.len() {
            let Instance { spec, router, .. } = &self.instances[at];
            if router.state() != State::Master {
                continue;
            }

            let mut links = spec.vips.iter().filter_map(|vip| spec.vip_link(vip, &self.network.host));
            if let Some(link) = links.find(|link| changed.contains(&link.index)) {
                log::info!(
                    "{}: the MAC address of {} has changed; announcing the VIPs",
                    spec.name,
                    link.name
                );
                self.handle_input(at, Input::Garp, clock::now());
            }
        }
    }
}
