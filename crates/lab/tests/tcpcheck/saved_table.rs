//! A saved table as the daemon's configuration: which rules it accepts, and how its servers are checked.

use lab::SECONDS;
use lab::fixtures::tcpcheck_director::{Director, FILE};

#[test]
fn whatever_was_saved_is_loaded_unchanged() {
    let director = Director::new(
        "-A -f 7 -s rr  # a comment
         -a -f 7 -r 10.0.0.1:80 -g
         -a -f 7 -r 10.0.0.1:443 -g -w 0
         -a -f 7 -r 10.0.0.2 -m -w 2147483647
         -A -f 4294967294 -6 -p 5 -M 64
         -a -f 4294967294 -6 -r 10.0.0.1:80 -i --tun-type gue --tun-port 9 --tun-remcsum
         -A -t 10.0.0.100:0 -p -M 0.0.0.0
         -a -t 10.0.0.100:0 -r 10.0.0.1 -i --tun-type gre
         -A -u [fd00::100]:53 -s mh -b mh-port,mh-fallback -o
         -a -u [fd00::100]:53 -r [fd00::1]:0 -m
         -A --sctp-service 10.0.0.100:80 -b flag-3\n",
    );
    let host = &director.host;
    host.sh(&format!("ipvsctl -R <{FILE}"));
    let table = director.table();
    for save in ["ipvsctl -Sn", "ipvsadm -Sn", "ipvsctl -S", "ipvsctl list --json"] {
        host.sh(&format!("{save} >{FILE} && ipvsctl -C"));
        let watch = director.watch("");
        assert_eq!(director.table(), table, "{save}: {}", watch.log());
        watch.stop(5 * SECONDS);
    }
    let _watch = director.watch("");
    host.ok("ipvsctl -e -f 7 -r 10.0.0.1:80 -w 3");
    assert!(director.table().contains("-f 7 -r 10.0.0.1:80 -g -w 3"), "the edit finds its server");
}
