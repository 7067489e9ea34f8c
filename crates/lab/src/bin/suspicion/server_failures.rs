//! Measures how long new clients fail after one of four real servers fails.

use std::time::Duration;

use anyhow::{Result, ensure};
use lab::fixtures::checker_pair_with_clients::{Server, Site};
use lab::tools::traffic::Traffic;
use lab::{Daemon, SECONDS, pause, wait};
use lvs_core::sys::clock;

use crate::{print_line, row, service};

/// The maximum time for which new clients may fail, in seconds.
const LIMIT_AFTER_REFUSAL: f64 = 0.5;
const LIMIT_AFTER_VANISHING: f64 = 1.5;

/// Alternately kills a service and disconnects a host, `rounds` times each.
pub(crate) fn measure(rounds: usize) -> Result<()> {
    let mut site = Site::new(4);
    site.servers.iter_mut().for_each(|s| s.serve_name("80"));
    let file = service(80, "TCP", "TCP_CHECK", "");
    let daemons = site.setups().map(|way| way.start(&file, ""));
    let (mut refused, mut vanished) = (Vec::new(), Vec::new());
    for round in 0..rounds {
        let dead = round % site.servers.len();
        refused.push(death(&mut site, dead, &daemons, Server::die)?);
        site.servers[dead].serve_name("80");
        vanished.push(death(&mut site, dead, &daemons, |s| s.host.unplug())?);
        site.servers[dead].host.plug();
    }
    report("a service refuses", &refused, LIMIT_AFTER_REFUSAL)?;
    report("a host vanishes", &vanished, LIMIT_AFTER_VANISHING)
}

/// Fails one server and returns the seconds until the last failed request, for tcpcheck and for keepalived.
fn death(site: &mut Site, dead: usize, daemons: &[Daemon; 2], kill: fn(&mut Server)) -> Result<[f64; 2]> {
    let clients = site.setups().map(|way| way.start_clients(80, 40));
    let servers = site.servers.len();
    for (way, clients) in site.setups().into_iter().zip(&clients) {
        wait(60 * SECONDS, &format!("all servers behind {}", way.program), || {
            way.all_clients_served(clients, servers)
        });
    }
    // Vary the phase relative to the check interval, and let finished connections start to expire.
    pause(Duration::from_millis(5000 + 1300 * dead as u64));
    let death = clock::now();
    kill(&mut site.servers[dead]);
    let mut last = [None; 2];
    wait(90 * SECONDS, "both to be served again", || {
        // Polling continuously would starve the clients on the guest's single CPU.
        pause(SECONDS / 2);
        // A timeout is reported only after a second.
        let end = clock::now() - SECONDS;
        let met = |clients| Traffic::read(&Daemon::lines(clients)).between(death, end);
        last = clients.each_ref().map(|c| met(c).failed_for(death, end));
        last.iter().all(Option::is_some)
    });
    let last = last.map(|time| time.unwrap_or_default().as_secs_f64());
    print_line(&format!(
        "{}: tcpcheck {:.2} s, keepalived {:.2} s",
        site.servers[dead].host.name(),
        last[0],
        last[1]
    ))?;
    for daemon in daemons {
        ensure!(daemon.running(), "a program has exited:\n{}", daemon.log());
    }
    Ok(last)
}

fn report(what: &str, seen: &[[f64; 2]], limit: f64) -> Result<()> {
    let figures = [0, 1].map(|n| {
        let mut each: Vec<f64> = seen.iter().map(|s| s[n]).collect();
        each.sort_by(f64::total_cmp);
        (each[each.len() / 2], each[each.len() - 1])
    });
    let text = figures.map(|(median, longest)| format!("{median:.2} s, at most {longest:.2} s"));
    let (limits, met) = (format!("at most {limit} s"), figures[0].1 <= limit);
    row(&format!("{what}: the last new client that fails, after"), &text[0], &text[1], &limits, met)
}
