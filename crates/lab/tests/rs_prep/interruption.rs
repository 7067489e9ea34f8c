//! Signals, failed steps and concurrent runs never leave a partial setup.

use lab::{Host, Lab, SECONDS, Signal, pause};
use lvs_core::sys::clock;

use crate::{arp, has_vip, real_server, state};

/// Signals `up` and `down` at various points of their run time. The host must never have the VIP without the ARP settings, and the
/// next run must complete the work or restore the original state.
fn interrupt_at_various_times(signal: Signal) {
    let lab = Lab::new();
    let host = real_server(&lab);
    let before = state(&host);
    host.ok("rs-prep up 192.168.15.111");
    let prepared = state(&host);
    let start = clock::now();
    host.ok("rs-prep down 192.168.15.111");
    let run_time = clock::now() - start;
    let assert_no_leak = |host: &Host, when: &str| {
        assert!(
            !has_vip(host) || arp(host) == "1\n2\n",
            "{when}: the VIP is configured without the ARP settings:\n{}",
            state(host)
        );
    };
    for delay in (0..12).map(|n| run_time * n / 12) {
        for subcommand in ["up", "down"] {
            let run = host.spawn(&format!("rs-prep {subcommand} 192.168.15.111"));
            pause(delay);
            run.signal(signal);
            run.wait_for_exit(5 * SECONDS);
            assert_no_leak(&host, &format!("{subcommand} ended by {signal} after {delay:?}"));
            if subcommand == "up" {
                host.ok("rs-prep up 192.168.15.111");
                assert_eq!(
                    state(&host),
                    prepared,
                    "the next run completes a setup interrupted after {delay:?}"
                );
            }
        }
        host.ok("rs-prep down 192.168.15.111");
        assert_eq!(state(&host), before, "the state is restored following {signal} after {delay:?}");
    }
}

#[test]
fn sigkill_never_leaves_an_arp_leak() {
    interrupt_at_various_times(Signal::SIGKILL);
}

#[test]
fn sigint_and_sigterm_never_leave_an_arp_leak() {
    interrupt_at_various_times(Signal::SIGINT);
    interrupt_at_various_times(Signal::SIGTERM);
}

#[test]
fn failed_step_rolls_back() {
    let lab = Lab::new();
    let host = real_server(&lab);
    let before = state(&host);
    // Make the last step fail.
    host.ok("ip route add blackhole 192.168.15.111/32 proto static");
    let up = host.run("rs-prep up 192.168.15.111");
    assert_eq!(up.status, 1, "{up}");
    assert!(up.stderr.contains("ip route add 192.168.15.111/32 dev lo"), "{up}");
    assert!(up.stderr.contains("there is another route for it"), "{up}");
    assert!(up.stderr.contains("everything is as it was"), "{up}");
    host.ok("ip route del blackhole 192.168.15.111/32");
    assert_eq!(state(&host), before);
    assert_eq!(host.ok("ls /run/rs-prep"), "lock\n");
}

#[test]
fn concurrent_runs_are_serialized() {
    let lab = Lab::new();
    let host = real_server(&lab);
    let before = state(&host);
    let run = |subcommand: &str| {
        let all: Vec<_> = (1..=6).map(|n| host.spawn(&format!("rs-prep {subcommand} 10.9.9.{n}"))).collect();
        for one in all {
            assert_eq!(one.wait_for_exit(20 * SECONDS), 0, "{}", one.log());
        }
    };
    run("up");
    for n in 1..=6 {
        assert!(host.ok("ip -o address show dev lo").contains(&format!("10.9.9.{n}/32")));
    }
    run("down");
    assert_eq!(state(&host), before);
}
