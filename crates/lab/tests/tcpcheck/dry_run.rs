//! `tcpcheck watch --explain` prints the rules that a start applies.

use lab::SECONDS;
use lab::fixtures::tcpcheck_director::{Director, FILE, TCPCHECK};

/// Returns a virtual server whose real servers .1, .2 and .101, which is the director, have weight 10 and this check.
fn service(vip: &str, scheduler: &str, check: &str) -> String {
    let server = |last| format!("real_server 10.0.0.{last} 80 {{\nweight 10\n{check}\n}}\n");
    let servers = [1, 2, 101].map(server).concat();
    format!("virtual_server {vip} 80 {{\nlb_algo {scheduler}\nlb_kind DR\nprotocol TCP\n{servers}}}\n")
}

/// Returns the rules of a dry run.
fn explain(director: &Director, flags: &str) -> String {
    let output = director.host.ok(&format!("{TCPCHECK} {flags} --explain"));
    output.split_inclusive('\n').filter(|line| line.starts_with('-')).collect()
}

/// Asserts that the rules of a dry run lead to the same table as a start, and returns that table.
#[track_caller]
fn assert_predicts_start(director: &Director, flags: &str) -> String {
    director.host.write("/run/before", &director.host.ok("ipvsadm -Sn"));
    director.host.write("/run/predicted", &explain(director, flags));
    assert_eq!(director.host.sh("ipvsadm -R </run/predicted").status, 0);
    let predicted = director.table();
    assert_eq!(director.host.sh("ipvsadm -C && ipvsadm -R </run/before").status, 0);
    let watch = director.watch(flags);
    assert_eq!(predicted, director.table());
    watch.kill();
    predicted
}

#[test]
fn sh_drain_lends_its_weight() {
    let director = Director::new(&service("10.0.0.100", "sh", ""));
    director.host.write("/run/drained", "10.0.0.1\n");
    let flags = "--drain-file /run/drained";
    let table = assert_predicts_start(&director, flags);
    assert!(table.contains("-r 10.0.0.2:80 -g -w 19\n"), "{table}");
    assert_eq!(explain(&director, flags), "");
}

#[test]
fn by_vip_omits_remote_servers_until_the_vip_is_held() {
    let director = Director::new(&service("10.0.0.100", "rr", ""));
    let table = assert_predicts_start(&director, "--by-vip");
    assert_eq!(table.matches(" -r ").count(), 1, "{table}");
    assert_eq!(explain(&director, "--by-vip"), "");
    director.host.ok("ip address add 10.0.0.100/32 dev ens192");
    let table = assert_predicts_start(&director, "--by-vip");
    assert_eq!(table.matches(" -r ").count(), 3, "{table}");
}

#[test]
fn announce_defers_a_new_mh_service_unless_its_vip_is_announced() {
    let check = "MISC_CHECK {\nmisc_path \"/bin/sleep 600\"\nmisc_timeout 900\n}";
    let director =
        Director::new(&format!("global_defs {{\nscript_user root\n}}\n{}", service("10.0.1.1", "mh", check)));
    explain(&director, "--announce vip0");
    assert_ne!(director.host.run("ip link show vip0").status, 0, "a dry run creates no interface");
    assert_eq!(assert_predicts_start(&director, "--announce vip0"), "");
    director.host.ok("ip address add 10.0.1.1/32 dev vip0");
    let table = assert_predicts_start(&director, "--announce vip0");
    assert_eq!(table.matches(" -w 0\n").count(), 3, "{table}");
}

#[test]
fn rules_omit_a_server_that_had_failed_before_the_stop() {
    let server = |last| format!("-a -t 10.0.0.100:80 -r 10.0.0.{last}:80 -g -w 1\n");
    let serving = format!("-A -t 10.0.0.100:80 -s rr\n{}", server(1));
    let director = Director::new(&format!("{serving}{}", server(3)));
    let _server = director.serve(80);
    let command = format!("tcpcheck watch --rules {FILE} --clear-on-exit");
    let watch = director.host.spawn(&command);
    watch.wait_for_line("10.0.0.3:80 is down", 60 * SECONDS);
    watch.stop(5 * SECONDS);
    let output = director.host.ok(&format!("{command} --explain"));
    assert!(output.ends_with(&serving), "{output}");
}
