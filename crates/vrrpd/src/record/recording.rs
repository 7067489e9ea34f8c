//! Turns the daemon's events into entries of the recording.

use std::fmt::Debug;

use lvs_core::sys::clock;
use lvs_core::time::Time;

use super::writer::Recorder;
use super::{Event, RecordedPacket, name};
use crate::instance::Instance;
use crate::protocol::auth_hmac::without_trailer;
use crate::protocol::event::{Action, Input};
use crate::protocol::validate::{Advert, IpHeader, Reject};

/// The daemon's recording. All methods do nothing without `--record`, or once the writer has stopped.
pub(crate) struct Recording(Option<Recorder>);

impl Recording {
    pub(crate) fn new(recorder: Option<Recorder>) -> Self {
        Self(recorder)
    }

    /// Records the creation of a router.
    pub(crate) fn new_router(&mut self, instance: &Instance, now: Time) {
        let spec = &instance.spec;
        self.record(instance, now, || Event::New {
            params: spec.params.clone(),
            advert_filter: spec.advert_filter.clone(),
        });
    }

    /// Records a router's advertisement filter after a reload.
    pub(crate) fn filter(&mut self, instance: &Instance, now: Time) {
        self.record(instance, now, || Event::AdvertFilter(instance.spec.advert_filter.clone()));
    }

    /// Records a received packet with the result of its validation.
    pub(crate) fn packet(
        &mut self,
        instance: &Instance,
        bytes: &[u8],
        header: IpHeader,
        verdict: Result<Advert, Reject>,
        now: Time,
    ) {
        self.record(instance, now, || {
            // A replay has no keys, so signatures are not recorded.
            let bytes = without_trailer(bytes, header.src, header.dst);
            Event::Packet(RecordedPacket::new(&bytes, header, instance.source, verdict))
        });
    }

    /// Copies an input for [`Self::handled`] before the router consumes it. Returns `None` if nothing is recorded.
    pub(crate) fn copy(&self, input: &Input) -> Option<Input> {
        self.0.is_some().then(|| input.clone())
    }

    /// Records an input and the actions that the router returned for it.
    pub(crate) fn handled(
        &mut self,
        instance: &Instance,
        input: Option<Input>,
        actions: &[Action],
        now: Time,
    ) {
        if let Some(input) = input {
            self.record(instance, now, || Event::Handled { input, actions: actions.to_vec() });
        }
    }

    /// Records the external event that causes the following entries.
    pub(crate) fn cause(&mut self, cause: &dyn Debug) {
        if self.0.is_some() {
            self.write(clock::now(), "", Event::Because(format!("{cause:?}")));
        }
    }

    fn record(&mut self, instance: &Instance, now: Time, event: impl FnOnce() -> Event) {
        if self.0.is_some() {
            let Instance { spec, first_name, .. } = instance;
            self.write(now, &name(spec).replacen(&spec.name, first_name, 1), event());
        }
    }

    fn write(&mut self, now: Time, name: &str, event: Event) {
        if !self.0.as_mut().is_some_and(|recorder| recorder.write(now, name, event)) {
            self.0 = None;
        }
    }
}
