//! Stores the weights that servers had before a drain, until the next boot.
//!
//! Each server has its own file, so drains of different servers do not conflict. The file is written before the weight
//! is set to 0, so the old weight survives if the drain is killed.

use std::borrow::Borrow;
use std::io;
use std::path::{Path, PathBuf};

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::sys::file::{self, replace_run_file};
use lvs_core::sys::lock::Lock;
use lvs_core::sys::{netns, run_dir};

use crate::drain_hash_adjustments::Adjustments;

/// The directory of saved weights for one network namespace.
pub(crate) struct SavedWeights(PathBuf);

impl SavedWeights {
    /// Returns the store of the current network namespace under `/run/lvs`. Fails if /proc is not available.
    pub(crate) fn open() -> io::Result<Self> {
        let dir = run_dir::LVS.path();
        // Reading needs no directory, and saving reports the error.
        let _ = run_dir::prepare(dir);
        Ok(Self::below(dir, &netns::name()?))
    }

    /// Returns the store of `namespace` under another directory.
    pub(crate) fn below(dir: &Path, namespace: &str) -> Self {
        Self(dir.join(format!("drained-{namespace}")))
    }

    /// Reads the saved weight of a server, if any. Fails if the file is unreadable or malformed.
    pub(crate) fn get(&self, key: &ServiceKey, server: Endpoint) -> io::Result<Option<SavedWeight>> {
        let path = self.0.join(name(key, server));
        match file::read_state(&path) {
            Ok(text) => SavedWeight::parse(&String::from_utf8_lossy(&text)).map(Some).ok_or_else(|| {
                io::Error::new(
                    io::ErrorKind::InvalidData,
                    format!("{} does not contain a saved weight", path.display()),
                )
            }),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(e) => Err(e),
        }
    }

    /// Saves the weight of a server. Weight 0 is skipped, so a second drain does not overwrite the original weight.
    pub(crate) fn save(&self, key: &ServiceKey, server: Endpoint, saved: &SavedWeight) -> io::Result<()> {
        if saved.weight == 0 {
            return Ok(());
        }
        file::create_run_dir(&self.0)?;
        let text = format!("{}\n{}\n{}\n", saved.weight, saved.connections, saved.rule);
        replace_run_file(&self.0.join(name(key, server)), text.as_bytes())
    }

    /// Deletes the saved weight of a server. Returns true if there was one.
    pub(crate) fn forget(&self, key: &ServiceKey, server: Endpoint) -> io::Result<bool> {
        match file::remove(self.0.join(name(key, server))) {
            Ok(()) => Ok(true),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(e) => Err(e),
        }
    }

    /// Waits until no other drain is changing weights.
    pub(crate) fn lock(&self) -> io::Result<Lock> {
        Lock::take(&self.0.with_extension("lock"))
    }

    /// Reads the fallback flag and the raised weights that drains have set in an `sh` or `mh` service.
    pub(crate) fn adjustments(&self, key: &ServiceKey) -> io::Result<Adjustments> {
        match file::read_state(self.adjustments_path(key)) {
            Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(Adjustments::default()),
            Err(e) => Err(e),
        }
    }

    /// Saves the changes that drains have made to an `sh` or `mh` service. A service without any has no file.
    pub(crate) fn set_adjustments(&self, key: &ServiceKey, adjustments: &Adjustments) -> io::Result<()> {
        let path = self.adjustments_path(key);
        if *adjustments != Adjustments::default() {
            return replace_run_file(&path, &serde_json::to_vec(adjustments)?);
        }
        file::remove(path).or_else(|e| if e.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(e) })
    }

    fn adjustments_path(&self, key: &ServiceKey) -> PathBuf {
        self.0.join(format!("{}adjustments.json", prefix(key)))
    }

    /// Deletes the saved weights that `ops` made obsolete. Errors are ignored, because `resume` verifies each record.
    pub(crate) fn forget_changed<'o>(ops: impl IntoIterator<Item = &'o Op>) {
        let _ = Self::open().and_then(|saved| saved.discard_obsolete(ops));
    }

    /// Deletes the saved weights of servers that `ops` deleted, re-added or gave a weight. Returns the operations that
    /// put a drained server back in service.
    pub(crate) fn discard_obsolete(&self, ops: impl IntoIterator<Item: Borrow<Op>>) -> io::Result<Vec<Op>> {
        let mut back = Vec::new();
        // The directory is usually missing or empty. Avoid a file lookup per operation in that case.
        if file::list_dir(&self.0).map_or(true, |mut files| files.next().is_none()) {
            return Ok(back);
        }
        for op in ops {
            let op = op.borrow();
            match op {
                Op::EditServer(key, server, new) if new.weight > 0 => {
                    let drained = self.forget(key, *server)?;
                    back.extend(drained.then(|| op.clone()));
                }
                Op::AddServer(key, server, _) | Op::DelServer(key, server) => {
                    self.forget(key, *server)?;
                }
                // The flags are now the administrator's choice, so a resume must leave them.
                Op::EditService(key, _) => {
                    let mut adjustments = self.adjustments(key)?;
                    adjustments.added_fallback = false;
                    self.set_adjustments(key, &adjustments)?;
                }
                Op::DelService(key) => self.forget_all(&prefix(key))?,
                Op::Flush => self.forget_all("")?,
                _ => {}
            }
        }
        Ok(back)
    }

    fn forget_all(&self, prefix: &str) -> io::Result<()> {
        for name in file::list_dir(&self.0)? {
            if name.to_string_lossy().starts_with(prefix) {
                file::remove(self.0.join(name))?;
            }
        }
        Ok(())
    }
}

/// The state of a server before it was drained.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SavedWeight {
    /// The weight to restore.
    pub weight: u32,
    /// The server's total connection counter.
    connections: u64,
    /// The ipvsadm rule that sets the server's weight to 0, which also records the server's other settings.
    rule: String,
}

impl SavedWeight {
    /// Creates a record. `drained` is the operation that sets the server's weight to 0.
    pub(crate) fn new(weight: u32, connections: u64, drained: &Op) -> Self {
        Self { weight, connections, rule: drained.to_string() }
    }

    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let weight = lines.next()?.parse().ok()?;
        let connections = lines.next()?.parse().ok()?;
        Some(Self { weight, connections, rule: lines.next()?.to_owned() })
    }

    /// Returns true if `now` may still be the server that was drained.
    ///
    /// IPVS servers have no unique ID, but a re-added server's counters restart from zero, unless it returns within the
    /// two minutes for which the kernel keeps deleted servers (`IP_VS_DEST_TRASH_PERIOD`).
    pub(crate) fn fits(&self, now: &Self) -> bool {
        self.rule == now.rule && now.connections >= self.connections
    }
}

/// Returns the file name for a server, such as `TCP-192.168.15.111:7885-192.168.15.102:7885`.
fn name(key: &ServiceKey, server: Endpoint) -> String {
    format!("{}{server}", prefix(key))
}

fn prefix(key: &ServiceKey) -> String {
    match key {
        ServiceKey::Addr { protocol, vip } => format!("{protocol}-{vip}-"),
        ServiceKey::Mark { mark, family: Family::Inet } => format!("FWM-{mark}-"),
        ServiceKey::Mark { mark, family: Family::Inet6 } => format!("FWM6-{mark}-"),
    }
}
