//! Operation with a blocked log and few file descriptors.

use lab::fixtures::tcpcheck_director::{Director, FILE, TCPCHECK, two_servers};
use lab::{SECONDS, wait};

use crate::Sampler;

/// Returns a virtual server with `count` unresponsive real servers. Each check attempt stays in flight for one
/// second.
fn unresponsive_servers(count: u8) -> String {
    let server = |n: u8| {
        format!("real_server 10.0.0.{} 81 {{\nTCP_CHECK {{\nconnect_timeout 1\nwarmup 0\n}}\n}}\n", 50 + n)
    };
    let servers: String = (0..count).map(server).collect();
    format!(
        "virtual_server 10.0.0.100 81 {{\ndelay_loop 0.5\nlb_algo rr\nlb_kind DR\nprotocol TCP\n{servers}}}\n"
    )
}

#[test]
fn blocked_log_and_low_fd_limit_stall_nothing() {
    let director = Director::new(&two_servers(""));
    let host = &director.host;
    let (_a, b) = (director.serve(1001), director.serve(1002));
    let noisy_config = "notify_down \"/run/note down\"\nMISC_CHECK {\nmisc_path \"/bin/echo well\"\nmisc_timeout 2\n\
                 warmup 0\n}\nTCP_CHECK {";
    let text = format!(
        "global_defs {{\nscript_user root\n}}\n{}",
        two_servers("").replace("TCP_CHECK {", noisy_config)
    );
    host.write(FILE, &(text + &unresponsive_servers(20)));
    host.script("/run/note", "echo \"it is $1\"\necho \"$1\" >>/run/notes");
    // The log pipe is full and unread, and 70 descriptors allow only a few concurrent attempts.
    let fill = "dd if=/dev/zero of=/run/deaf bs=4096 oflag=nonblock";
    let command = format!("ulimit -n 70; exec {TCPCHECK} --events text");
    let run = format!("mkfifo /run/deaf; exec 3<>/run/deaf; {fill} 2>/run/filled; ({command}) >&3 2>&1");
    let watch = host.spawn(&["sh", "-c", &run]);
    director.expect(&[1, 2]);
    let assert_pipe_full = || {
        let more = host.run("dd if=/dev/zero of=/run/deaf bs=1 count=1 oflag=nonblock");
        assert!(more.stderr.contains("Resource temporarily unavailable"), "the log pipe is not full: {more}");
    };
    assert_pipe_full();
    b.kill();
    director.expect(&[1]);
    let notified = || host.run("cat /run/notes").stdout == "down\n";
    wait(10 * SECONDS, "the notify script completes despite the blocked log", notified);
    let sampler = Sampler::start(host);
    for _ in 0..20 {
        host.ok("pkill -HUP -x tcpcheck");
    }
    wait(10 * SECONDS, "enough samples", || sampler.samples().len() > 20);
    for sample in sampler.samples() {
        assert!(sample.contains("-r 10.0.0.1:80 -g -w 1"), "the healthy server stays in the table: {sample}");
        assert!(!sample.contains("-r 10.0.0.2:80"), "the failed server stays removed: {sample}");
    }
    let _b = director.serve(1002);
    director.expect(&[1, 2]);
    assert_pipe_full();
    assert!(watch.running());
    let log = host.spawn("cat /run/deaf");
    log.wait_for_line("checks wait for a descriptor: at most 8 at once; raise LimitNOFILE", 10 * SECONDS);
}
