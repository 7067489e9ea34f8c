//! The parts of keepalived.conf that only compared sites have, and their scripts.

use super::{SCRIPT_FAILS_FILE, block, lines, only_if};
use crate::storm::plan::topology::NIC;
use crate::storm::plan::{Director, Instance, ScriptFile, Settings, Tracking};

/// The directory of the scripts. It is in keepalived's `PATH`.
pub(crate) const SCRIPT_DIRECTORY: &str = "/run/storm/bin";
/// The FIFO to which the scripts report, in lines of the form `TOPIC|SUBJECT|TEXT`.
pub(crate) const REPORT_FIFO: &str = "/run/storm/reports";
/// The FIFO to which keepalived writes state changes.
pub(crate) const NOTIFY_FIFO: &str = "/run/storm/notify.fifo";
/// The tracked file. It holds 1 while [`SCRIPT_FAILS_FILE`] exists, and otherwise 0.
pub(crate) const TRACKED_FILE: &str = "/run/storm/tracked";

/// Returns the name, the installation and the commands of each script.
pub(crate) fn scripts(settings: &Settings) -> [(&'static str, ScriptFile, String); 3] {
    let failure = match settings.text("failure") {
        "hang" => "sleep 1000",
        "signal" => "kill -KILL $$",
        "status-127" => "exit 127",
        _ => "exit 1",
    };
    let work = match settings.text("hook") {
        "slow" => "sleep 2",
        "endless" => "sleep 2000",
        "forks" => "sleep 3000 &",
        "fails" => "exit 1",
        "noisy" => "printf '%100000s\\n' out; printf '%100000s\\n' error >&2",
        _ => "",
    };
    let report = |text| format!("echo \"script|$*|{text}\" >{REPORT_FIFO}");
    let check = [context("check"), format!("[ ! -e {SCRIPT_FAILS_FILE} ] || {failure}")];
    let hook = [report("start"), context("hook"), work.to_owned(), report("end")];
    let reader = format!(
        "exec <>{NOTIFY_FIFO}\nwhile read -r kind name rest; do echo \"fifo|$kind $name|$rest\" >{REPORT_FIFO}; done\n"
    );
    [
        ("check", settings.get("check-file"), lines(check)),
        ("hook", settings.get("hook-file"), lines(hook)),
        ("reader", ScriptFile::Plain, reader),
    ]
}

/// Returns commands that report the credentials and the environment of a script's first run. The ignored signals omit
/// the highest ones, which the C library uses.
fn context(name: &str) -> String {
    format!(
        r#"[ -e /tmp/{name}-ran ] || {{
  : >/tmp/{name}-ran
  while read -r key value; do
    case $key in
      Umask:|Uid:|Gid:|Groups:|SigBlk:|CapEff:|NoNewPrivs:) echo "context|{name} ${{key%:}}|$value";;
      SigIgn:) echo "context|{name} SigIgn|${{value#?????????}}";;
    esac
  done </proc/$$/status
  echo "context|{name} environment|"$(export -p)
}} >{REPORT_FIFO}"#
    )
}

/// Returns the quoted command line of a script.
pub(super) fn command(settings: &Settings, name: &str, arguments: &str) -> String {
    let is_in_path = settings.get::<ScriptFile>(&format!("{name}-file")) == ScriptFile::InPath;
    format!("\"{}{name} {arguments}\"", only_if(!is_in_path, format!("{SCRIPT_DIRECTORY}/")))
}

pub(super) fn global_defs(settings: &Settings) -> String {
    let hook = |keyword| format!("{keyword} {}", command(settings, "hook", keyword));
    lines([
        only_if(settings.text("user") != "unset", format!("script_user {}", settings.text("user"))),
        only_if(settings.is_on("security"), "enable_script_security"),
        only_if(settings.text("fifo") != "none", format!("notify_fifo {NOTIFY_FIFO}")),
        only_if(settings.text("fifo") == "script", format!("notify_fifo_script {SCRIPT_DIRECTORY}/reader")),
        only_if(settings.is_on("lifecycle"), lines(["startup_script", "shutdown_script"].map(hook))),
        only_if(settings.text("typo") == "keyword", "router_name misspelled"),
    ])
}

pub(super) fn top_level(settings: &Settings, director: Director) -> String {
    let has_vip = settings.is_on("standalone") && director == Director::D1;
    let addresses = lines([
        only_if(has_vip, format!("{}/32 dev {NIC}", Instance::A.vip())),
        only_if(settings.is_on("static"), format!("10.5.0.{}/24 dev {NIC}", 1 + director as u8)),
    ]);
    let weight = if settings.tracking() == Tracking::Weight { "weight -30" } else { "weight 0" };
    lines([
        only_if(!addresses.is_empty(), block("static_ipaddress", [addresses])),
        only_if(
            settings.is_on("static"),
            block("static_routes", [format!("10.6.0.0/24 via 10.0.0.2 dev {NIC}")]),
        ),
        only_if(
            settings.tracks("file"),
            block("track_file probe", [format!("file {TRACKED_FILE}"), weight.to_owned()]),
        ),
    ])
}

/// Returns the lines that run the hook for `subject` at each of the events, with the keywords `PREFIX_EVENT`.
pub(super) fn hooks(settings: &Settings, prefix: &str, events: &[&str], subject: &str) -> String {
    let hook =
        |event| format!("{prefix}_{event} {}", command(settings, "hook", &format!("{subject} {event}")));
    only_if(matches!(settings.text("notify"), "each" | "both"), lines(events.iter().map(hook)))
}

/// Returns the notify scripts of an instance or a sync group.
pub(super) fn vrrp_hooks(settings: &Settings, name: &str) -> String {
    let any = format!("notify {}", command(settings, "hook", "any"));
    lines([
        hooks(settings, "notify", &["master", "backup", "fault", "stop"], name),
        only_if(matches!(settings.text("notify"), "any" | "both"), any),
    ])
}

/// Returns the options of the IPv4 VIPs.
pub(super) fn vip_options(settings: &Settings, instance: Instance) -> String {
    match settings.text("vip") {
        "label" if !settings.uses_vmac(instance) => format!(" label {NIC}:{instance}"),
        "dev" => format!(" dev {NIC}"),
        "no-track" => " no_track".to_owned(),
        _ => String::new(),
    }
}

pub(super) fn instance(settings: &Settings, director: Director, instance: Instance) -> String {
    let start = match settings.text("start") {
        "master" if director == Director::D1 => "state MASTER",
        "delayed" => "preempt_delay 300",
        _ => "",
    };
    let optional =
        |head, line: &str| only_if(instance == Instance::A && !line.is_empty(), block(head, [line.into()]));
    lines([
        start.to_owned(),
        vrrp_hooks(settings, &instance.to_string()),
        only_if(settings.tracks("file"), block("track_file", ["probe".to_owned()])),
        optional("virtual_ipaddress_excluded", &only_if(settings.text("vip") == "excluded", "10.4.0.1/24")),
        optional("virtual_routes", &route(settings.text("route")).replace("NIC", NIC)),
        optional("virtual_rules", rule(settings.text("rule"))),
    ])
}

fn route(form: &str) -> &'static str {
    match form {
        "via" => "10.9.0.0/16 via 10.0.0.2 dev NIC",
        "src-first" => "src 10.0.0.100 10.9.0.0/16 via 10.0.0.2 dev NIC",
        "dev-first" => "dev NIC 10.9.0.0/16 via 10.0.0.2",
        "append" => "10.9.0.0/16 via 10.0.0.3 dev NIC append",
        "metric" => "10.9.0.0/16 via 10.0.0.2 metric 50",
        "table" => "10.9.0.0/16 dev NIC scope link table 9",
        "blackhole" => "blackhole 10.9.0.0/16",
        "default" => "default via 10.0.0.2 dev NIC",
        "nexthops" => "10.9.0.0/16 nexthop via 10.0.0.2 dev NIC weight 2 nexthop via 10.0.0.3 dev NIC",
        "options" => "10.9.0.0/16 via 10.0.0.2 dev NIC mtu 1400 fastopen_no_cookie 1",
        "ipv6" => "fd09::/64 via fd00::2 dev NIC pref high",
        _ => "",
    }
}

fn rule(form: &str) -> &'static str {
    match form {
        "from" => "from 10.8.0.0/24 table 9 priority 900",
        "to" => "to 10.8.0.0/24 table 9",
        "fwmark" => "fwmark 7 table 9 priority 900",
        _ => "",
    }
}

/// Applies the site's mistake in the last line of a configuration.
pub(super) fn with_typo(settings: &Settings, text: String) -> String {
    match settings.text("typo") {
        "no-brace" => text.trim_end().trim_end_matches('}').to_owned(),
        "extra-brace" => text + "}\n",
        _ => text,
    }
}
