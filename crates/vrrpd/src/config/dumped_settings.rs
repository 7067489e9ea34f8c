//! The configured values that keepalived.json repeats. They include keywords that have no effect on vrrpd.

use lvs_core::conf::Config;
use lvs_core::conf::model::{Extra, Instance};
use serde_json::{Value, json};

/// Returns a JSON object with keepalived's names and types: some switches are numbers, and times are whole seconds.
pub(super) fn of(config: &Config, instance: &Instance) -> Value {
    let line = |words: &Extra| words.iter().map(|word| word.as_str()).collect::<Vec<_>>().join(" ");
    let garp = &instance.garp;
    let mut settings = json!({
        "dont_track_primary": u8::from(!*instance.track_primary),
        "skip_check_adv_addr": u8::from(*instance.skip_check_adv_addr),
        "strict_mode": u8::from(*instance.strict),
        "vmac_ifname": instance.vmac.as_ref().map_or("", |vmac| &vmac.name),
        "garp_rep": *garp.master_repeat,
        "garp_refresh": garp.refresh.as_secs(),
        "garp_refresh_rep": *garp.refresh_repeat,
        "garp_lower_prio_delay": garp.lower_prio_delay.as_secs(),
        "garp_lower_prio_rep": *garp.lower_prio_repeat,
        "lower_prio_no_advert": u8::from(*instance.lower_prio_no_advert),
        "higher_prio_send_advert": u8::from(*instance.higher_prio_send_advert),
        "promote_secondaries": *instance.promote_secondaries,
        "accept": u8::from(*instance.accept),
        "nopreempt": !*instance.preempt,
        "preempt_delay": instance.preempt_delay.as_secs(),
        "smtp_alert": config.global.mail.alerts_on_vrrp(instance.notify.mail),
        "notify_deleted": *instance.notify.says_deleted,
        "auth_type": instance.authentication.as_ref().map_or(0, |auth| if auth.ah { 2 } else { 1 }),
    });
    let lists: [(&str, Vec<String>); 3] = [
        ("vroutes", instance.routes.iter().map(|route| line(&route.words)).collect()),
        ("vrules", instance.rules.iter().map(|rule| line(&rule.words)).collect()),
        ("track_ifp", instance.track.interfaces.iter().map(|tracked| tracked.name.value.clone()).collect()),
    ];
    for (name, list) in lists {
        if !list.is_empty() {
            settings[name] = list.into();
        }
    }
    settings
}
