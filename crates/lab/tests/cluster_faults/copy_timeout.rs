//! `vrrpd release --copy-timeout`, and which connections a backup knows without the copy.

#![allow(clippy::unwrap_used)]

use std::net::TcpStream;
use std::time::Duration;

use lab::fixtures::director_pair::DirectorPair;
use lab::fixtures::vrrp_routers::{FILE, VRRPD, file, holds, router};
use lab::{Daemon, Host, SECONDS, pause, wait};
use lvs_core::sys::clock;
use nix::sys::signal::Signal;

use crate::handover_limits::{
    LARGE_TABLE, SERVER, close_connections, open, request, start, with_large_table,
};

const TIMEOUT: Duration = Duration::from_secs(30);
/// The shortened TCP idle timeout, in seconds.
const IDLE_TIMEOUT: u32 = 15;

fn add_sync(director: &Host) {
    let config = director.read(FILE);
    director.write(FILE, &format!("global_defs {{\nlvs_sync_daemon ens192 VI_1\n}}\n{config}"));
}

/// Delays each page of a director's connection table, so that listing a large one takes minutes, as before Linux 6.14.
fn slow_down_listing(director: &Host) -> Daemon {
    let pid = director.ok("pidof vrrpd");
    let (pid, delay) = (pid.trim(), "-e trace=read -e inject=read:delay_enter=300ms -o /dev/null");
    let strace = director.spawn(&format!("strace -f -p {pid} -P /proc/{pid}/net/ip_vs_conn {delay}"));
    strace.wait_for_line("attached", TIMEOUT);
    strace
}

fn failures(streams: &[TcpStream]) -> usize {
    streams.iter().filter(|stream| request(stream).is_err()).count()
}

#[test]
fn the_sync_keeps_idle_connections_when_the_copy_times_out() {
    let pair = with_large_table(VRRPD, add_sync);
    let _strace = slow_down_listing(&pair.directors[0]);
    let (streams, started) = ([(); 10].map(|()| open(&pair)), clock::now());
    let release = pair.directors[0].spawn("vrrpd release --copy-timeout 5s");
    assert_eq!(release.wait_for_exit(15 * SECONDS), 0, "{}", release.log());
    assert!(clock::now() - started >= 5 * SECONDS && holds(&pair.directors[1]), "{}", pair.logs());
    assert!(release.log().contains("the connection sync may have kept them"), "{}", release.log());
    assert_eq!(failures(&streams), 0, "{}", pair.logs());
}

#[test]
fn a_long_release_names_the_option_which_then_shortens_it() {
    let pair = with_large_table(VRRPD, |_| ());
    let ([master, backup], _strace, busy) =
        (&pair.directors, slow_down_listing(&pair.directors[0]), open(&pair));

    // The timeout of an interrupted release must not apply to the next one, which continues the same copy.
    let interrupted = master.spawn("vrrpd release --copy-timeout 8s");
    pair.routers[0].wait_for_line(LARGE_TABLE, TIMEOUT);
    interrupted.signal(Signal::SIGINT);
    assert_eq!(interrupted.wait_for_exit(TIMEOUT), 1, "{}", interrupted.log());
    assert!(!master.vrrpd_status().host_released);

    let first = master.spawn(&["sh", "-c", "exec vrrpd release >/dev/null"]);
    first.wait_for_line("--copy-timeout", TIMEOUT);
    assert!(first.log().contains("% after 1") && first.log().contains("resets the idle"), "{}", first.log());
    assert!(holds(master) && !holds(backup), "{}", pair.logs());
    request(&busy).unwrap();

    // The copy has already taken ten seconds, so the VIP moves at once.
    let second = master.spawn("vrrpd release --copy-timeout 10s");
    wait(5 * SECONDS, "the VIP to move", || holds(backup));
    assert_eq!([first.wait_for_exit(TIMEOUT), second.wait_for_exit(TIMEOUT)], [0, 0], "{}", first.log());
    assert!(second.log().contains("not handed over") && !second.log().contains("sync"), "{}", second.log());
    request(&busy).unwrap();
}

#[test]
fn without_a_successor_the_vip_stays_after_the_timeout() {
    let pair = with_large_table(VRRPD, add_sync);
    let (master, _strace, stream) = (&pair.directors[0], slow_down_listing(&pair.directors[0]), open(&pair));
    assert_eq!(pair.routers[1].stop(TIMEOUT), 0);
    let release = master.spawn("vrrpd release VI_1 --require-successor --copy-timeout 3s");
    assert_eq!(release.wait_for_exit(TIMEOUT), 1, "{}", release.log());
    assert!(release.log().contains("no other router takes over"), "{}", release.log());
    wait(TIMEOUT, "the master to hold the VIP", || holds(master));
    request(&stream).unwrap();
}

#[test]
fn a_failback_after_a_timed_release_waits_for_the_whole_copy() {
    let pair = with_large_table(VRRPD, |_| ());
    let [preferred, other] = &pair.directors;
    close_connections(&pair.client, other, [192, 168, 15, 102]);
    let _strace = slow_down_listing(preferred);
    preferred.ok("vrrpd release --copy-timeout 1s");
    let (strace, streams) = (slow_down_listing(other), [(); 10].map(|()| open(&pair)));

    preferred.ok("vrrpd resume");
    wait(TIMEOUT, "a copy that outlasts the timeout", || {
        let copy = other.vrrpd_status().handover.and_then(|handover| handover.copy);
        copy.is_some_and(|copy| copy.seconds > 8.0)
    });
    assert!(holds(other) && !holds(preferred), "{}", pair.logs());
    drop(strace);
    wait(TIMEOUT, "the failback", || holds(preferred) && !holds(other));
    assert_eq!(failures(&streams), 0, "{}", pair.logs());
}

#[test]
fn daemon_that_does_not_know_a_command_must_be_restarted() {
    const OLD_DAEMON: &str = r#"
import socket, sys
listener = socket.socket(socket.AF_UNIX)
listener.bind(sys.argv[1])
listener.listen()
print("listening", flush=True)
with listener.accept()[0] as client:
    client.recv(999)
    client.send(b'{"refused":"not understood: unknown variant"}\n')
"#;
    let host = router(&file(100, ""));
    let error = host.run("vrrpd status").stderr;
    let socket = error.split([' ', ')', '\n']).find(|word| word.starts_with("/run/")).unwrap();
    host.ok("mkdir -p /run/vrrpd");
    let daemon = host.spawn(&["python3", "-IS", "-c", OLD_DAEMON, socket]);
    daemon.wait_for_line("listening", TIMEOUT);
    let release = host.spawn("vrrpd release --force --copy-timeout 5s");
    assert_eq!(release.wait_for_exit(TIMEOUT), 1);
    assert!(release.log().contains("too old for this option; restart it"), "{}", release.log());
}

/// Opens ten busy and ten quiet connections while the backup is down, and then runs it for longer than the idle timeout.
/// Returns how many of each the backup knows.
fn known_after_the_idle_timeout(pair: &DirectorPair) -> [usize; 2] {
    let [master, backup] = &pair.directors;
    master.ok(&format!("ipvsctl --set {IDLE_TIMEOUT} 0 0"));
    assert_eq!(pair.routers[1].stop(TIMEOUT), 0);
    let [busy, quiet] = [(); 2].map(|()| [(); 10].map(|()| open(pair)));
    pause(4 * SECONDS); // the kernel's first report of each connection must not reach the backup
    let _backup = backup.spawn(VRRPD);
    for round in 0..5 * (IDLE_TIMEOUT + 2) {
        assert_eq!(failures(&busy), 0);
        if round % 25 == 0 {
            assert_eq!(failures(&quiet), 0);
        }
        pause(SECONDS / 5);
    }
    let table = backup.ok("grep ESTABLISHED /proc/net/ip_vs_conn");
    let is_known = |stream: &&TcpStream| {
        table.contains(&format!(" {:04X} C0A80F6F ", stream.local_addr().unwrap().port()))
    };
    [&busy, &quiet].map(|streams| streams.iter().filter(is_known).count())
}

#[test]
fn after_the_idle_timeout_a_backup_knows_every_connection() {
    assert_eq!(known_after_the_idle_timeout(&start(VRRPD, [SERVER; 2], add_sync)), [10, 10]);
}

/// By default, the kernel reports only every fiftieth packet of a connection.
#[test]
fn beside_a_slow_listing_a_backup_misses_quiet_connections() {
    let pair = with_large_table(VRRPD, add_sync);
    let _strace = slow_down_listing(&pair.directors[0]);
    let [busy, quiet] = known_after_the_idle_timeout(&pair);
    assert!(busy == 10 && quiet < 10, "{busy} busy and {quiet} quiet");
}

#[test]
fn with_a_refresh_period_a_backup_knows_quiet_connections_too() {
    let pair = with_large_table(VRRPD, add_sync);
    let _strace = slow_down_listing(&pair.directors[0]);
    pair.directors[0].ok(&["sysctl", "net.ipv4.vs.sync_threshold=0 0", "net.ipv4.vs.sync_refresh_period=4"]);
    assert_eq!(known_after_the_idle_timeout(&pair), [10, 10]);
}
