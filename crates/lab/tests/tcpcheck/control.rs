//! The commands that query and control a running daemon.

use lab::fixtures::tcpcheck_director::{Director, two_servers};
use lab::{SECONDS, wait};

#[test]
fn status_drain_resume_and_metrics() {
    let director = Director::new(&two_servers(""));
    let (_a, b) = (director.serve(1001), director.serve(1002));
    assert_eq!(director.host.run("tcpcheck status").status, 1, "no daemon runs yet");
    let watch = director.watch("--resync 0.5");
    wait(5 * SECONDS, "both servers to be up", || {
        director.host.run("tcpcheck status").stdout.matches(" up ").count() == 2
    });
    assert_eq!(director.host.run("tcpcheck status").status, 0);

    assert_eq!(
        director.host.ok("tcpcheck drain 10.0.0.1:80"),
        "10.0.0.1:80 drained in 1 service; its connections go on\n"
    );
    assert!(director.table().contains("-r 10.0.0.1:80 -g -w 0"));
    let unknown_server = director.host.run("tcpcheck drain 10.0.0.7");
    assert_eq!(unknown_server.status, 1);
    assert!(
        unknown_server.stderr.contains("no configured virtual server has this real server"),
        "{unknown_server}"
    );

    // The drain survives a crash and later resyncs.
    watch.kill();
    let watch = director.watch("--resync 0.5");
    lab::pause(SECONDS);
    assert!(director.table().contains("-r 10.0.0.1:80 -g -w 0"), "{}", watch.log());
    director.host.ok("tcpcheck resume 10.0.0.1:80");
    director.expect(&[1, 2]);

    b.kill();
    director.expect(&[1]);
    let status = director.host.run("tcpcheck status --json");
    assert_eq!(status.status, 1);
    let json: serde_json::Value = serde_json::from_str(&status.stdout).expect("JSON");
    let server = &json["services"][0]["servers"][1];
    assert_eq!(server["up"], false);
    assert_eq!(server["checks"][0]["reason"], "connection refused");
    let metrics = director.host.ok("tcpcheck metrics");
    assert!(
        metrics.contains("tcpcheck_server_up{service=\"10.0.0.100:80\",server=\"10.0.0.2:80\"} 0\n"),
        "{metrics}"
    );
}
