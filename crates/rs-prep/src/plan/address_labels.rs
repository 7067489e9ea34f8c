//! The labels of IPv4 VIPs (`lo:0`, `lo:1`, ...): validation of `--label` and allocation of free ones.

use std::collections::{HashMap, HashSet};

use anyhow::{Result, bail};

use crate::cluster::vip::Vip;
use crate::host::HostState;

/// IFNAMSIZ without the terminating NUL.
const MAX_LABEL_BYTES: usize = 15;

/// Parses the value of `--label`.
pub(crate) fn parse(text: &str) -> Result<String> {
    match text.len() {
        0 => bail!("the label is empty"),
        1..=MAX_LABEL_BYTES => Ok(text.to_owned()),
        len => bail!("{len} characters; the kernel allows at most {MAX_LABEL_BYTES}"),
    }
}

/// Returns an error message if `label` does not start with the name of the VIP's device.
pub(super) fn device_mismatch(vip: Vip, label: &str) -> Option<String> {
    let device = vip.device();
    let is_valid = label.strip_prefix(device).is_some_and(|rest| rest.is_empty() || rest.starts_with(':'));
    (!is_valid).then(|| {
        format!(
            "--label {label}: the VIP is on {device}, so its label must start with that name, which ifconfig and ip read as the \
             interface; write {device}:0 or {device}:NAME"
        )
    })
}

/// Allocates a separate label for each VIP, because ifconfig shows only the first address of a label.
pub(super) struct Labels<'a> {
    taken: HashSet<&'a str>,
    /// The next label number to try for each device.
    numbers: HashMap<&'a str, u32>,
}

impl<'a> Labels<'a> {
    pub(super) fn of(host: &'a HostState) -> Self {
        let taken = host.addresses.iter().map(|held| held.label.as_str()).collect();
        Self { taken, numbers: HashMap::new() }
    }

    pub(super) fn next(&mut self, device: &'a str) -> String {
        let number = self.numbers.entry(device).or_default();
        loop {
            let label = format!("{device}:{number}");
            *number += 1;
            if !self.taken.contains(label.as_str()) {
                return label;
            }
        }
    }
}
