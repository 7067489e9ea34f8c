//! The manual's `limit_conn` recipe, with real nginx.

use lab::fixtures::busy_site::{BusySite, Checker, NGINX_BLOCK, PORT_BEHIND_NGINX, Settings, start_nginx};
use lab::fixtures::manual::block;
use lab::tools::limited_servers::{LimitedServers, Limits};
use lab::{Host, Lab, SECONDS};

/// Requests `count` files of a directory at once over HTTP/2, and returns how many got 200 and how many got 503.
fn load_at_once(host: &Host, directory: &str, count: u32) -> [usize; 2] {
    let curl = "curl -ks --noproxy 127.0.0.1 --http2 --parallel --parallel-max 300 -o /dev/null";
    let report = "%{http_version}:%{http_code},";
    let command = format!("{curl} -w {report} https://127.0.0.1/{directory}/[1-{count}]");
    let responses = host.run_for(&command, 60 * SECONDS).stdout;
    ["2:200", "2:503"].map(|response| responses.matches(response).count())
}

#[test]
fn idle_server_answers_a_whole_http2_page_and_refuses_only_an_excess() {
    let lab = Lab::new();
    let hosts = [lab.host("r109", &["192.168.15.109/21"])];
    let [host] = &hosts;
    host.ok("openssl req -x509 -newkey ed25519 -nodes -subj /CN=lab -keyout /etc/key -out /etc/cert");
    let site = format!("ssl_certificate /etc/cert; ssl_certificate_key /etc/key; {}", block(NGINX_BLOCK));
    let _nginx = start_nginx(host, &site, 443);
    let _application = LimitedServers::start(&hosts, PORT_BEHIND_NGINX, Settings::DEFAULT.limits);

    // nginx allows 128 concurrent requests on one connection.
    assert_eq!(load_at_once(host, "app", 128), [128, 0]);
    assert_eq!(load_at_once(host, "static", 200), [200, 0]);
    let [answered, refused] = load_at_once(host, "app", 200);
    assert!(answered >= 128 && refused > 0, "{answered} answered, {refused} refused");
}

#[test]
fn recipe_leaves_a_protected_location_of_the_site_in_effect() {
    let host = Lab::new().host("r109", &["192.168.15.109/21"]);
    let own_lines = "listen 80; location /downloads/private/ { deny all; }";
    let site = block(NGINX_BLOCK).replace("listen 443 ssl http2;", own_lines);
    let _nginx = start_nginx(&host, &site, 80);

    let curl = "curl -s --noproxy 127.0.0.1 -o /dev/null -w %{http_code}";
    assert_eq!(host.ok(&format!("{curl} http://127.0.0.1/downloads/private/report")), "403");
}

#[test]
fn servers_answer_at_their_capacity_in_a_long_overload() {
    // One worker finishes five requests per second, so the limit is a fifth of the manual's.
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
