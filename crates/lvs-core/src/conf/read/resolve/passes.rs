//! Runs the whole-configuration checks in order.

use super::duplicate_names::drop_duplicates;
use super::duplicate_vrid::reject_duplicate_vrids;
use super::group_members::members;
use super::sync_daemon::sync_daemon;
use super::vip_limit::too_many_vips;
use super::{check_references, group_weights, service, tracking};
use crate::conf::model::Config;
use crate::conf::read::Context;
use crate::conf::read::blocks::{
    BFD, INSTANCE, SCRIPT, SERVER, SERVER_GROUP, SYNC_GROUP, TRACK_FILE, TRACK_PROCESS,
};
use crate::conf::read::instance::vmac;

/// Validates and resolves all references between blocks.
pub(in crate::conf::read) fn resolve(cx: &mut Context<'_>, config: &mut Config) {
    let left = &mut config.left_out;
    drop_duplicates(cx, INSTANCE, &mut config.instances, left, |i| &i.name);
    drop_duplicates(cx, SCRIPT, &mut config.scripts, left, |s| &s.name);
    drop_duplicates(cx, TRACK_FILE, &mut config.track_files, left, |f| &f.name);
    drop_duplicates(cx, TRACK_PROCESS, &mut config.track_processes, left, |p| &p.name);
    drop_duplicates(cx, BFD, &mut config.bfd_sessions, left, |b| &b.name);
    drop_duplicates(cx, SYNC_GROUP, &mut config.sync_groups, left, |g| &g.name);
    drop_duplicates(cx, SERVER_GROUP, &mut config.server_groups, left, |g| &g.name);
    cx.findings.set_block(Some(INSTANCE));
    too_many_vips(cx, &mut config.instances, &mut config.left_out);
    reject_duplicate_vrids(cx, &mut config.instances, &mut config.left_out);
    vmac::leave_out_shared(cx, &mut config.instances, &mut config.left_out);
    vmac::drop_duplicate_names(cx, &mut config.instances);
    vmac::set_names(config);
    tracking::resolve(cx, config);
    members(cx, config);
    group_weights::ignore_weights(cx, config);
    sync_daemon(cx, config);
    cx.findings.set_block(Some(SERVER));
    check_references::resolve(cx, config);
    service::resolve(cx, config);
}
