//! The manual's `limit_conn` recipe, with real nginx behind the README's directors.

use lab::SECONDS;
use lab::fixtures::busy_site::{BusySite, Checker, Settings};
use lab::tools::limited_servers::Limits;

#[test]
fn servers_answer_at_their_capacity_in_a_long_overload() {
    // One worker finishes five requests per second, like the server in the manual's example.
    let limits = Limits { workers: 1, ..Settings::DEFAULT.limits };
    let settings = Settings { limits, has_nginx_limit: true, ..Settings::DEFAULT };
    let mut site = BusySite::start(Checker::FailOpen, settings, 1);
    site.load(50, 3 * SECONDS);
    // Without the limit, the queues would outgrow the clients' timeout within this time.
    site.load(200, 15 * SECONDS);
    site.start_counting();
    site.load(200, 10 * SECONDS);

    let log = site.directors[0].daemon("tcpcheck").log();
    assert!(!log.contains(" 503"), "the limit must not apply to the health page:\n{log}");
    let summary = site.finish();
    // The servers can answer half of the requests.
    assert!(summary.answered >= 42.0 && !summary.has_vip_moved, "{summary:?}\n{log}");
}
