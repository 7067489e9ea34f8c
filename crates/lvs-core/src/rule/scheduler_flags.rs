//! Prints and parses the scheduler flags of `-b`.

use super::print::Dialect;
use crate::ipvs::scheduler::{FLAGS, GENERAL, Scheduler};
use crate::ipvs::table::{Service, ServiceFlags};

/// Returns the names of a service's scheduler flags, or `None` if none is set. ipvsadm has no name for the third flag
/// of sh and mh, so in its dialect the list may be empty.
pub fn scheduler_flags(
    service: &Service,
    dialect: Dialect,
) -> Option<impl Iterator<Item = &'static str> + use<>> {
    let own = Scheduler::flags_of(&service.scheduler);
    let nameless = dialect == Dialect::Ipvsadm && own != GENERAL;
    let set = FLAGS.map(|flag| service.flags.has(flag));
    let names = own.into_iter().zip(set).take(if nameless { 2 } else { 3 });
    set.contains(&true).then(|| names.filter(|(_, set)| *set).map(|(name, _)| name))
}

/// Parses a comma-separated list of scheduler flags. The error is the first unknown name.
pub(super) fn parse_flags<'a>(list: &'a str, scheduler: &str) -> Result<ServiceFlags, &'a str> {
    let mut flags = ServiceFlags::default();
    for word in list.split(',').filter(|w| !w.is_empty()) {
        let find = |names: [&str; 3]| names.iter().position(|n| *n == word);
        let index = find(Scheduler::flags_of(scheduler)).or_else(|| find(GENERAL));
        flags = flags.with(FLAGS[index.ok_or(word)?]);
    }
    Ok(flags)
}
