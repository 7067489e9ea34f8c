//! `smtp://`, as a single check and with `--check`.

use std::io::{Read, Write};
use std::net::TcpListener;

use lab::SECONDS;

use crate::site::Site;

#[test]
fn timeout_limits_the_whole_attempt() {
    let site = Site::new("-A -t 10.0.0.100:25 -s rr\n-a -t 10.0.0.100:25 -r 10.0.0.25 -m\n");
    let mail = site.director.lab().host("mail", &["10.0.0.25/24"]);
    // The greeting and the reply to HELO take 2 seconds each.
    let _server = mail.serve(&["lab", "smtp", "25", "220 mailbox", "250 good", "2"]);

    site.director.ok("tcpcheck --timeout 6 smtp://10.0.0.25");
    let output = site.director.run("tcpcheck --timeout 3 smtp://10.0.0.25");
    assert!(output.status == 1 && output.to_string().contains("no answer within 3 s"), "{output}");

    let daemon = site.watch("--check smtp://10.0.0.100 --timeout 3");
    daemon.wait_for_line("no answer within 3 s", 20 * SECONDS);
}

#[test]
fn refusing_server_gets_quit() {
    let site = Site::new("");
    let listener = site.director.on_net(|| TcpListener::bind("127.0.0.1:25")).unwrap();
    let check = site.director.spawn("tcpcheck --timeout 10 smtp://127.0.0.1");

    let (mut stream, _) = listener.accept().unwrap();
    drop(listener);
    stream.write_all(b"554 no service\r\n").unwrap();

    let mut command = [0; 6];
    stream.read_exact(&mut command).unwrap();
    assert_eq!(&command, b"QUIT\r\n");
    assert_eq!(check.wait_for_exit(10 * SECONDS), 1);
}
