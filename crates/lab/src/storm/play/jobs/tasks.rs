//! Runs futures by polling all of them at a fixed interval, so none needs a waker.

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use crate::pause;

const TICK: Duration = Duration::from_millis(200);

pub(super) type Task<'a> = Pin<Box<dyn Future<Output = ()> + 'a>>;

/// Runs `main` to its end, and the `background` tasks until then. Calls `on_tick` before each round.
pub(super) fn run(main: impl Future<Output = ()>, background: Vec<Task<'_>>, mut on_tick: impl FnMut()) {
    let (mut main, mut background) = (pin!(main), Some(Box::pin(join(background))));
    let mut context = Context::from_waker(Waker::noop());
    loop {
        on_tick();
        if main.as_mut().poll(&mut context).is_ready() {
            return;
        }
        background.take_if(|tasks| tasks.as_mut().poll(&mut context).is_ready());
        pause(TICK);
    }
}

/// Runs tasks concurrently until all have ended.
pub(super) async fn join(mut tasks: Vec<Task<'_>>) {
    poll_fn(|context| {
        tasks.retain_mut(|task| task.as_mut().poll(context).is_pending());
        if tasks.is_empty() { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
}

/// Tests a condition at once, and then in each round until it holds.
pub(super) async fn until(mut condition: impl FnMut() -> bool) {
    poll_fn(|_| if condition() { Poll::Ready(()) } else { Poll::Pending }).await;
}
