//! The options and event loop of `top`.

use std::io::{IsTerminal, stdin, stdout};
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::poll::{Event, Interest, Poll, Signals};
use lvs_core::sys::terminal;
use lvs_core::time::{DurationError, Time, parse_duration};
use nix::sys::signal::{Signal, raise};

use crate::commands::top::columns::Frame;
use crate::commands::top::down_servers::HealthPoller;
use crate::commands::top::rates_and_sorting::{Sample, Sort, can_use_differences, rows};
use crate::commands::top::screen::{KeyAction, Screen};
use crate::error::Failure;
use crate::output::Results;
use crate::snapshot::entries;

/// The minimum refresh interval. Listing a large table takes time.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// The options of `top`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Print one frame with the kernel's own rates, for scripts
    #[arg(long)]
    once: bool,
    /// Refresh interval, at least 100ms
    #[arg(short, long, value_name = "TIME", default_value = "2s", value_parser = interval)]
    interval: Duration,
    /// Column to sort by
    #[arg(short, long, value_enum, default_value_t)]
    sort: Sort,
    /// Show only services, without their real servers
    #[arg(long)]
    services: bool,
}

#[derive(Debug, thiserror::Error)]
enum IntervalError {
    #[error(transparent)]
    Syntax(#[from] DurationError),
    #[error("at least {}ms", MIN_INTERVAL.as_millis())]
    TooShort,
}

fn interval(text: &str) -> Result<Duration, IntervalError> {
    let time = parse_duration(text)?;
    if time < MIN_INTERVAL {
        return Err(IntervalError::TooShort);
    }
    Ok(time)
}

/// Runs the live display until a key or signal ends it, or prints one frame with --once.
pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    if args.once {
        let sample = sample(&mut Client::open()?, &mut HealthPoller::default())?;
        let width = terminal::size(stdout()).map(|(columns, _)| columns.into());
        Results::print(&once(&sample, args.sort, args.services, width));
        return Ok(0);
    }
    if !stdin().is_terminal() || !stdout().is_terminal() {
        return Err(Failure::Usage("top needs a terminal; 'top --once' prints one frame".to_owned()));
    }
    live(&mut Client::open()?, args)
}

/// Formats one frame as plain text with all columns, unless they exceed a terminal's `width`.
pub(super) fn once(sample: &Sample, sort: Sort, services_only: bool, width: Option<usize>) -> String {
    let rows = rows(None, sample, sort, services_only);
    let mut frame = Frame::full(&rows);
    if let Some(width) = width.filter(|width| frame.width() > *width) {
        frame = Frame::fitting(&rows, width);
    }
    let lines = rows.iter().map(|r| frame.line(r));
    std::iter::once(frame.title()).chain(lines).map(|l| l + "\n").collect()
}

fn sample(client: &mut Client, health: &mut HealthPoller) -> Result<Sample, Failure> {
    // Query tcpcheck first, so that a slow response does not make the counters look older than they are.
    let down = health.poll();
    Ok(Sample { entries: entries(client)?, at: clock::now(), down })
}

const KEYS: u64 = 0;
const SIGNALS: u64 = 1;

fn live(client: &mut Client, args: &Args) -> Result<u8, Failure> {
    use Signal::{SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP, SIGWINCH};
    let io = |e| Failure::File("terminal".to_owned(), e);
    // Take over the signals before the screen: a signal must not end the program and leave the terminal in raw mode.
    let signals = Signals::new(&[SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP, SIGWINCH]).map_err(io)?;
    let mut health = HealthPoller::default();
    let (mut before, mut now) = (None, sample(client, &mut health)?);
    let terminal = terminal::Screen::enter().map_err(io)?;
    let mut poll = Poll::new().map_err(io)?;
    poll.add(&terminal, KEYS, Interest::Read).map_err(io)?;
    poll.add(&signals, SIGNALS, Interest::Read).map_err(io)?;
    let interval = args.interval;
    let mut screen = Screen {
        size: size(),
        sort: args.sort,
        services_only: args.services,
        scroll: 0,
        interval,
        help: false,
    };
    let mut events = Vec::new();
    loop {
        let compared = before.as_ref().filter(|_| can_use_differences(interval));
        let text = screen.draw(&rows(compared, &now, screen.sort, screen.services_only));
        terminal::Screen::write(text.as_bytes()).map_err(io)?;
        if wait(&mut poll, &mut events, &terminal, &signals, &mut screen, now.at + interval).map_err(io)? {
            return Ok(0);
        }
        if clock::now() >= now.at + interval {
            before = Some(std::mem::replace(&mut now, sample(client, &mut health)?));
        }
    }
}

/// Waits until the display needs a redraw. Returns true if the program should exit.
fn wait(
    poll: &mut Poll,
    events: &mut Vec<Event>,
    terminal: &terminal::Screen,
    signals: &Signals,
    screen: &mut Screen,
    deadline: Time,
) -> std::io::Result<bool> {
    loop {
        poll.wait(Some(deadline), events)?;
        if events.iter().any(|e| e.closed) {
            return Ok(true);
        }
        let mut action = screen.keys(terminal.keys(&mut [0; 64])?);
        while let Some(signal) = signals.next()? {
            match signal {
                Signal::SIGWINCH => screen.size = size(),
                Signal::SIGTSTP => {
                    terminal.suspend()?;
                    // SIGTSTP is blocked, so stop with SIGSTOP. Execution continues here after `fg`.
                    raise(Signal::SIGSTOP)?;
                    terminal.resume()?;
                }
                _ => return Ok(true),
            }
            action = KeyAction::Redraw;
        }
        match action {
            KeyAction::Quit => return Ok(true),
            KeyAction::Redraw => return Ok(false),
            KeyAction::Ignore if clock::now() >= deadline => return Ok(false),
            KeyAction::Ignore => {}
        }
    }
}

fn size() -> (usize, usize) {
    let (columns, rows) = terminal::size(stdout()).unwrap_or((80, 24));
    (columns.into(), rows.into())
}

#[cfg(test)]
mod tests;
