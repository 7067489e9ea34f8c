//! Notifications and addresses when a reload removes or replaces an instance.

use lab::fixtures::vrrp_routers::Program;

use crate::notify;
use crate::scenario::{GLOBALS, both, instance};

#[test]
fn removed_instance_is_notified_and_others_unaffected() {
    let gone =
        |lines: &str| format!("{lines}\n notify_fault \"/etc/note E fault\"\n notify \"/etc/note E any\"");
    let kept = instance("A", 51, 100, &notify("A"));
    let file = [
        GLOBALS,
        &kept,
        &instance("E", 52, 100, &gone("")),
        &instance("F", 53, 100, &gone("notify_deleted")),
    ]
    .concat();
    both(&file, |s| {
        for name in ["A", "E", "F"] {
            s.until(name, "MASTER 100");
        }
        s.host.write("/etc/vrrp.conf", &[GLOBALS, &kept].concat());
        s.daemon.signal(lab::Signal::SIGHUP);
        s.until("E", "FAULT 100");
        s.until("F", "DELETED 100");
        for end in ["E any INSTANCE F DELETED 100", "E any INSTANCE E FAULT 100"] {
            s.wait(end, || s.script_calls().iter().any(|l| l == end));
        }
        assert!(!s.script_calls().contains(&"E fault".to_owned()), "{:?}", s.script_calls());
        assert_eq!(s.states("A"), ["BACKUP 100", "MASTER 100"], "{:?}", s.program);
        // The scripts start when priority 0 is sent, while vrrpd still keeps the VIPs for a successor.
        s.wait("only the VIP of A", || {
            s.host.ok("ip -o -4 address show dev ens192").matches("/32").count() == 1
        });
    });
}

#[test]
fn fifo_write_states_on_reload() {
    let globals = GLOBALS.replace("vrrp_version", "fifo_write_vrrp_states_on_reload\n vrrp_version");
    let group = "vrrp_sync_group G {\n group {\n A\n }\n}\n";
    let file = [&globals, group, &instance("A", 51, 100, ""), &instance("B", 52, 100, "")].concat();
    both(&file, |s| {
        let all = [("A", "MASTER 100"), ("B", "MASTER 100"), ("G", "MASTER 0")];
        all.iter().for_each(|(name, state)| s.until(name, state));
        s.daemon.signal(lab::Signal::SIGHUP);
        // keepalived 2.2.7 omits the instances, contrary to its manual.
        let repeated = if s.program == Program::Vrrpd { &all[..] } else { &all[2..] };
        for (name, state) in repeated {
            s.wait(&format!("a repeated notification for {name}"), || {
                s.states(name).ends_with(&[(*state).to_owned(), (*state).to_owned()])
            });
        }
    });
}

#[test]
fn changed_vrid_replaces_instance() {
    let one = instance("A", 51, 100, "");
    both(&[GLOBALS, &one].concat(), |s| {
        s.until("A", "MASTER 100");
        let monitor = s.host.spawn("ip -o monitor address dev ens192");
        // The monitor is ready once it reports a change.
        s.wait("the address monitor to start", || {
            s.host.ok("ip address add 10.1.0.9/32 dev ens192");
            s.host.ok("ip address delete 10.1.0.9/32 dev ens192");
            !monitor.lines().is_empty()
        });
        s.host.write("/etc/vrrp.conf", &[GLOBALS, &one.replace("router_id 51", "router_id 52")].concat());
        s.daemon.signal(lab::Signal::SIGHUP);
        let states = ["BACKUP 100", "MASTER 100", "FAULT 100", "BACKUP 100", "MASTER 100"];
        s.wait("the new instance to be master", || s.states("A").len() >= states.len());
        assert_eq!(s.states("A"), states, "{:?}", s.program);
        let vip = |deleted: bool| {
            let lines = monitor.lines();
            let own = lines.iter().filter(|l| l.text.contains("192.168.15.51/32"));
            own.filter(|l| l.text.contains("Deleted") == deleted).count()
        };
        s.wait("the address", || vip(false) > 0);
        if s.program == Program::Vrrpd {
            let log = s.daemon.log();
            assert_eq!((vip(true), vip(false)), (1, 1), "{log}");
            assert!(log.contains("A ends: its name now refers to VRID 52 on ens192"), "{log}");
            assert!(!log.contains("earlier run") && !log.contains("someone else"), "{log}");
            assert!(log.contains("configuration reloaded: 1 instance"), "{log}");
        }
    });
}
