//! The cycle, which is the only way to the kernel: adopt, observe, plan, write, and then report.

use lvs_core::runtime::daemon::log::keepalived_line;
use lvs_core::sys::clock;
use lvs_core::text::pluralize;
use lvs_core::time::{Time, earliest};

use super::Daemon;
use super::scale_out::announcement::Announcement;
use crate::checks::outcome::Reason;
use crate::compat::log_lines;
use crate::control::status_json::silent_vip;
use crate::kernel::Kernel;
use crate::monitor::MonitoredService;
use crate::monitor::effects::{Changes, Reports};
use crate::monitor::event::EventKind;
use crate::plan::SysctlPlan;
use crate::plan::table::{Layout, WantedTable};
use crate::rules::Rules;

impl Daemon {
    /// Returns when the next cycle should run.
    pub(super) fn cycle_due(&self) -> Option<Time> {
        let has_changes =
            self.monitor.has_changes() || self.announcement.as_ref().is_some_and(Announcement::is_ready);
        earliest([
            self.debounce.due(has_changes),
            self.planner.deadline(),
            self.kernel.as_ref().and_then(Kernel::deadline),
            self.rules.as_ref().and_then(Rules::edits_due),
        ])
    }

    /// Brings the kernel up to date with whatever has changed.
    pub(super) fn cycle(&mut self, now: Time) {
        // ipvsctl waits for this lock, so that its next edit finds the written table.
        let lock = self.adopt(now);
        self.write(now);
        if let (Some(rules), Some(_)) = (&mut self.rules, lock) {
            rules.record_apply_time(clock::now() - now);
        }
    }

    /// The part of a cycle that follows the adoption.
    pub(super) fn write(&mut self, now: Time) {
        self.debounce.written(now);
        let has_read_all = self.kernel.as_ref().is_some_and(Kernel::has_read_all);
        if has_read_all {
            self.monitor.services.mark_all();
        }
        let Changes { services, is_unsaved, reports } = self.monitor.settle();
        let (wanted, sysctls, notes) = self.plan(services, now);
        let (has_services, wanted) = (wanted.is_some(), wanted.unwrap_or_default());

        // A VIP is withdrawn before its servers leave, and announced after they have arrived.
        let withdraw = |announcement: &mut Announcement| announcement.withdraw(&self.monitor, &wanted.gone);
        let may_announce = self.announcement.as_mut().is_some_and(withdraw) || has_read_all;
        if let Some(rules) = self.rules.as_mut().filter(|_| has_services) {
            rules.publish_withheld(&self.monitor, now);
        }
        let printed = self.notify.prints_table().then(|| (wanted.services.clone(), wanted.gone.clone()));
        if let Some(kernel) = &mut self.kernel {
            kernel.write(wanted, self.monitor.order(), sysctls, now);
            if let Some(announcement) = self.announcement.as_mut().filter(|_| may_announce) {
                announcement.announce(&self.monitor, kernel, &mut self.checks.engine, now);
            }
        }

        if has_services {
            self.publish_served(now);
        }
        if is_unsaved {
            self.save_state(now);
        }
        self.notify.print_table(printed, || self.planner.whole_table(&self.monitor).services);
        if has_services || !reports.events.is_empty() {
            self.report(reports, now);
        }
        notes.iter().for_each(|line| log::info!("{line}"));
    }

    /// Plans for the virtual servers that have changed. Returns what to write, and the lines to log afterwards.
    fn plan(&mut self, changed: Vec<u32>, now: Time) -> (Option<WantedTable>, SysctlPlan, Vec<String>) {
        let Self { monitor, planner, kernel, .. } = self;
        let gone = monitor.services.take_gone();
        let is_listed = |id: &_| kernel.as_ref().is_some_and(|kernel| kernel.lists(id, now));
        planner.update(monitor, (changed, gone), self.rolls.moves(), is_listed, now);

        let reads = planner.reads(now);
        let observed = kernel.as_mut().map(|kernel| kernel.observe(&reads, now)).unwrap_or_default();
        let (sysctls, notes) = planner.decide(monitor, &reads, &observed, now);

        let layout = Layout {
            listings: kernel
                .as_mut()
                .map(|kernel| kernel.orders(planner.ordered_services(monitor)))
                .unwrap_or_default(),
            local_vips: self.addresses.local_vips(),
            is_announcing: self.source.args.announce.is_some(),
            is_stopping: self.is_stopping,
        };
        (planner.take_table(monitor, &layout), sysctls, notes)
    }

    /// Logs and notifies, and sets the line that `systemctl status` shows.
    pub(super) fn report(&mut self, Reports { first_passes, events }: Reports, now: Time) {
        let monitor = &self.monitor;
        for id in first_passes {
            self.notify.report(monitor.config(), monitor.services(), &monitor.first_pass_event(id), now);
        }
        for event in &events {
            if self.kernel.is_some() {
                log::info!("{event}");
                if let EventKind::Down(id, _, Reason::TimedOut) = event.kind {
                    silent_vip(monitor, id, now).inspect(|silent| log::info!("hint: {silent}"));
                }
            }
            self.notify.report(monitor.config(), monitor.services(), event, now);
        }

        if self.source.args.compatibility().logs_keepalived_lines() {
            // These come last, so that they are the ones that a full log queue drops.
            for line in events.iter().flat_map(|event| log_lines::of_event(monitor, event)) {
                keepalived_line(format_args!("{line}"));
            }
        }
        self.update_systemd();
    }

    pub(super) fn update_systemd(&mut self) {
        self.runtime.systemd.status(|| summary(self.monitor.services()));
    }

    pub(super) fn publish_served(&mut self, now: Time) {
        if let Some(kernel) = &self.kernel {
            self.served.publish(&self.monitor, kernel, self.rules.as_mut(), self.source.args.by_vip, now);
        }
    }

    pub(super) fn publish_checksums(&mut self, now: Time) {
        if let Some(rules) = &self.rules {
            self.checksums.publish(rules, &self.monitor, self.rolls.is_running(), now);
        }
    }

    pub(super) fn save_state(&mut self, now: Time) {
        let host_changes = self.announcement.as_ref().map(Announcement::host_changes).unwrap_or_default();
        if let Some(kernel) = &self.kernel {
            self.state_file.save(&self.monitor, &self.source.args, host_changes, &kernel.owner, now);
        }
    }
}

fn summary(services: &[MonitoredService]) -> String {
    let servers = services.iter().flat_map(MonitoredService::servers).map(|(.., server)| server.health());
    let (all, up) = servers.fold((0, 0), |(all, up), s| (all + 1, up + usize::from(s.up)));
    let lost = services.iter().filter(|s| !s.quorum().is_reached).count();
    let lost = if lost == 0 { String::new() } else { format!(", {lost} without quorum") };
    format!(
        "{up} of {} up, {}{lost}",
        pluralize(all, "real server"),
        pluralize(services.len(), "virtual server")
    )
}
