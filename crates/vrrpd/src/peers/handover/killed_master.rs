//! Completes the handover for a vrrpd that was killed while it was master.
//!
//! The kernel keeps forwarding even after another router has taken over. If both hosts are director and real server,
//! new connections then loop between them. The next start or `vrrpd flush` hands over and stops the forwarding.

use std::io;
use std::time::Duration;

use lvs_core::ipvs::plan::DaemonRole;
use lvs_core::sys::clock;
use lvs_core::sys::clock::sleep;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::time::Time;

use crate::config::{Balanced, Spec, Vip};
use crate::host::sockets::network_io::NetworkIo;
use crate::host::sync_daemons;
use crate::instance::Instance;
use crate::instance::advert_admission::Incoming;
use crate::peers::handover::quiesce::Quiescer;
use crate::peers::handover::send::{Pass, Selection, addresses, send_connections};
use crate::peers::kernel::sync_daemon_roles::ARP_SETTLE_TIME;
use crate::peers::services::{Services, Site};
use crate::peers::sync_target::SyncTarget;
use crate::peers::threads::Shared;
use crate::protocol::params::OWNER;
use crate::protocol::timers::handover;

/// How long the VIPs stay after a successor has advertised, which it may do before it sends gratuitous ARP.
const VIP_LINGER_TIME: Duration = Duration::from_millis(50);
/// The size of an advertisement with 255 IPv6 addresses, including the IP header.
const MAX_ADVERT_BYTES: usize = 8 + 255 * 16 + 60;

/// Stops IPVS forwarding by starting the backup sync daemon, if `lvs_sync_daemon` and `net.ipv4.vs.backup_only` are set.
/// VIPs that a killed master left behind are handed over first. Returns the VIPs that were removed.
pub fn settle(specs: &[Spec], balanced: &Balanced, network: &mut NetworkIo) -> Vec<Vip> {
    let Some(daemon) = specs.iter().find_map(|s| s.sync_daemon.as_ref()) else { return Vec::new() };
    if !sync_daemons::is_backup_only() {
        return Vec::new();
    }
    let was_master = |s: &&Spec| s.params.priority < OWNER && s.vips.iter().any(|v| network.has_vip(v));
    let mut instances: Vec<Instance> = specs.iter().filter(was_master).cloned().map(Instance::new).collect();
    let (mut removed, mut quiescer) = (Vec::new(), Quiescer::default());
    if !instances.is_empty() {
        let names: Vec<_> = instances.iter().map(|i| i.spec.name.clone()).collect();
        log::warn!("an earlier run was killed as master of {}: completing its handover", names.join(", "));
        let site = Site::new(balanced, specs, &network.host);
        for instance in &mut instances {
            instance.find_interface(&network.host, &[].into(), &[].into(), &[].into());
            quiescer.quiesce(instance.source, site.clone(), Time::ZERO);
        }
        let target = SyncTarget::of(&instances[0].spec, Some(daemon), &network.host);
        if let Err(e) = send_to_successor(&instances, site, &target) {
            log::warn!("cannot send the connections to the successor, which will reset them: {e}");
        }
        match hand_over(&mut instances, network) {
            Ok(vips) => removed = vips,
            Err(e) => log::error!("cannot hand over for the run that was killed: {e}"),
        }
        // The daemon opens and registers its own sockets later.
        network.sockets.clear();
    }
    sync_daemons::replace_all(vec![daemon.in_role(DaemonRole::Backup)], &network.host);
    quiescer.end();
    removed
}

/// Sends the connections to the successor, whose receiver is already running. The kernel's own sync lags by up to 2 s.
fn send_to_successor(instances: &[Instance], site: Site, target: &SyncTarget) -> io::Result<()> {
    let mut selection = Selection::default();
    selection.add(target, &addresses(instances.iter().map(|instance| &instance.spec)));
    send_connections(Pass::Moving, &mut selection.open(Services::read(site)?.into())?, &Shared::default())
}

/// Sends priority 0 for each instance, waits for successors until the handover timeout, and removes the VIPs.
fn hand_over(instances: &mut [Instance], network: &mut NetworkIo) -> io::Result<Vec<Vip>> {
    let mut poll = Poll::new()?;
    let mut end = clock::now();
    for instance in instances.iter_mut() {
        let Some(link) = instance.link else { continue };
        let new = network.open_sockets(&instance.spec, link)?;
        for vrrp in &network.sockets[new] {
            poll.add(&vrrp.socket, vrrp.key(), Interest::Read)?;
        }
        network.advertise(instance, 0, &[])?;
        end = end.max(clock::now() + handover(&instance.spec.params));
    }
    let (mut waiting, mut events): (Vec<&Instance>, _) = (instances.iter().collect(), Vec::new());
    while !waiting.is_empty() && clock::now() < end {
        poll.wait(Some(end), &mut events)?;
        let mut buffer = [0; MAX_ADVERT_BYTES];
        for vrrp in &mut network.sockets {
            while let Ok(Some(received)) = vrrp.socket.receive(&mut buffer) {
                let incoming = Incoming::from_socket(vrrp.protocol, &received, &buffer);
                waiting.retain(|instance| !is_successor(instance, &incoming));
            }
        }
    }
    sleep(VIP_LINGER_TIME);
    let mut removed = Vec::new();
    for vip in instances.iter().flat_map(|instance| &instance.spec.vips) {
        if network.remove_vip(vip) == Ok(true) {
            log::warn!("{vip} was left by an earlier run: removed");
            removed.push(vip.clone());
        }
    }
    sleep(ARP_SETTLE_TIME);
    Ok(removed)
}

fn is_successor(instance: &Instance, incoming: &Incoming<'_>) -> bool {
    incoming.vrid() == Some(instance.spec.vrid)
        && instance.validate(incoming, clock::now()).is_ok_and(|valid| valid.advert().priority > 0)
}
