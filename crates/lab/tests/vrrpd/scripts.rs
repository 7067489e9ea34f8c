//! Script users, intervals and timeouts, compared with keepalived, and child and signal handling in both daemons.

use lab::fixtures::vrrp_routers::{FILE, Program, file, router};
use lab::{Host, SECONDS, wait};
use lvs_core::sys::clock;

/// Logs its name, the time and its user. If the file named by its second argument exists, it hangs until SIGTERM.
const NOTE: &str = "#!/bin/sh
say() { echo \"$1 $(date +%s.%N) $(id -u):$(id -g)\" >> /run/calls; }
trap 'say $1.asked; kill $!; exit 1' TERM
say $1
[ -e /run/${2:-none} ] || exit 0
say $1.hangs
sleep 1000 & wait
";

/// The scripts' log entries: name, time and `uid:gid`.
struct ScriptLog(Vec<(String, f64, String)>);

impl ScriptLog {
    fn read(host: &Host) -> Self {
        let line = |l: &str| {
            let words: Vec<&str> = l.split(' ').collect();
            Some((words[0].to_owned(), words.get(1)?.parse().ok()?, (*words.get(2)?).to_owned()))
        };
        Self(host.read("/run/calls").lines().filter_map(line).collect())
    }

    fn times(&self, name: &str) -> Vec<f64> {
        let mut times: Vec<f64> = self.0.iter().filter(|t| t.0 == name).map(|t| t.1).collect();
        times.sort_by(f64::total_cmp);
        times
    }

    /// Returns the median interval between runs, which ignores a single late run on a busy machine.
    fn median_interval(&self, name: &str) -> f64 {
        let mut gaps: Vec<f64> = self.times(name).windows(2).map(|pair| pair[1] - pair[0]).collect();
        gaps.sort_by(f64::total_cmp);
        gaps[gaps.len() / 2]
    }

    fn between(&self, from: &str, to: &str) -> f64 {
        self.times(to)[0] - self.times(from)[0]
    }

    fn is_always_run_by(&self, name: &str, who: &str) -> bool {
        let mut all = self.0.iter().filter(|t| t.0 == name).peekable();
        all.peek().is_some() && all.all(|t| t.2 == who)
    }
}

/// Returns a `vrrp_script` block whose script hangs once /run/hang exists.
fn script(name: &str, lines: &str) -> String {
    format!("vrrp_script {name} {{\n script \"/etc/note {name} hang\"\n {lines}\n}}\n")
}

fn instance(n: u8, scripts: &str, lines: &str) -> String {
    let head = format!("interface ens192\n virtual_router_id {n}\n priority 100\n advert_int 0.1");
    let track = format!("track_script {{\n {scripts}\n }}\n virtual_ipaddress {{\n 10.0.0.{n}\n }}");
    format!("vrrp_instance V{n} {{\n {head}\n {lines}\n {track}\n}}\n")
}

#[test]
fn script_users_intervals_and_timeouts() {
    std::thread::scope(|scope| {
        for program in [Program::Keepalived, Program::Vrrpd] {
            scope.spawn(move || run(program));
        }
    });
}

fn run(program: Program) {
    let file = [
        "global_defs {\n vrrp_version 3\n script_user daemon bin\n}\n".to_owned(),
        script("often", "interval 1\n timeout 3\n weight 1"),
        script("rarely", "interval 2\n timeout 1\n weight 1\n user nobody"),
        script("stuck", "interval 2\n fall 2\n user bin daemon"),
        instance(
            51,
            "often\n rarely",
            "notify \"/etc/note any\"\n notify_master \"/etc/note master\" nobody",
        ),
        instance(52, "stuck", "notify_fault \"/etc/note fault\""),
    ];
    let host = router(&file.concat());
    host.write("/etc/note", NOTE);
    host.write("/run/calls", "");
    host.ok("chmod 755 /etc/note");
    host.ok("chmod 666 /run/calls");
    let daemon = program.start(&host);
    let until = |name: &str, times: usize| {
        let what = || format!("{program:?}: {name}\n{}\n{}", daemon.log(), host.read("/run/calls"));
        wait(30 * SECONDS, &what(), || ScriptLog::read(&host).times(name).len() >= times);
    };
    until("rarely", 4);
    let normal = ScriptLog::read(&host);
    host.write("/run/hang", "");
    for name in ["often.asked", "rarely.asked", "fault"] {
        until(name, 1);
    }
    let hung = ScriptLog::read(&host);
    let all = || format!("{program:?}\n{}\n{}", daemon.log(), host.read("/run/calls"));
    let steady = |name: &str, due: f64| {
        normal.median_interval(name) > due * 0.8 && normal.median_interval(name) < due * 1.4
    };
    assert!(steady("often", 1.0) && steady("rarely", 2.0), "{}", all());
    // A busy machine can delay either the start or the end.
    let is_on_time = |time: f64, due: f64| time > due - 0.5 && time < due + 0.9;
    assert!(is_on_time(hung.between("often.hangs", "often.asked"), 3.0), "{}", all());
    assert!(is_on_time(hung.between("rarely.hangs", "rarely.asked"), 1.0), "{}", all());
    // The timeout defaults to the interval, and `fall` timeouts cause a fault.
    assert!(is_on_time(hung.between("stuck.hangs", "stuck.asked"), 2.0), "{}", all());
    assert!(is_on_time(hung.between("stuck.hangs", "fault"), 4.0), "{}", all());
    let runners = [
        ("often", "1:2"),
        ("any", "1:2"),
        ("fault", "1:2"),
        ("rarely", "65534:65534"),
        ("stuck", "2:1"),
        ("master", "65534:65534"),
    ];
    for (name, who) in runners {
        assert!(hung.is_always_run_by(name, who), "{name} by {who}: {}", all());
    }
}

/// As PID 1 of a container, the daemon inherits all orphaned processes.
#[test]
fn daemons_reap_orphans_as_pid_1() {
    let check = "real_server 10.0.0.1 80 {\n MISC_CHECK {\n misc_path /etc/note\n warmup 0\n }\n }";
    let host = router(&format!(
        "global_defs {{\n script_user root\n}}\n{}{}virtual_server 10.0.0.100 80 {{\n delay_loop 1\n lb_algo rr\n lb_kind DR\n protocol TCP\n {check}\n}}\n",
        script("often", "interval 1"),
        instance(51, "often", ""),
    ));
    host.script("/etc/note", "(sleep 0.1 &)\necho x >> /run/calls");
    let zombies = || host.sh("ps -eo stat | grep -c ^Z").stdout.trim() != "0";
    for (command, last_line) in [("vrrpd", "stopped"), ("tcpcheck watch", "SIGTERM: stopping")] {
        host.write("/run/calls", "");
        let daemon = host.spawn(&format!("unshare -pf --mount-proc {command} --config {FILE}"));
        let over = clock::now() + 20 * SECONDS;
        let ran = || host.read("/run/calls").lines().count() >= 3;
        wait(30 * SECONDS, "three runs", || ran() || clock::now() > over);
        assert!(ran(), "{}", daemon.log());
        wait(10 * SECONDS, "all zombies to be reaped", || !zombies());
        assert_eq!(host.sh("pkill -TERM -P $(pgrep -x unshare)").status, 0);
        assert_eq!(daemon.wait_for_exit(10 * SECONDS), 0, "{}", daemon.log());
        assert!(daemon.log().contains(last_line), "{}", daemon.log());
    }
}

/// Monitoring tools signal keepalived to get its dump files. A daemon with its name or PID file receives those
/// signals.
#[test]
fn daemons_survive_signals_that_keepalived_survives() {
    let service = "virtual_server 10.0.0.100 80 {\n protocol TCP\n real_server 10.0.0.1 80 {\n }\n}\n";
    let host = router(&format!("{}{service}", file(100, "")));
    for (name, subcommand, ready) in [("vrrpd", "", "becoming master"), ("tcpcheck", " watch", "watching")] {
        for wrapper in ["", "unshare -pf --mount-proc "] {
            let daemon = host.spawn(&format!("{wrapper}{name}{subcommand} --config {FILE}"));
            daemon.wait_for_line(ready, 20 * SECONDS);
            // Signal the oldest process. In a container that is PID 1, which forwards the signal.
            let send = |signal: &str| host.ok(&format!("pkill -{signal} -o -x {name}"));
            for signal in ["USR1", "USR2", "QUIT", "ALRM", "VTALRM", "PROF", "IO", "PWR", "XCPU", "XFSZ"] {
                send(signal);
            }
            for number in ["34", "36", "37", "63", "64"] {
                send(number);
                daemon.wait_for_line(&format!("signal {number}: "), 10 * SECONDS);
            }
            send("TERM");
            assert_eq!(daemon.wait_for_exit(10 * SECONDS), 0, "{}", daemon.log());
        }
    }
}
