//! The `digest` of a page with chunked encoding.

use lab::fixtures::checker_pair::{Pair, check, expect, server, service};
use lab::{SECONDS, pause};

/// keepalived hashes the raw body including chunk headers. Existing configurations have such digests, because genhash
/// prints them.
#[test]
fn chunked_page_matches_genhash_digest() {
    // Digests of the raw body, of the decoded page, and of neither.
    let digests = [
        "39114eb60fea41b4551323f5d5d15ac3",
        "2adf521149526dde524f030851c7f903",
        "00000000000000000000000000000000",
    ];
    let service_block = |(n, digest): (usize, &&str)| {
        let lines = format!("http_protocol 1.1\nconnect_port 1001\nurl {{\npath /\ndigest {digest}\n}}");
        service(8000 + n, "", &[server(1, 8000 + n, &check("HTTP_GET", &lines))])
    };
    let pair = Pair::new(&digests.iter().enumerate().map(service_block).collect::<String>());
    let _page = pair.backends.serve(&["lab", "http", "1001", "200 OK", "chunked"]);
    assert_eq!(pair.peer.ok("genhash -P 1.1 -s 10.0.0.1 -p 1001 -u /").trim(), digests[0]);
    pair.ours.ok(&format!("ln -s {} /run/keepalived", lab::bin("vrrpd").display()));
    assert_eq!(pair.ours.ok("/run/keepalived --genhash -P 1.1 -s 10.0.0.1 -p 1001 -u /").trim(), digests[0]);
    let (ours, peer) = pair.start();
    let want = |page| [("raw body", "a"), ("decoded page", page), ("neither", "")];
    expect("keepalived", &pair.peer, "", &want(""));
    expect("tcpcheck", &pair.ours, "", &want("a"));
    // Wait for the second round of checks.
    pause(2 * SECONDS);
    expect("keepalived", &pair.peer, "later", &want(""));
    expect("tcpcheck", &pair.ours, "later", &want("a"));
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}
