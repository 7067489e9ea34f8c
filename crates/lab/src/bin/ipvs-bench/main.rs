//! `scripts/bench ipvsctl` inside the guest: ipvsctl against ipvsadm and against ready-made netlink batches, in one boot.
//!
//! Each figure is a median of runs in turn, every program timed from its start to its end. `ipvs-bench ready FILE` is the
//! program that sends ready-made batches; `ipvs-bench hashed` is `scripts/bench hashed`.

mod hashed;
mod measure;
mod ready;
mod space;

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, ensure};
use measure::{Run, median, pairs, system_calls};
use space::{Shape, Space};

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let done = match words.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        ["ready", file] => ready::send_file(Path::new(file)),
        ["hashed"] => in_folder(|folder| hashed::ways(folder).and_then(|()| hashed::schedulers(folder))),
        _ => in_folder(measure_all),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(e) => {
            // Nobody to tell when standard error is closed.
            let _ = writeln!(std::io::stderr().lock(), "ipvs-bench: {e:#}");
            ExitCode::FAILURE
        }
    }
}

/// One line of the result.
pub(crate) fn say(line: &str) -> Result<()> {
    Ok(writeln!(std::io::stdout().lock(), "{line}")?)
}

/// Gives a measurement a folder for its files.
fn in_folder(measure: fn(&Path) -> Result<()>) -> Result<()> {
    let folder = std::env::temp_dir().join(format!("ipvs-bench-{}", std::process::id()));
    std::fs::create_dir_all(&folder)?;
    let result = measure(&folder);
    let _ = std::fs::remove_dir_all(&folder);
    result
}

fn measure_all(folder: &Path) -> Result<()> {
    let files = Files::write(folder)?;
    loads(&files)?;
    Space::fresh(|| lists(&files))?;
    Space::fresh(|| start_up(folder))?;
    memory(folder)
}

/// The table of 1,020 services with 10 real servers each, as rule lines and as netlink messages.
struct Files {
    rules: PathBuf,
    ready: PathBuf,
    lines: usize,
}

impl Files {
    fn write(folder: &Path) -> Result<Self> {
        let text = Shape { services: 1020, servers: 10 }.rules("rr");
        let files =
            Self { rules: folder.join("rules"), ready: folder.join("ready"), lines: text.lines().count() };
        std::fs::write(&files.rules, &text)?;
        std::fs::write(&files.ready, ready::make(&text)?)?;
        Ok(files)
    }

    fn loaders(&self) -> Result<[Run; 3]> {
        Ok([
            Run::new("ipvsadm", &["-R"]).input(&self.rules),
            Run::new("ipvsctl", &["-R"]).input(&self.rules),
            ready::sender(&self.ready)?,
        ])
    }
}

/// Loads into the clean table of a fresh namespace, and right after the flush of a big one.
fn loads(files: &Files) -> Result<()> {
    let [theirs, ours, ready] = files.loaders()?;
    for (what, rounds, flushed) in
        [("into a clean table", 15, false), ("after the flush of a big table", 5, true)]
    {
        let mut times = [Vec::new(), Vec::new(), Vec::new()];
        for _ in 0..rounds {
            for (run, times) in [&theirs, &ours, &ready].into_iter().zip(&mut times) {
                times.push(Space::fresh(|| {
                    if flushed {
                        ready.time()?;
                        Run::new("ipvsctl", &["-C"]).time()?;
                    }
                    run.time()
                })?);
            }
        }
        let [old, new, least] = times.map(median);
        say(&format!(
            "load {} rules {what}: ipvsadm -R {old:.3} s, ipvsctl -R {new:.4} s, ready-made batches {least:.4} s \
             (medians of {rounds}): {:.1} times faster than ipvsadm, {:.2} times ready-made batches",
            files.lines,
            old / new,
            new / least
        ))?;
    }
    Ok(())
}

/// Listings of the table, equal byte for byte.
fn lists(files: &Files) -> Result<()> {
    let [_, ours, _] = files.loaders()?;
    let calls = system_calls(&ours)?;
    say(&format!("ipvsctl -R: {calls} system calls for {} rules", files.lines))?;
    for line in ["-Ln", "-Sn", "-Ln --stats", "-Ln --rate --exact"] {
        let words: Vec<&str> = line.split(' ').collect();
        let both = ["ipvsadm", "ipvsctl"].map(|program| Run::new(program, &words));
        ensure!(both[0].output()? == both[1].output()?, "{line}: the listings differ");
        let [old, new] = pairs(&both, 15)?;
        let calls = system_calls(&both[1])?;
        say(&format!(
            "list {line}: ipvsadm {old:.4} s, ipvsctl {new:.4} s (medians of 15), {:.1} times faster; {calls} system calls for \
             1,020 services",
            old / new
        ))?;
    }
    Ok(())
}

fn start_up(folder: &Path) -> Result<()> {
    let small = "-A -t 127.0.0.1:80 -s rr\n-a -t 127.0.0.1:80 -r 127.0.0.1:80 -g -w 1\n";
    let file = folder.join("small");
    std::fs::write(&file, small)?;
    Run::new("ipvsctl", &["-R"]).input(&file).time()?;
    for line in ["-Ln", "-e -t 127.0.0.1:80 -r 127.0.0.1:80 -g -w 2", "-C"] {
        let words: Vec<&str> = line.split(' ').collect();
        let runs = [Run::new("ipvsadm", &words), Run::new("ipvsctl", &words), Run::new("true", &[])];
        let [old, new, least] = pairs(&runs, 101)?.map(|seconds| seconds * 1e3);
        say(&format!(
            "one command, {}: ipvsadm {old:.2} ms, ipvsctl {new:.2} ms, true(1) {least:.2} ms (medians of 101): {:.2} times ipvsadm",
            words[0],
            new / old
        ))?;
    }
    Ok(())
}

/// Peaks of resident memory while 1,000 to 100,000 real servers are loaded and listed.
fn memory(folder: &Path) -> Result<()> {
    let sizes = [1, 50, 100];
    let mut peaks = vec![Vec::new(); 5];
    for services in sizes {
        let file = folder.join("many");
        std::fs::write(&file, Shape { services, servers: 1000 }.rules("rr"))?;
        Space::fresh(|| {
            let lines = [&["-R"][..], &["-Ln"], &["-Sn"], &["-Ln", "--stats"], &["list", "--json"]];
            for (words, peaks) in lines.into_iter().zip(&mut peaks) {
                peaks.push(Run::new("ipvsctl", words).input(&file).peak()?);
            }
            Ok(())
        })?;
    }
    for (line, p) in ["-R", "-Ln", "-Sn", "-Ln --stats", "list --json"].into_iter().zip(&peaks) {
        let [small, middle, large] = p.as_slice() else { anyhow::bail!("three sizes") };
        let a_rule = (large.saturating_sub(*small)) as f64 * 1024.0 / 99_000.0;
        say(&format!(
            "ipvsctl {line}: {small} KiB with 1,000 real servers, {middle} with 50,000, {large} with 100,000: {a_rule:.0} bytes each"
        ))?;
    }
    Ok(())
}

/// Where what the measured programs print goes.
pub(crate) fn null() -> Result<std::fs::File> {
    std::fs::OpenOptions::new().write(true).open("/dev/null").context("/dev/null")
}
