//! Plays each event on each supported setup, and compares what has settled with `expected.txt`.
//!
//! Each setup is one test. It writes its rows to `target/setups/NAME.txt`, and the output of the commands and
//! daemons to `NAME.log`. `LVS_LAB_PROGRAMS=DIRECTORY` runs the commands of another commit.
#![allow(clippy::expect_used)]

mod application;
mod apply;
mod cell;
mod clients;
mod event;
mod expected;
mod machine;
mod sessions;
mod setup;
mod site;

use std::path::PathBuf;
use std::{env, fs};

use lab::fixtures::programs;

use crate::cell::Cell;
use crate::event::Event;
use crate::machine::Rejected;
use crate::setup::{A, Setup};
use crate::site::Site;

/// Plays the events in order. They share a site for as long as it returns to its initial state.
fn play(setup: &Setup, log: &mut String) -> Result<Vec<Cell>, Rejected> {
    let mut site = Site::build(setup)?;
    let mut cells: Vec<Cell> = Vec::new();
    for event in Event::ALL.into_iter().filter(|event| event.applies_to(setup)) {
        let remark = event.play(&mut site)?;
        let mut cell = Cell::observe(&mut site, event);
        cell.remarks.extend(remark);
        let mut is_reusable = true;
        if !event.is_permanent() {
            event.undo(&mut site);
            let initial = cells.first().unwrap_or(&cell);
            let has_recovered = site.returns_to(&initial.clients, initial.status);
            if !has_recovered {
                cell.remarks.push("no recovery".to_owned());
            }
            is_reusable = has_recovered && site.vip_path() == [A.name];
        }
        *log += &format!("==== {cell}\n{}\n", site.log());
        cells.push(cell);
        if !is_reusable {
            drop(site);
            site = Site::build(setup)?;
        }
    }
    apply::verify(&mut site);
    Ok(cells)
}

fn save(file: &str, text: &str) {
    let target = env::var_os("CARGO_TARGET_DIR").expect("the runner names the build directory");
    let directory = PathBuf::from(target).join("setups");
    fs::create_dir_all(&directory).expect("a directory for the results");
    fs::write(directory.join(file), text).expect("a file for the results");
}

fn verify(setup: &Setup) {
    let name = setup.name;
    let mut log = String::new();
    let cells = play(setup, &mut log);
    save(&format!("{name}.log"), &log);
    save(&format!("{name}.txt"), &cell::section(name, cells.as_deref().unwrap_or_default()));
    match cells {
        Ok(cells) => {
            let table = fs::read_to_string(lab::source(expected::FILE)).expect("the expected table");
            let problems = expected::compare(&table, name, &cells);
            assert!(problems.is_empty(), "{}\nSee target/setups/{name}.log.", problems.join("\n"));
        }
        Err(rejected) => {
            assert!(programs::other_commit().is_some(), "{rejected}");
            lab::skip(&rejected.to_string());
        }
    }
}

#[test]
fn twins() {
    verify(&Setup::twins());
}

#[test]
fn fail_open() {
    verify(&Setup::fail_open());
}

#[test]
fn classic() {
    verify(&Setup::classic());
}

#[test]
fn ipv6() {
    verify(&Setup::ipv6());
}

#[test]
fn fast_failover() {
    verify(&Setup::fast_failover());
}

#[test]
fn database() {
    verify(&Setup::database());
}

#[test]
fn several_services() {
    verify(&Setup::several_services());
}

#[test]
fn priorities() {
    verify(&Setup::priorities());
}

#[test]
fn instance_file() {
    verify(&Setup::instance_file());
}

#[test]
fn serving_directors() {
    verify(&Setup::serving_directors());
}

#[test]
fn firewalled_twins() {
    verify(&Setup::firewalled_twins());
}

#[test]
fn firewalled_serving() {
    verify(&Setup::firewalled_serving());
}

#[test]
fn drop_in() {
    verify(&Setup::drop_in());
}

#[test]
fn floating_ip() {
    verify(&Setup::floating_ip());
}
