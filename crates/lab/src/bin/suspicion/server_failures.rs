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
const LIMIT_AFTER_HOST_LOSS: f64 = 1.5;

/// Alternately kills a service and disconnects a host, `rounds` times each.
pub(crate) fn measure(rounds: usize) -> Result<()> {
    let mut site = Site::new(4);
    site.servers.iter_mut().for_each(|s| s.serve_name("80"));
    let file = service(80, "TCP", "TCP_CHECK", "");
    let daemons = site.setups().map(|setup| setup.start(&file, ""));
    let (mut refused, mut host_down) = (Vec::new(), Vec::new());
    for round in 0..rounds {
        let dead = round % site.servers.len();
        refused.push(failed_at(&mut site, dead, &daemons, Server::kill_service)?);
        site.servers[dead].serve_name("80");
        host_down.push(failed_at(&mut site, dead, &daemons, |s| s.host.unplug())?);
        site.servers[dead].host.plug();
    }
    report("a service refuses connections", &refused, LIMIT_AFTER_REFUSAL)?;
    report("a host goes down", &host_down, LIMIT_AFTER_HOST_LOSS)
}

/// Fails one server and returns the seconds until the last failed request, for tcpcheck and for keepalived.
fn failed_at(site: &mut Site, dead: usize, daemons: &[Daemon; 2], kill: fn(&mut Server)) -> Result<[f64; 2]> {
    let clients = site.setups().map(|setup| setup.start_clients(80, 40));
    let servers = site.servers.len();
    for (setup, clients) in site.setups().into_iter().zip(&clients) {
        wait(60 * SECONDS, &format!("all servers behind {}", setup.program), || {
            setup.all_clients_served(clients, servers)
        });
    }
    // Vary the phase relative to the check interval, and let finished connections start to expire.
    pause(Duration::from_millis(5000 + 1300 * dead as u64));
    let failed_at = clock::now();
    kill(&mut site.servers[dead]);
    let mut last = [None; 2];
    wait(90 * SECONDS, "both to be served again", || {
        // Polling continuously would starve the clients on the guest's single CPU.
        pause(SECONDS / 2);
        // A timeout is reported only after a second.
        let end = clock::now() - SECONDS;
        let traffic = |clients| Traffic::read(&Daemon::lines(clients)).between(failed_at, end);
        last = clients.each_ref().map(|c| traffic(c).failed_for(failed_at, end));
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

fn report(what: &str, samples: &[[f64; 2]], limit: f64) -> Result<()> {
    let summaries = [0, 1].map(|n| {
        let mut each: Vec<f64> = samples.iter().map(|s| s[n]).collect();
        each.sort_by(f64::total_cmp);
        (each[each.len() / 2], each[each.len() - 1])
    });
    let text = summaries.map(|(median, longest)| format!("{median:.2} s, at most {longest:.2} s"));
    let (limits, traffic) = (format!("at most {limit} s"), summaries[0].1 <= limit);
    row(&format!("{what}: the last new client that fails, after"), &text[0], &text[1], &limits, traffic)
}
