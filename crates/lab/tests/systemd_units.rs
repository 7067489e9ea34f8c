//! The daemons work with only the capabilities that the sandboxes of their systemd units allow.

use lab::{Daemon, Host, Lab, SECONDS, wait};

/// A file that is writable only by its unprivileged owner.
const SCRIPT_LOG: &str = "/run/theirs";

fn host() -> Host {
    let host = Lab::new().host("d100", &["10.0.0.101/24"]);
    host.ok(&format!("touch {SCRIPT_LOG}"));
    host.ok(&format!("chown nobody {SCRIPT_LOG}"));
    host.ok(&format!("chmod 600 {SCRIPT_LOG}"));
    host.script("/etc/notify", &format!("echo \"$1\" >> {SCRIPT_LOG}"));
    host
}

/// Runs a unit's ExecStart on the configuration `file`, limited to the capabilities of the unit's optional sandbox.
fn start(host: &Host, unit: &str, file: &str) -> Daemon {
    let read = |name: &str| {
        std::fs::read_to_string(format!("{}/../../systemd/{name}", env!("CARGO_MANIFEST_DIR"))).expect(name)
    };
    let text = read(unit) + &read(&format!("sandbox/{}", unit.replace(".service", ".conf")));
    let setting =
        |name: &str| text.lines().find_map(|l| l.strip_prefix(name)).expect("a setting of the unit");
    let allowed = setting("CapabilityBoundingSet=").to_lowercase().replace("cap_", "+").replace(' ', ",");
    let command = setting("ExecStart=");
    host.write("/run/unit.conf", file);
    host.spawn(&format!(
        "setpriv --no-new-privs --bounding-set=-all,{allowed} {command} --config /run/unit.conf"
    ))
}

/// Waits until one of the daemon's scripts has written the line `what`.
fn wait_for_script(host: &Host, daemon: &Daemon, what: &str) {
    let description = format!("a script writes '{what}'; log so far:\n{}", daemon.log());
    wait(10 * SECONDS, &description, || host.read(SCRIPT_LOG).lines().any(|l| l == what));
}

#[test]
fn vrrpd_works_in_its_sandbox() {
    let host = host();
    let vrrpd = start(
        &host,
        "vrrpd.service",
        "global_defs {
            script_user root
            vrrp_notify_fifo /run/fifo nobody
            vrrp_rt_priority 10
            vrrp_no_swap
        }
        vrrp_script check {
            script \"/etc/notify checked\"\n interval 1\n weight 20
        }
        vrrp_instance VI {
            state BACKUP\n interface ens192\n virtual_router_id 51\n priority 100\n advert_int 1\n use_vmac
            notify_master \"/etc/notify master\"
            track_script {\n check\n }
            virtual_ipaddress {\n 10.0.0.100/24\n }
            virtual_routes {\n 10.9.0.0/24 via 10.0.0.7 dev ens192\n }
        }",
    );
    for what in ["checked", "master"] {
        wait_for_script(&host, &vrrpd, what);
    }
    wait(5 * SECONDS, "the effective priority is 120", || host.ok("vrrpd status").contains("120"));
    assert!(host.ok("ip -o address").contains("10.0.0.100/24"), "{}", vrrpd.log());
    assert!(host.ok("ip route").contains("10.9.0.0/24"), "{}", vrrpd.log());
    assert_eq!(host.ok("stat -c %U:%F /run/fifo"), "nobody:fifo\n");
    assert_eq!(vrrpd.stop(10 * SECONDS), 0, "{}", vrrpd.log());
    assert!(!host.ok("ip -o link").contains("vrrp"), "{}", vrrpd.log());
}

#[test]
fn daemons_drop_unneeded_capabilities() {
    let host = host();
    host.write("/run/any.conf", "vrrp_instance V {\n interface ens192\n virtual_router_id 51\n virtual_ipaddress {\n 10.0.0.9\n }\n}\n\
                                 virtual_server 10.0.0.100 80 {\n real_server 10.0.0.1 80 {\n }\n}\n");
    for (command, ready) in [("vrrpd", "becoming master"), ("tcpcheck watch", "watching")] {
        let daemon = host.spawn(&format!("{command} --config /run/any.conf"));
        daemon.wait_for_line(ready, 20 * SECONDS);
        let name = command.split(' ').next().unwrap_or_default();
        let capabilities = host.sh(&format!("grep CapEff /proc/$(pidof {name})/status")).stdout;
        let bits = capabilities.split_whitespace().last().and_then(|hex| u64::from_str_radix(hex, 16).ok());
        // CAP_NET_ADMIN and CAP_SYS_ADMIN.
        let has = |bit: u32| bits.expect("a number") >> bit & 1 == 1;
        assert!(has(12) && !has(21), "{name}: {capabilities}");
        let status = host.sh(&format!("cat /proc/$(pidof {name})/status")).stdout;
        // CAP_DAC_OVERRIDE stays permitted for BIRD's socket.
        for (set, extra) in [("CapPrm", 1 << 1), ("CapBnd", 0)] {
            let expected = format!("{set}:\t{:016x}", bits.expect("a number") | extra);
            assert!(status.contains(&expected), "{name}: {set}: {status}");
        }
        assert!(status.contains("NoNewPrivs:\t1"), "{name}: {status}");
    }
}

#[test]
fn tcpcheck_works_in_its_sandbox() {
    let host = host();
    let watch = start(
        &host,
        "tcpcheck.service",
        "global_defs {
            script_user root\n lvs_notify_fifo /run/fifo nobody
            startup_script \"/etc/notify started\"\n shutdown_script \"/etc/notify stopped\"
            checker_rt_priority 10\n checker_no_swap
        }
        virtual_server 10.0.0.100 80 {
            delay_loop 1\n lb_algo rr\n lb_kind DR\n protocol TCP\n alpha
            real_server 10.0.0.1 80 {
                weight 1\n notify_up \"/etc/notify up\"
                MISC_CHECK {\n misc_path \"/etc/notify checked\"\n }
            }
        }",
    );
    for what in ["started", "checked", "up"] {
        wait_for_script(&host, &watch, what);
    }
    assert_eq!(host.ok("ps -C tcpcheck -o cls=").trim(), "RR", "{}", watch.log());
    assert!(
        !host.sh("grep VmLck /proc/$(pidof tcpcheck)/status").stdout.contains(" 0 kB"),
        "{}",
        watch.log()
    );
    assert!(host.ok("ipvsadm -Sn").contains("-r 10.0.0.1:80"), "{}", watch.log());
    assert_eq!(host.ok("stat -c %U:%F /run/fifo"), "nobody:fifo\n");
    assert_eq!(watch.stop(10 * SECONDS), 0, "{}", watch.log());
    wait_for_script(&host, &watch, "stopped");
}
