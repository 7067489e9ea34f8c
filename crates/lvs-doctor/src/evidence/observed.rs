//! An observation, or the reason why there is none.

#[derive(Debug, Default)]
pub(crate) enum Observed<T> {
    Seen(T),
    Failed(Failure),
    /// The observation does not apply to this host.
    #[default]
    Skipped,
}

impl<T> Observed<T> {
    pub(crate) fn get(&self) -> Option<&T> {
        let Self::Seen(value) = self else { return None };
        Some(value)
    }

    pub(crate) fn failure(&self) -> Option<&Failure> {
        let Self::Failed(failure) = self else { return None };
        Some(failure)
    }
}

impl<T> Observed<Vec<T>> {
    /// Returns the items that were seen. Use [`Self::get`] to conclude anything from their absence.
    pub(crate) fn items(&self) -> &[T] {
        self.get().map_or(&[], Vec::as_slice)
    }
}

impl<T> From<Result<T, Failure>> for Observed<T> {
    fn from(result: Result<T, Failure>) -> Self {
        result.map_or_else(Self::Failed, Self::Seen)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub command: String,
    pub reason: String,
    pub timed_out: bool,
}

impl Failure {
    pub(crate) fn new(command: &str, reason: String) -> Self {
        Self { command: command.to_owned(), reason, timed_out: false }
    }

    pub(crate) fn timeout(command: &str) -> Self {
        Self { timed_out: true, ..Self::new(command, "no answer in time".to_owned()) }
    }
}
