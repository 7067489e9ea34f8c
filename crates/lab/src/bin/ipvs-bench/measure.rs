//! Measures the run time of a program.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use lvs_core::sys::clock;

/// A command line with an optional file for stdin.
pub(crate) struct Run {
    words: Vec<String>,
    input: Option<PathBuf>,
}

impl Run {
    pub(crate) fn new(program: &str, options: &[&str]) -> Self {
        // Resolve the path outside the timing, or the program that comes first in PATH would have an advantage.
        let directories = std::env::var_os("PATH").unwrap_or_default();
        let found = std::env::split_paths(&directories)
            .map(|directory| directory.join(program))
            .find(|file| file.is_file());
        let words = [&[found.as_deref().and_then(Path::to_str).unwrap_or(program)], options].concat();
        Self { words: words.into_iter().map(str::to_owned).collect(), input: None }
    }

    pub(crate) fn input(mut self, file: &Path) -> Self {
        self.input = Some(file.to_owned());
        self
    }

    fn command(&self) -> Result<Command> {
        let (program, arguments) = self.words.split_first().context("a program")?;
        let mut command = Command::new(program);
        command.args(arguments).stdout(Stdio::null());
        command.stdin(match &self.input {
            Some(file) => File::open(file)?.into(),
            None => Stdio::null(),
        });
        Ok(command)
    }

    /// Runs the command and returns its wall time in seconds. Fails if the command fails.
    pub(crate) fn time(&self) -> Result<f64> {
        let mut command = self.command()?;
        let start = clock::now();
        let status = command.status()?;
        let took = clock::now().since(start);
        ensure!(status.success(), "{:?}: {status}", self.words);
        Ok(took.as_secs_f64())
    }

    /// Runs the command and returns its stdout.
    pub(crate) fn output(&self) -> Result<Vec<u8>> {
        Ok(self.command()?.stdout(Stdio::piped()).output()?.stdout)
    }
}

/// Runs the commands interleaved and returns the median time of each.
pub(crate) fn pairs<const N: usize>(runs: &[Run; N], rounds: usize) -> Result<[f64; N]> {
    let mut times = [const { Vec::new() }; N];
    for _ in 0..rounds {
        for (run, times) in runs.iter().zip(&mut times) {
            times.push(run.time()?);
        }
    }
    Ok(times.map(median))
}

/// Returns the median, or the upper middle value for an even count.
pub(crate) fn median(mut all: Vec<f64>) -> f64 {
    all.sort_by(f64::total_cmp);
    all.get(all.len() / 2).copied().unwrap_or(f64::NAN)
}
