//! The guest side of `scripts/bench ipvsctl`: compares ipvsctl with ipvsadm and with prebuilt netlink batches.
//!
//! Each result is the median wall time of interleaved runs. `ipvs-bench ready FILE` sends prebuilt batches.

mod measure;
mod namespace;
mod prebuilt_batches;
mod running_table;
mod table_generator;

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, ensure};
use measure::{Run, median, pairs, system_calls};
use namespace::Namespace;
use table_generator::Shape;

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let done = match words.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        ["ready", file] => prebuilt_batches::send_file(Path::new(file)),
        _ => measure_all(),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(e) => {
            // A write error on stderr cannot be reported.
            let _ = writeln!(std::io::stderr().lock(), "ipvs-bench: {e:#}");
            ExitCode::FAILURE
        }
    }
}

/// Prints one line of results.
pub(crate) fn print_line(line: &str) -> Result<()> {
    Ok(writeln!(std::io::stdout().lock(), "{line}")?)
}

fn measure_all() -> Result<()> {
    let temporary = tempfile::tempdir()?;
    let directory = temporary.path();
    let files = Files::write(directory)?;
    loads(&files)?;
    Namespace::fresh(|| lists(&files))?;
    Namespace::fresh(|| start_up(directory))?;
    memory(directory)?;
    running_table::measure(&files, directory)
}

/// The table of 1,020 services with 10 real servers each, as rule lines and as netlink messages.
struct Files {
    rules: PathBuf,
    ready: PathBuf,
    lines: usize,
}

impl Files {
    fn write(directory: &Path) -> Result<Self> {
        let text = Shape { services: 1020, servers: 10 }.rules();
        let files = Self {
            rules: directory.join("rules"),
            ready: directory.join("ready"),
            lines: text.lines().count(),
        };
        std::fs::write(&files.rules, &text)?;
        std::fs::write(&files.ready, prebuilt_batches::make(&text)?)?;
        Ok(files)
    }

    fn loaders(&self) -> Result<[Run; 3]> {
        Ok([
            Run::new("ipvsadm", &["-R"]).input(&self.rules),
            Run::new("ipvsctl", &["-R"]).input(&self.rules),
            prebuilt_batches::sender(&self.ready)?,
        ])
    }
}

/// Times loading into an empty table, both in a new namespace and right after flushing a large table.
fn loads(files: &Files) -> Result<()> {
    let [theirs, ours, ready] = files.loaders()?;
    for (what, rounds, flushed) in
        [("into a clean table", 15, false), ("after the flush of a big table", 5, true)]
    {
        let mut times = [Vec::new(), Vec::new(), Vec::new()];
        for _ in 0..rounds {
            for (run, times) in [&theirs, &ours, &ready].into_iter().zip(&mut times) {
                times.push(Namespace::fresh(|| {
                    if flushed {
                        ready.time()?;
                        Run::new("ipvsctl", &["-C"]).time()?;
                    }
                    run.time()
                })?);
            }
        }
        let [old, new, baseline] = times.map(median);
        print_line(&format!(
            "load {} rules {what}: ipvsadm -R {old:.3} s, ipvsctl -R {new:.4} s, ready-made batches {baseline:.4} s \
             (medians of {rounds}): {:.1} times faster than ipvsadm, {:.2} times ready-made batches",
            files.lines,
            old / new,
            new / baseline
        ))?;
    }
    Ok(())
}

/// Times the listing commands, after checking that both tools print identical output.
fn lists(files: &Files) -> Result<()> {
    let [_, ours, _] = files.loaders()?;
    let calls = system_calls(&ours)?;
    print_line(&format!("ipvsctl -R: {calls} system calls for {} rules", files.lines))?;
    for line in ["-Ln", "-Sn", "-Ln --stats", "-Ln --rate --exact"] {
        let words: Vec<&str> = line.split(' ').collect();
        let both = ["ipvsadm", "ipvsctl"].map(|program| Run::new(program, &words));
        ensure!(both[0].output()? == both[1].output()?, "{line}: the listings differ");
        let [old, new] = pairs(&both, 15)?;
        let calls = system_calls(&both[1])?;
        print_line(&format!(
            "list {line}: ipvsadm {old:.4} s, ipvsctl {new:.4} s (medians of 15), {:.1} times faster; {calls} system calls for \
             1,020 services",
            old / new
        ))?;
    }
    Ok(())
}

fn start_up(directory: &Path) -> Result<()> {
    let small = "-A -t 127.0.0.1:80 -s rr\n-a -t 127.0.0.1:80 -r 127.0.0.1:80 -g -w 1\n";
    let file = directory.join("small");
    std::fs::write(&file, small)?;
    Run::new("ipvsctl", &["-R"]).input(&file).time()?;
    for line in ["-Ln", "-e -t 127.0.0.1:80 -r 127.0.0.1:80 -g -w 2", "-C"] {
        let words: Vec<&str> = line.split(' ').collect();
        let runs = [Run::new("ipvsadm", &words), Run::new("ipvsctl", &words), Run::new("true", &[])];
        let [old, new, baseline] = pairs(&runs, 101)?.map(|seconds| seconds * 1e3);
        print_line(&format!(
            "one command, {}: ipvsadm {old:.2} ms, ipvsctl {new:.2} ms, true(1) {baseline:.2} ms (medians of 101): {:.2} times ipvsadm",
            words[0],
            new / old
        ))?;
    }
    Ok(())
}

/// Measures peak resident memory while loading and listing 1,000 to 100,000 real servers.
fn memory(directory: &Path) -> Result<()> {
    let sizes = [1, 50, 100];
    let mut peaks = vec![Vec::new(); 5];
    for services in sizes {
        let file = directory.join("many");
        std::fs::write(&file, Shape { services, servers: 1000 }.rules())?;
        Namespace::fresh(|| {
            let lines = [&["-R"][..], &["-Ln"], &["-Sn"], &["-Ln", "--stats"], &["list", "--json"]];
            for (words, peaks) in lines.into_iter().zip(&mut peaks) {
                peaks.push(Run::new("ipvsctl", words).input(&file).peak()?);
            }
            Ok(())
        })?;
    }
    for (line, p) in ["-R", "-Ln", "-Sn", "-Ln --stats", "list --json"].into_iter().zip(&peaks) {
        let [small, middle, large] = p.as_slice() else { anyhow::bail!("three sizes") };
        let bytes_per_rule = (large.saturating_sub(*small)) as f64 * 1024.0 / 99_000.0;
        print_line(&format!(
            "ipvsctl {line}: {small} KiB with 1,000 real servers, {middle} with 50,000, {large} with 100,000: {bytes_per_rule:.0} bytes each"
        ))?;
    }
    Ok(())
}

/// Opens /dev/null for the output of the measured programs.
pub(crate) fn null() -> Result<std::fs::File> {
    std::fs::OpenOptions::new().write(true).open("/dev/null").context("/dev/null")
}
