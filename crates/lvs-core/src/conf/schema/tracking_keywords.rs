//! Keywords of tracked scripts, files, processes and BFD sessions.

use super::field_binding::Value::*;
use super::field_binding::{ANY_DURATION, NONZERO_DURATION, Row, Rows, field, keywords, used};
use super::{Block, DAEMONS};
use crate::conf::model::{BfdSession, Script, TrackFile, TrackProcess};

pub(super) static SCRIPT: Block = Block { name: "vrrp_script", keywords: &[keywords!(SCRIPT_ROWS)] };

#[rustfmt::skip]
pub(crate) const SCRIPT_ROWS: Rows<Script> = &[&[
    used("script", Custom("COMMAND ..."), "command to run; exit status 0 is success"),
    used("interval", Seconds(field!(interval), NONZERO_DURATION), "time between two runs; default 1"),
    used("timeout", Seconds(field!(timeout), NONZERO_DURATION), "the script is killed and fails after this time; default: interval"),
    used("weight", Weight(field!(weight), 253), "priority adjustment, -253 to 253; default 0, with which a failure causes FAULT"),
    used("rise", Count(field!(rise), 1..=i32::MAX as u32), "consecutive successes before the script counts as up; default 1"),
    used("fall", Count(field!(fall), 1..=i32::MAX as u32), "consecutive failures before the script counts as down; default 1"),
    used("user", Custom("USER [GROUP]"), "user that runs the script; default: script_user"),
    used("init_fail", Switch(field!(init_fail)), "treat the script as failed until it first succeeds; default off"),
]];

pub(super) static TRACK_FILE: Block = Block { name: "track_file", keywords: &[keywords!(FILE_ROWS)] };

#[rustfmt::skip]
pub(crate) const FILE_ROWS: Rows<TrackFile> = &[&[
    used("file", Custom("PATH"), "the file that holds the number"),
    used("weight", Weight(field!(weight), 254), "multiplier for the file's value, -254 to 254; default 1; with 0, any nonzero value causes FAULT"),
    used("init_file", Custom("[N [overwrite]]"), "create the file at startup with this value"),
]];

pub(super) static TRACK_PROCESS: Block =
    Block { name: "vrrp_track_process", keywords: &[keywords!(PROCESS_ROWS)] };

#[rustfmt::skip]
pub(crate) const PROCESS_ROWS: Rows<TrackProcess> = &[&[
    used("process", Custom("COMMAND ..."), "the program's name, and arguments to compare"),
    used("param_match", Custom("initial|partial"), "how arguments are compared; default: exactly"),
    used("weight", Weight(field!(weight), 254), "priority adjustment, -254 to 254; default 0, with which a failure causes FAULT"),
    used("quorum", Count(field!(quorum), 1..=u32::MAX), "minimum number of running processes; default 1"),
    used("quorum_max", Number(field!(quorum_max), 0..=u32::MAX), "maximum number of running processes; default: no limit"),
    used("delay", Custom("SECONDS"), "sets fork_delay and terminate_delay"),
    used("fork_delay", Seconds(field!(fork_delay), ANY_DURATION), "delay before a new process is counted; default 0"),
    used("terminate_delay", Seconds(field!(terminate_delay), ANY_DURATION), "delay before the exit of a process is counted; default 0"),
    used("full_command", Flag(field!(full_command)), "compare the whole command line; default off"),
]];

pub(super) static BFD: Block = Block { name: "bfd_instance", keywords: &[keywords!(BFD_ROWS)] };

#[rustfmt::skip]
pub(crate) const BFD_ROWS: Rows<BfdSession> = &[&[
    Row::used(DAEMONS, "neighbor_ip", Custom("IP"), "address of the BFD neighbor"),
    Row::old("neighbour_ip", "neighbor_ip", "IP"),
    used::<BfdSession>("weight", Weight(field!(weight), 253), "priority adjustment, -253 to 253; default 0, with which a session that is down causes FAULT").takes("N [reverse|noreverse]"),
    Row::ignored("source_ip", Discarded("IP"), "local address; set this and the other session parameters in BIRD's configuration"),
    Row::ignored("min_rx", Discarded("MS"), "minimum receive interval"),
    Row::ignored("min_tx", Discarded("MS"), "minimum transmit interval"),
    Row::ignored("idle_tx", Discarded("MS"), "transmit interval while the session is down"),
    Row::ignored("multiplier", Discarded("N"), "lost packets before the session is down"),
    Row::ignored("passive", Discarded(""), "wait for the neighbor to start the session"),
    Row::ignored("ttl", Discarded("N"), "TTL of packets"),
    Row::ignored("hoplimit", Discarded("N"), "hop limit of packets"),
    Row::ignored("max_hops", Discarded("N"), "maximum number of hops to the neighbor"),
    Row::ignored("vrrp", Discarded(""), "notify only VRRP instances; here every block that names the session follows it"),
    Row::ignored("checker", Discarded(""), "notify only health checks; here every block that names the session follows it"),
]];
