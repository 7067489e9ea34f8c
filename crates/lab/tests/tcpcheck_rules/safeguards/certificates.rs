//! A server with an expired certificate leaves while another one has a valid certificate.

use std::net::TcpStream;

use lab::{Daemon, Host, Lab, SECONDS, wait};

use super::{assert_none_failed, health, watch};

const RULES: &str = "\
-A -t 10.0.0.100:443 -s rr
-a -t 10.0.0.100:443 -r 10.0.0.1 -m
-a -t 10.0.0.100:443 -r 10.0.0.2 -m
";
const NGINX: &str = "daemon off; master_process off; user root; pid /run/nginx.pid; events {}
    http { access_log off; server { listen 443 ssl; ssl_certificate /etc/site.pem; ssl_certificate_key /etc/site.key;
    location / { return 200; } } }";
const EXPIRED: i32 = 2001;
const VALID: i32 = 2999;

/// Starts a web server whose certificate expires in this year.
fn serve(host: &Host, last_year: i32) -> Daemon {
    let key = rcgen::KeyPair::generate().expect("a key");
    let mut parameters = rcgen::CertificateParams::new(["shop.example".to_owned()]).expect("a valid name");
    parameters.not_after = rcgen::date_time_ymd(last_year, 1, 1);
    let certificate = parameters.self_signed(&key).expect("a certificate");
    for (path, converter, der) in [
        ("/etc/site.key", "pkey", key.serialize_der()),
        ("/etc/site.pem", "x509", certificate.der().to_vec()),
    ] {
        let escaped: String =
            der.iter().flat_map(|byte| format!("\\{byte:03o}").into_bytes()).map(char::from).collect();
        host.ok(&["sh", "-c", &format!("printf '{escaped}' | openssl {converter} -inform DER -out {path}")]);
    }

    host.write("/etc/site.conf", NGINX);
    let nginx = host.spawn("nginx -e stderr -c /etc/site.conf");
    wait(10 * SECONDS, "nginx listens", || host.on_net(|| TcpStream::connect("127.0.0.1:443").is_ok()));
    nginx
}

/// Returns the director and two servers.
fn boot() -> [Host; 3] {
    let lab = Lab::new();
    [101, 1, 2].map(|n| lab.host(&format!("h{n}"), &[&format!("10.0.0.{n}/24")]))
}

#[test]
fn expired_certificate_counts_only_while_another_server_has_a_valid_one() {
    let [director, first, second] = &boot();
    let (missed, renewed) = (serve(first, EXPIRED), serve(second, VALID));
    let daemon = watch(director, RULES, "--check 10.0.0.100:443=https://shop.example/");
    daemon.wait_for_line("10.0.0.1:443 is down: the certificate has expired", 20 * SECONDS);
    assert_eq!(health(director), [false, true]);

    renewed.kill();
    let _expired = serve(second, EXPIRED);
    wait(30 * SECONDS, "two servers that are up with expired certificates", || {
        let servers = &director.tcpcheck_status().services[0].servers;
        servers.iter().all(|server| server.up && server.checks[0].is_expired)
    });
    for command in ["tcpcheck status", "lvs-doctor --json"] {
        let output = director.run(command);
        assert!(output.stdout.contains("has a valid certificate, so the expired ones stay"), "{output}");
    }
    assert!(!daemon.log().contains("10.0.0.2:443 is down"), "{}", daemon.log());

    missed.kill();
    let _renewed = serve(first, VALID);
    wait(30 * SECONDS, "only the renewed server", || health(director) == [true, false]);
}

/// Without a host name, the check may see a default certificate that no client gets.
#[test]
fn check_of_an_address_accepts_an_expired_certificate() {
    let [director, first, second] = &boot();
    let _servers = (serve(first, EXPIRED), serve(second, VALID));
    let daemon = watch(director, RULES, "--check https://10.0.0.100/");

    wait(30 * SECONDS, "ten passed checks", || {
        director.tcpcheck_status().services[0].servers[0].checks[0].passed >= 10
    });

    assert_none_failed(&daemon);
    director.ok("tcpcheck status");
}
