//! HTTP, HTTPS and TCP checks.

use lab::SECONDS;
use lab::fixtures::checker_pair::Pair;

use crate::{CheckCase, check_case, expect_tables, services};

fn get(kind: &str, port: u16, urls: &[&str]) -> String {
    let urls: String = urls.iter().map(|lines| format!("url {{\n{lines}\n}}\n")).collect();
    format!("{kind} {{\nconnect_port {port}\nconnect_timeout 3\nretry 0\nwarmup 0\n{urls}}}")
}

fn connect(lines: &str) -> String {
    format!("TCP_CHECK {{\nconnect_timeout 1\nretry 0\nwarmup 0\n{lines}\n}}")
}

/// Returns the HTTP cases. Ports: 1001 returns 200, 1002 404, 1003 200 over TLS, 1004 503 over TLS, 1005 503, 1006 a
/// redirect, 1007 half of its announced body, and 1010 and up unusual headers.
fn http_cases() -> Vec<CheckCase> {
    // The digest of "page\n".
    let digest = "path /\ndigest 2adf521149526dde524f030851c7f903";
    let other = "path /\ndigest 00000000000000000000000000000000";
    let one = |name, kind, port, url: &str, shown| check_case(name, get(kind, port, &[url]), shown);
    let plain = |name, port, url: &str, shown| one(name, "HTTP_GET", port, url, shown);
    let tls = |name, port, url: &str, shown| one(name, "SSL_GET", port, url, shown);
    let named = |url: &str| get("HTTP_GET", 1001, &[url]);
    // No anchors: keepalived matches neither the start nor the end of a page that arrives in one packet.
    let host = "path /host\nregex www.example";
    vec![
        plain("plain, 200", 1001, "path /", "a"),
        plain("plain, 404", 1002, "path /", ""),
        tls("TLS, 200, expired certificate", 1003, "path /", "a"),
        tls("TLS, 503", 1004, "path /", ""),
        tls("TLS, 503 expected", 1004, "path /\nstatus_code 503", "a"),
        tls("TLS request to a plain server", 1001, "path /", ""),
        plain("plain request to a TLS server", 1003, "path /", ""),
        tls("TLS, closed port", 1009, "path /", ""),
        tls("TLS, matching digest", 1003, digest, "a"),
        tls("TLS, wrong digest", 1003, other, ""),
        plain("503 with matching digest", 1005, digest, ""),
        plain("503 with matching regex", 1005, "path /\nregex page", ""),
        plain("503 expected, with matching regex", 1005, "path /\nregex page\nstatus_code 503", "a"),
        plain("302 with matching regex", 1006, "path /\nregex page", ""),
        plain("404 with regex_no_match", 1002, "path /\nregex sorry\nregex_no_match", ""),
        plain("matching regex", 1001, "path /\nregex pag.", "a"),
        plain("regex differs in case", 1001, "path /\nregex Page", ""),
        plain("regex differs in case, caseless", 1001, "path /\nregex Page\nregex_options caseless", "a"),
        plain("regex with lookahead", 1001, "path /\nregex \"pa(?=ge)\"", "a"),
        plain("regex with backreference", 1001, "path /\nregex \"(.)ag\\\\1\"", ""),
        plain(
            "two regex_options lines",
            1001,
            "path /\nregex Page\nregex_options caseless\nregex_options dotall",
            "a",
        ),
        plain("the first of two status_code lines", 1002, "path /\nstatus_code 404\nstatus_code 301", "a"),
        plain("regex for a header", 1001, "path /\nregex \"Connection: close\"", "a"),
        plain("a folded header", 1010, "path /", "a"),
        plain("a space before the colon", 1011, "path /", "a"),
        plain("300 headers", 1012, "path /", "a"),
        plain("odd bytes in a header", 1013, "path /", "a"),
        plain("header line without a colon", 1014, "path /", "a"),
        plain("two spaces before the status", 1015, "path /", ""),
        plain("truncated, 200", 1007, "path /\nstatus_code 200", "a"),
        plain("truncated, digest of the received part", 1007, digest, "a"),
        plain("truncated, wrong digest", 1007, other, ""),
        check_case("a failing second URL", get("HTTP_GET", 1001, &["path /", "path /\nstatus_code 404"]), ""),
        check_case("two slow pages", get("HTTP_GET", 1001, &["path /slow", "path /slow"]), "a"),
        check_case("virtualhost in url", named(&format!("{host}\nvirtualhost www.example")), "a"),
        check_case("virtualhost in real_server", format!("virtualhost www.example\n{}", named(host)), "a"),
        CheckCase {
            service: "virtualhost www.example",
            ..check_case("virtualhost in virtual_server", named(host), "a")
        },
        check_case("no virtualhost", named(host), ""),
    ]
}

/// Returns the `TCP_CHECK` cases. Port 1001 is open and port 1009 is closed.
fn tcp_cases() -> Vec<CheckCase> {
    vec![
        check_case("a connection", connect("connect_port 1001"), "a"),
        check_case("a connection to another address", connect("connect_port 1001\nconnect_ip 10.0.0.77"), ""),
        check_case("a port with a semicolon", connect("connect_port 1001;"), "a"),
        check_case("a connection to another port", connect("connect_port 1009"), ""),
        CheckCase {
            service: "protocol UDP",
            ..check_case("UDP, server up", connect("connect_port 1001"), "a")
        },
        CheckCase {
            service: "protocol UDP",
            ..check_case("UDP, server down", connect("connect_port 1009"), "")
        },
        check_case(
            "one of two checks fails",
            connect("connect_port 1001") + "\n" + &connect("connect_port 1009"),
            "",
        ),
    ]
}

#[test]
fn http_and_https_checks_match_keepalived() {
    let checks: Vec<_> = http_cases().into_iter().chain(tcp_cases()).collect();
    let pair = Pair::new(&services(&checks));
    let serve = |port: u16, status: &str, mode: &str| {
        let mut words = vec!["lab".to_owned(), "http".to_owned(), port.to_string(), status.to_owned()];
        words.extend((!mode.is_empty()).then(|| mode.to_owned()));
        pair.backends.serve(words.iter().map(String::as_str).collect::<Vec<_>>().as_slice())
    };
    let many = format!("200 OK{}", "\r\nX: a".repeat(300));
    let _plain = (serve(1001, "200 OK", ""), serve(1002, "404 Not Found", ""));
    let _failing_servers =
        (serve(1005, "503 Busy", ""), serve(1006, "302 Found", ""), serve(1007, "200 OK", "cut"));
    let unusual_heads = [
        "200 OK\r\nX: a\r\n b",
        "200 OK\r\nX : a",
        &many,
        "200 OK\r\nX: \u{1}\u{7f}\u{ff}",
        "200 OK\r\nno header",
        " 200 OK",
    ];
    let _unusual_servers: Vec<_> =
        (1010..).zip(unusual_heads).map(|(port, head)| serve(port, head, "")).collect();
    let (healthy, _busy) = (serve(1003, "200 OK", "tls"), serve(1004, "503 Busy", "tls"));
    let (ours, peer) = pair.start();
    expect_tables(&pair, "all servers up", &checks, &[]);
    healthy.kill();
    let tls = ["TLS, 200, expired certificate", "TLS, matching digest"];
    expect_tables(&pair, "TLS server down", &checks, &tls.map(|name| (name, "")));
    let _healthy_server = serve(1003, "200 OK", "tls");
    // Wait until even the slowest check has run twice.
    lab::pause(6 * SECONDS);
    expect_tables(&pair, "TLS server recovered", &checks, &[]);
    assert_eq!(ours.stop(5 * SECONDS), 0);
    assert_eq!(peer.stop(10 * SECONDS), 0);
}

/// Name, key and extra options for `openssl s_server`. Distribution builds of keepalived cannot connect to the last
/// two.
const HTTPS: [(&str, &str, &str); 7] = [
    ("an RSASSA-PSS key", "pss", ""),
    (
        "CBC suites with an RSA certificate",
        "rsa",
        "-no_tls1_3 -cipher ECDHE-RSA-AES256-SHA384:ECDHE-RSA-AES256-SHA",
    ),
    ("RSA key exchange", "rsa", "-no_tls1_3 -cipher AES128-SHA256"),
    ("a P-521 certificate", "p521", ""),
    ("a client certificate is required", "rsa", "-Verify 1"),
    ("TLS 1.0", "rsa", "-tls1 -cipher DEFAULT:@SECLEVEL=0"),
    ("a small key", "small", "-no_tls1_3 -cipher AES128-SHA:@SECLEVEL=0"),
];

#[test]
fn legacy_and_unusual_tls_servers_pass() {
    let checks: Vec<_> = (1020..)
        .zip(&HTTPS[..5])
        .map(|(port, (name, ..))| check_case(name, get("SSL_GET", port, &["path /"]), "a"))
        .collect();
    let own = "SSL {\ncertificate /run/own.pem\nkey /run/own.key\n}\n";
    let pair = Pair::new(&format!("{own}{}", services(&checks)));
    for (name, key) in [
        ("rsa", "rsa:2048"),
        ("p521", "ec -pkeyopt ec_paramgen_curve:secp521r1"),
        ("pss", "rsa-pss -pkeyopt rsa_keygen_bits:2048"),
        ("small", "rsa:1024"),
        ("own", "rsa:2048"),
    ] {
        let files = format!("-keyout /run/{name}.key -out /run/{name}.pem");
        pair.backends.ok(&format!("openssl req -x509 -nodes -subj /CN=lab -newkey {key} {files}"));
    }
    for file in ["/run/own.pem", "/run/own.key"] {
        let text = pair.backends.read(file);
        pair.each().iter().for_each(|(_, host)| host.write(file, &text));
    }
    let serve = |(port, (_, key, more)): (usize, &(&str, &str, &str))| {
        let files = format!("-key /run/{key}.key -cert /run/{key}.pem");
        pair.backends.spawn(&format!("openssl s_server -accept {port} {files} -www {more}"))
    };
    let _servers: Vec<_> = (1020..).zip(&HTTPS).map(serve).collect();
    let (ours, peer) = pair.start();
    expect_tables(&pair, "all servers up", &checks, &[]);
    for (port, (name, ..)) in (1020..).zip(&HTTPS).skip(5) {
        let output = pair.ours.run(&format!("tcpcheck https://10.0.0.1:{port}"));
        assert_eq!(output.status, 0, "{name}: {output}");
    }
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}
