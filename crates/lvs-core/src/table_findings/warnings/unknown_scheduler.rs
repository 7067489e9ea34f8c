//! Checks for unknown scheduler and persistence engine names.

use super::collector::Warnings;
use crate::conf::Severity;
use crate::ipvs::table::{ENGINES, MAX_NAME_BYTES, SCHEDULERS, Service, ServiceKey};
use crate::text::spelling::nearest;

impl Warnings<'_> {
    /// Reports an unknown scheduler or persistence engine. This is only a warning: another kernel may have a module for it.
    pub(super) fn unknown_modules(&mut self, key: ServiceKey, s: &Service) {
        self.name(key, ("scheduler", "unknown-scheduler", "ip_vs_"), &s.scheduler, &SCHEDULERS);
        if let Some(engine) = &s.engine {
            self.name(key, ("persistence engine", "unknown-engine", "ip_vs_pe_"), engine, &ENGINES);
        }
    }

    fn name(
        &mut self,
        key: ServiceKey,
        (kind, code, module): (&str, &'static str, &str),
        name: &str,
        known: &[&str],
    ) {
        if known.contains(&name) {
            return;
        }
        let near = nearest(name, known.iter().copied());
        let help = near
            .map_or_else(|| format!("write one of {}", known.join(", ")), |n| format!("did you mean '{n}'?"));
        if name.len() > MAX_NAME_BYTES {
            let text = format!(
                "the name of {kind} '{name}' is too long: the kernel takes {MAX_NAME_BYTES} characters"
            );
            self.add(Severity::Error, code, key, None, &text, &help);
        } else {
            let text = format!(
                "{kind} '{name}' is unknown here; the kernel refuses it unless it has a module {module}{name}"
            );
            self.add(Severity::Warning, code, key, None, &text, &help);
        }
    }
}
