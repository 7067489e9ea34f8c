//! Claims the configured services at startup, so that no other program manages them at the same time.

use std::time::Duration;

use anyhow::{Context, bail};
use lvs_core::conf::Config;
use lvs_core::desired;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::table::Table;

use lvs_core::runtime::ownership::service_owner::{ServiceOwner, ServiceOwnerError};
use lvs_core::runtime::ownership::table_owner::OwnerError;
use lvs_core::sys::clock;
use lvs_core::sys::poll::Poll;

use crate::config::run_file;
use crate::daemon::args::WatchArgs;
use crate::table::state_file;

/// How long to wait for a program that locks the table briefly, such as `ipvsctl apply`.
const CLAIM_WAIT: Duration = Duration::from_secs(3);

/// Locks the configured services against other daemons. It prefers the numbered lock last used for this configuration
/// file, because the number also selects the state file.
pub(super) fn claim(args: &WatchArgs, config: &Config) -> anyhow::Result<ServiceOwner> {
    let own = state_file::full_path(&args.config);
    let was_used_for_config = |place| {
        let previous = run_file(place, ".json").map(|path| state_file::load(&path).unwrap_or_default());
        previous.is_ok_and(|previous| previous.config == own)
    };
    let until = clock::now() + CLAIM_WAIT;
    loop {
        let services = desired::keys(config).into_iter().flatten().collect();
        match ServiceOwner::claim("tcpcheck", services, was_used_for_config) {
            Err(ServiceOwnerError::Table(OwnerError::Taken(_)) | ServiceOwnerError::Wanted(..))
                if clock::now() < until =>
            {
                let soon = clock::now() + Duration::from_millis(50);
                Poll::new()?.wait(Some(soon), &mut Vec::new())?;
            }
            Err(ServiceOwnerError::Table(OwnerError::Taken(who))) => {
                bail!("{who} keeps the IPVS table here; stop it first")
            }
            other => return Ok(other?),
        }
    }
}

/// Locks the IPVS table, then reads it. In the other order, servers that the previous daemon adds in between would
/// count as down.
pub(super) fn claim_and_read<O>(
    ipvs: &mut impl Ipvs,
    claim: impl FnOnce() -> anyhow::Result<O>,
) -> anyhow::Result<(O, Table)> {
    let owner = claim()?;
    let found = ipvs.read().context("the IPVS table cannot be read")?;
    Ok((owner, found))
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use lvs_core::addr::Family;
    use lvs_core::ipvs::IpvsError;
    use lvs_core::ipvs::fake::Fake;
    use lvs_core::ipvs::plan::Op;
    use lvs_core::ipvs::table::{Service, ServiceKey};

    use super::*;

    /// A table that several programs write.
    struct Shared<'a>(&'a RefCell<Fake>);

    impl Ipvs for Shared<'_> {
        fn read(&mut self) -> Result<Table, IpvsError> {
            self.0.borrow_mut().read()
        }

        fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
            self.0.borrow_mut().apply(ops)
        }
    }

    #[test]
    fn table_is_read_after_the_claim() {
        let table = RefCell::new(Fake::default());
        let key = ServiceKey::tcp(std::net::Ipv4Addr::new(10, 0, 0, 100), 80);
        let final_write = || {
            Shared(&table).apply(&[Op::AddService(key, Service::new("rr", Family::Inet))]);
            Ok(())
        };
        let ((), found) = claim_and_read(&mut Shared(&table), final_write).unwrap();
        assert_eq!(found.services.keys().collect::<Vec<_>>(), [&key]);
    }
}
