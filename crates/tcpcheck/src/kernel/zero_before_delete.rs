//! Gives a real server weight 0 just before it is deleted, for kernels before Linux 5.9. No I/O.
//!
//! Those kernels keep the connection entries of a deleted server, and drop the first SYN of a client that reuses the port of
//! one. They schedule that SYN anew only if the server's last weight was 0, `expire_nodest_conn` is on, and `conn_reuse_mode`
//! is not 0. The edit does not depend on these sysctls, because they count when the SYN arrives, and may change until then.

use lvs_core::ipvs::IpvsError;
use lvs_core::ipvs::load::Ops;
use lvs_core::ipvs::op_list::OpList;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::{Server, Table};
use lvs_core::sys::kernel_version::KernelVersion;

/// Returns true if this kernel needs the weight 0, or if its version is unknown.
pub(crate) fn is_needed(kernel: Option<KernelVersion>) -> bool {
    !kernel.is_some_and(KernelVersion::flushes_removed_servers)
}

/// A list of operations, with an edit to weight 0 in front of each deletion of a server.
pub(super) struct ZeroBeforeDelete {
    pub(super) ops: OpList,
    /// The indices of the inserted edits, in ascending order.
    inserted: Vec<usize>,
}

impl ZeroBeforeDelete {
    /// Inserts the edits into `original`, which is about to be applied to `table`.
    pub(super) fn new(original: &OpList, table: &Table) -> Self {
        let (mut ops, mut inserted) = (OpList::with_capacity(original.count()), Vec::new());
        for op in original.iter() {
            if let Some(edit) = edit_before(&op, table) {
                inserted.push(ops.count());
                ops.push(edit);
            }
            ops.push(op);
        }
        Self { ops, inserted }
    }

    /// Converts the kernel's refusals to those of the original list. A refused edit does not matter, so it is dropped.
    pub(super) fn original_refusals(&self, refused: Vec<(usize, IpvsError)>) -> Vec<(usize, IpvsError)> {
        let mut original = Vec::new();
        for (index, error) in refused {
            if let Err(edits_in_front) = self.inserted.binary_search(&index) {
                original.push((index - edits_in_front, error));
            }
        }
        original
    }
}

fn edit_before(op: &Op, table: &Table) -> Option<Op> {
    let Op::DelServer(key, endpoint) = op else { return None };
    let server = table.services.get(key)?.servers.get(endpoint)?;
    (server.weight != 0).then_some(Op::EditServer(*key, *endpoint, Server { weight: 0, ..*server }))
}

#[cfg(test)]
mod tests {
    use lvs_core::rule::NoNames;
    use lvs_core::table_file::TableFile;

    use super::*;

    /// Deletes a server with weight 3, one with weight 0, and one with weight 1.
    fn three_deletions() -> ZeroBeforeDelete {
        let rules = "-A -f 1\n-a -f 1 -r 10.0.0.1:80 -m -w 3\n-a -f 1 -r 10.0.0.2:80 -m -w 0\n-a -f 1 -r 10.0.0.3:80 -m\n";
        let table = TableFile::parse("rules", rules, &NoNames).table;
        let (key, entry) = table.services.first_key_value().unwrap();
        let deletions = entry.servers.keys().map(|endpoint| Op::DelServer(*key, *endpoint)).collect();
        ZeroBeforeDelete::new(&deletions, &table)
    }

    #[test]
    fn each_server_keeps_its_weight_until_its_own_deletion() {
        let expected = [
            "-e -f 1 -r 10.0.0.1:80 -m -w 0",
            "-d -f 1 -r 10.0.0.1:80",
            "-d -f 1 -r 10.0.0.2:80",
            "-e -f 1 -r 10.0.0.3:80 -m -w 0",
            "-d -f 1 -r 10.0.0.3:80",
        ];
        assert_eq!(Vec::from_iter(three_deletions().ops.iter().map(|op| op.to_string())), expected);
    }

    #[test]
    fn refusals_refer_to_the_original_operations() {
        let refusal = |index, errno| (index, IpvsError { errno, text: String::new() });
        let refused = vec![refusal(0, 10), refusal(1, 11), refusal(3, 13), refusal(4, 14)];
        assert_eq!(three_deletions().original_refusals(refused), [refusal(0, 11), refusal(2, 14)]);
    }

    #[test]
    fn only_old_and_unknown_kernels_need_it() {
        let kernels = [None, Some(KernelVersion::new(4, 18)), Some(KernelVersion::new(5, 9))];
        assert_eq!(kernels.map(is_needed), [true, true, false]);
    }
}
