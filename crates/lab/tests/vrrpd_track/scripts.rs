//! Tracked scripts, and the users and arguments that scripts run with.

use lab::fixtures::vrrp_routers::Program;
use lab::{SECONDS, pause};

use crate::scenario::{GLOBALS, Scenario, instance};

#[test]
fn script_weights_apply_after_rise_and_fall() {
    let chk = |name: &str, lines: &str| {
        format!("vrrp_script {name} {{\n script \"/etc/{name}\"\n interval 1\n timeout 20\n {lines}\n}}\n")
    };
    let file = [
        GLOBALS.to_owned(),
        chk("plus", "weight 7\n rise 2\n fall 3"),
        chk("minus", "weight -20"),
        chk("turned", "weight 5 reverse"),
        instance("A", 51, 100, "track_script {\n plus\n minus\n turned\n }"),
    ]
    .concat();
    let run_with = |program| {
        let s = Scenario::start(program, &file, |host| {
            for name in ["plus", "minus", "turned"] {
                host.script(
                    &format!("/etc/{name}"),
                    &format!("echo x >> /run/{name}.runs\ntest -e /run/{name}"),
                );
            }
            host.ok("touch /run/minus");
        });
        let runs = |name: &str| {
            s.host.sh(&format!("cat /run/{name}.runs 2>/dev/null | wc -l")).stdout.trim().parse()
        };
        s.until("A", "MASTER 100");
        let before: u32 = runs("plus").unwrap();
        s.host.ok("touch /run/plus");
        s.until("A", "MASTER_PRIORITY 107");
        assert!(runs("plus").unwrap() - before >= 2, "{program:?}: rise 2");
        let before: u32 = runs("plus").unwrap();
        s.host.ok("rm /run/plus");
        s.until("A", "MASTER_PRIORITY 100");
        assert!(runs("plus").unwrap() - before >= 3, "{program:?}: fall 3");
        s.host.ok("rm /run/minus");
        s.until("A", "MASTER_PRIORITY 80");
        s.host.ok("touch /run/turned");
        s.until("A", "MASTER_PRIORITY 75");
        s.host.ok("touch /run/minus");
        s.until("A", "MASTER_PRIORITY 95");
    };
    std::thread::scope(|scope| {
        scope.spawn(|| run_with(Program::Keepalived));
        scope.spawn(|| run_with(Program::Vrrpd));
    });
}

#[test]
fn unweighted_script_delays_start_and_faults_on_timeout() {
    let scripts = "vrrp_script first {\n script /etc/first\n interval 1\n timeout 60\n}\n\
                   vrrp_script hangs {\n script /etc/hangs\n interval 1\n timeout 3\n}\n";
    let file = [GLOBALS, scripts, &instance("A", 51, 100, "track_script {\n first\n hangs\n }")].concat();
    let run_with = |program| {
        let s = Scenario::start(program, &file, |host| {
            host.script("/etc/first", "while [ ! -e /run/go ]; do sleep 0.1; done");
            host.script("/etc/hangs", "[ ! -e /run/hang ] || { sleep 1234 & wait; }");
        });
        pause(2 * SECONDS);
        assert!(
            !s.states("A").iter().any(|state| state.contains("MASTER")),
            "{program:?}: not master before the first script result"
        );
        s.host.ok("touch /run/go");
        s.until("A", "MASTER 100");
        s.host.ok("touch /run/hang");
        s.until("A", "FAULT 100");
        assert!(!s.host.ok("ip -o address").contains("192.168.15.51"));
        s.host.ok("rm /run/hang");
        s.until("A", "MASTER 100");
        if program == Program::Vrrpd {
            // The children of a timed-out script are killed with it.
            s.wait("the script's children to exit", || s.host.sh("pgrep -f '[s]leep 1234'").status == 1);
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(|| run_with(Program::Keepalived));
        scope.spawn(|| run_with(Program::Vrrpd));
    });
}

/// The installed keepalived does not support `set_supplementary_groups` yet.
#[test]
fn set_supplementary_groups_applies() {
    let groups_of_script = |lines: &str| {
        let globals = GLOBALS.replace("vrrp_version", &format!("{lines}\n vrrp_version"));
        let file = [&globals, instance("A", 51, 100, "notify_master /etc/who nobody").as_str()].concat();
        let s = Scenario::start(Program::Vrrpd, &file, |host| {
            host.ok("groupadd --system crew");
            host.ok("usermod --append --groups crew nobody");
            host.write("/run/who", "");
            host.ok("chmod 666 /run/who");
            host.script("/etc/who", "id -Gn > /run/who");
        });
        s.wait("the script", || !s.host.read("/run/who").is_empty());
        s.host.read("/run/who")
    };
    assert_eq!(groups_of_script("set_supplementary_groups"), "nogroup crew\n");
    assert_eq!(groups_of_script(""), "nogroup\n");
}

#[test]
fn scripts_run_as_user_and_insecure_ones_are_disabled() {
    let globals = GLOBALS.replace("vrrp_version", "enable_script_security\n vrrp_version");
    let user =
        instance("A", 51, 100, "notify_master \"/etc/who global\"\n notify \"/etc/who own\" nobody nogroup");
    let open = "vrrp_script open {\n script /etc/open\n interval 1\n timeout 20\n weight 30\n}\n";
    let file = [&globals, open, &user, &instance("B", 52, 100, "track_script {\n open\n }")].concat();
    let run_with = |program| {
        let s = Scenario::start(program, &file, |host| {
            host.write("/run/who", "");
            host.ok("chmod 666 /run/who");
            let text = "echo \"$1\" $(grep -hE '^(Uid|Gid):' /proc/self/status) >> /run/who";
            host.script("/etc/who", text);
            host.script("/etc/open", "exit 0");
            host.ok("chmod 777 /etc/open");
        });
        s.until("A", "MASTER 100");
        s.until("B", "MASTER 100");
        s.wait("both scripts", || s.host.read("/run/who").lines().count() >= 3);
        let mut who: Vec<_> = s.host.read("/run/who").lines().map(str::to_owned).collect();
        who.sort();
        who.dedup();
        let all = |id: u32| format!("{id} {id} {id} {id}");
        let line = |who: &str, id: u32| format!("{who} Uid: {0} Gid: {0}", all(id));
        assert_eq!(who, [line("global", 0), line("own", 65534)], "{program:?}");
        pause(SECONDS);
        assert_eq!(
            s.states("B").last().map(String::as_str),
            Some("MASTER 100"),
            "{program:?}: the insecure script is disabled"
        );
        if program == Program::Vrrpd {
            let log = s.daemon.log();
            assert!(log.contains("vrrp_script open is switched off"), "{log}");
            assert!(log.contains("try: chmod o-w /etc/open"), "{log}");
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(|| run_with(Program::Keepalived));
        scope.spawn(|| run_with(Program::Vrrpd));
    });
}

/// Runs the cases of the parser's quoting test through both programs. Each script records its arguments.
#[test]
fn script_arguments_match_keepalived() {
    let table = include_str!("../../../lvs-core/src/conf/syntax/quoted/words.txt");
    let rows: Vec<(&str, &str)> = table.lines().filter_map(|l| l.rsplit_once(" => ")).collect();
    // Skip the lines that the parser rejects.
    let valid: Vec<_> = rows.into_iter().filter(|(_, args)| *args != "-").collect();
    assert!(valid.len() > 40);
    let number = |args: &str| args[1..].split('>').next().unwrap_or_default().to_owned();
    let mut file = GLOBALS.to_owned();
    for (line, args) in &valid {
        let line = line.replace("%s", "/etc/args");
        file += &format!("vrrp_script s{} {{\n script {line}\n interval 60\n weight 1\n}}\n", number(args));
    }
    let names: Vec<String> = valid.iter().map(|(_, args)| format!("s{}\n", number(args))).collect();
    file += &instance("A", 51, 100, &format!("track_script {{\n {} }}", names.concat()));
    let run_with = |program| {
        let s = Scenario::start(program, &file, |host| {
            host.ok("mkdir -m 777 /run/args");
            host.script(
                "/etc/args",
                "printf '%s\\0' \"$@\" > \"/run/args/.$1\"; mv \"/run/args/.$1\" \"/run/args/$1\"",
            );
        });
        s.wait("every script", || s.host.ok("ls /run/args").lines().count() >= valid.len());
        for (line, args) in &valid {
            let received_args = s.host.read(&format!("/run/args/{}", number(args)));
            let received_args: String =
                received_args.split_terminator('\0').map(|a| format!("<{}>", a.escape_default())).collect();
            assert_eq!(received_args, *args, "{program:?}: {line}");
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(|| run_with(Program::Keepalived));
        scope.spawn(|| run_with(Program::Vrrpd));
    });
}

#[test]
fn no_notification_before_first_script_result() {
    let chk = "vrrp_script chk {\n script /etc/chk\n interval 1\n timeout 50\n init_fail\n rise 3\n}\n";
    let file = [GLOBALS, chk, &instance("A", 51, 100, "track_script {\n chk\n }")].concat();
    let run_with = |program| {
        let s = Scenario::start(program, &file, |host| {
            host.script("/etc/chk", "touch /run/begun; while [ ! -e /run/go ]; do sleep 0.1; done");
        });
        s.wait("the script to start", || s.host.sh("cat /run/begun").status == 0);
        pause(SECONDS);
        assert_eq!(s.states("A"), [""; 0], "{program:?}");
        s.host.write("/run/go", "");
        s.until("A", "MASTER 100");
        assert_eq!(s.states("A"), ["BACKUP 100", "MASTER 100"], "{program:?}");
    };
    std::thread::scope(|scope| {
        scope.spawn(|| run_with(Program::Keepalived));
        scope.spawn(|| run_with(Program::Vrrpd));
    });
}
