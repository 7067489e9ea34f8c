//! Plays faults that end by themselves. The recommended options must harm no more clients than keepalived, as recorded in `peers.txt`.
//!
//! Each column of the table is one test. It writes its rows to `target/short_faults/NAME.txt`, and the output of the
//! daemons to `NAME.log`. `LVS_LAB_PROGRAMS=DIRECTORY` runs the commands of another commit.
#![allow(clippy::expect_used)]

mod application;
mod clients;
mod column;
mod fault;
mod network;
mod site;
mod table;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{env, fs, thread};

use lab::{SECONDS, pause};
use lvs_core::sys::clock;

use crate::clients::Clients;
use crate::column::Column;
use crate::fault::Fault;
use crate::network::Service;
use crate::site::Site;
use crate::table::{Exception, Row};

/// The rows in which the recommended options may be worse than keepalived.
const EXCEPTIONS: &[Exception] = &[];

/// How long the traffic runs before a fault.
const WARM_UP_SECONDS: u32 = 3;
/// How long it runs afterwards. This outlasts a timer of `--reset-after 30s` that the recovery has failed to cancel.
const AFTERMATH_SECONDS: u32 = 35;

/// Plays a fault on a new site, and returns a row for each service.
fn play(column: &Column, fault: Fault, log: &mut String) -> [Row; 2] {
    let mut site = Site::build(column, fault.network(), fault.needs_backup());
    let gateway = site.gateway.clone();
    let mut clients = gateway.on_net(|| Service::ALL.map(|service| Clients::new(fault.network(), service)));
    site.wait_for_sync(&clients.each_ref().map(Clients::lasting_addresses).concat());

    let start = clock::now() + WARM_UP_SECONDS * SECONDS;
    let end = start + fault.duration() + AFTERMATH_SECONDS * SECONDS;
    let open_are_silent = AtomicBool::new(fault.needs_silent_connections());
    thread::scope(|scope| {
        scope.spawn(|| gateway.on_net(|| clients::run(&mut clients, end, &open_are_silent)));
        pause(start.since(clock::now()));
        fault.play(&mut site);
        open_are_silent.store(false, Ordering::Relaxed);
    });

    let rows = gateway.on_net(|| clients.map(|clients| clients.into_row(fault, start)));
    *log += &format!("==== {}\n{}\n", fault.name(), site.log(start));
    rows
}

/// Plays every fault, and saves the results.
fn play_all(column: &Column) -> Vec<Row> {
    let (mut rows, mut log) = (Vec::new(), String::new());
    for fault in Fault::ALL {
        rows.extend(play(column, fault, &mut log));
    }

    let target = env::var_os("CARGO_TARGET_DIR").expect("the runner names the build directory");
    let directory = PathBuf::from(target).join("short_faults");
    fs::create_dir_all(&directory).expect("a directory for the results");
    for (extension, text) in [("txt", table::section(column.name, &rows)), ("log", log)] {
        fs::write(directory.join(format!("{}.{extension}", column.name)), text)
            .expect("a file for the results");
    }
    rows
}

#[track_caller]
fn assert_none(problems: &[String], column: &Column) {
    assert!(problems.is_empty(), "{}\nSee target/short_faults/{}.log.", problems.join("\n"), column.name);
}

fn verify_recommended(column: &Column) {
    let rows = play_all(column);
    assert_none(&table::worse_than_peer(&rows, table::PEERS, EXCEPTIONS), column);
}

#[test]
fn readme_is_no_worse_than_keepalived() {
    verify_recommended(&Column::readme());
}

#[test]
fn suspect_after_is_no_worse_than_keepalived() {
    verify_recommended(&Column::suspect_after());
}

#[test]
fn sticky_site_is_no_worse_than_keepalived() {
    verify_recommended(&Column::sticky_site());
}

#[test]
fn recorded_peer_keepalived() {
    let column = Column::keepalived();
    assert_none(&table::differences_from_record(&play_all(&column), table::PEERS, column.name), &column);
}
