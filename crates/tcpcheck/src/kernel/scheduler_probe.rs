//! Finds out whether the kernel has the schedulers and persistence engines of a table, without changing its own.

use std::collections::BTreeMap;

use anyhow::bail;
use lvs_core::addr::Family;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Service, ServiceKey, Table};
use nix::libc::ENOENT;

const PROBE_KEY: ServiceKey = ServiceKey::Mark { mark: u32::MAX, family: Family::Inet6 };

/// Fails if the kernel would refuse a service for lack of a module. It may block while the kernel loads one.
///
/// The probe is an IPv6 service with the invalid prefix length 0. The kernel always refuses it, but first looks up its modules.
pub(crate) fn require_schedulers(kernel: &mut impl Ipvs, table: &Table) -> anyhow::Result<()> {
    let mut users = BTreeMap::new();
    for (key, entry) in &table.services {
        users.entry((&entry.service.scheduler, &entry.service.engine)).or_insert(key);
    }
    for ((scheduler, engine), key) in users {
        let probe = Service { netmask: 0, engine: engine.clone(), ..Service::new(scheduler, Family::Inet6) };
        match kernel.apply(&[Op::AddService(PROBE_KEY, probe)]).pop() {
            Some(Err(error)) if error.errno == ENOENT => bail!("{key}: {error}"),
            Some(Ok(())) => drop(kernel.apply(&[Op::DelService(PROBE_KEY)])),
            _ => {}
        }
    }
    Ok(())
}
