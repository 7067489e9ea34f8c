//! `keepalived -t` is the gate of deployment tools, and reads a file as the daemons do.

use lab::fixtures::vrrp_routers::file;
use lab::{Host, SECONDS, wait};
use lvs_core::conf::schema;

use crate::{BINARIES, CONF, host};

/// Returns whether the original's test and ours pass a file in which `;` ends a line.
fn passes(host: &Host, text: &str) -> [bool; 2] {
    host.write(CONF, &text.replace(';', "\n"));
    BINARIES.map(|keepalived| host.run(&format!("{keepalived} -t")).status == 0)
}

/// Returns a file that is valid except for `line`, which is in the block at `path`.
fn file_with(path: &[&str], line: &str) -> String {
    let mut text =
        "global_defs {;enable_script_security;script_user root;};track_file f {;file /run/f;};".to_owned();
    for block in path {
        text += block;
        text += match *block {
            "vrrp_instance" => " V {;interface ens192;virtual_router_id 5;virtual_ipaddress {;10.0.0.1;};",
            "vrrp_sync_group" | "track_group" => " G {;group {;A;B;};",
            "vrrp_script" if line == "script" => " x {;",
            "vrrp_script" => " x {;script /bin/true;",
            "track_file" | "vrrp_track_file" => " x {;file /run/x;",
            "vrrp_track_process" => " x {;process x;",
            "bfd_instance" => " x {;neighbor_ip 10.0.0.9;",
            "virtual_server_group" => " x {;10.0.0.1 80;",
            "virtual_server" => {
                " 10.0.0.1 80 {;lb_algo rr;lb_kind DR;protocol TCP;real_server 10.0.0.3 80 {;};"
            }
            "real_server" => " 10.0.0.2 80 {;",
            "authentication" => " {;auth_type PASS;auth_pass secret;",
            "garp_group" => " {;garp_interval 1;interface ens192;",
            "HTTP_GET" | "SSL_GET" => " {;url {;path /;};",
            "url" => " {;path /;",
            "MISC_CHECK" if line != "misc_path" => " {;misc_path /bin/true;",
            "FILE_CHECK" => " {;track_file f;",
            _ => " {;",
        };
    }
    text += &format!("{line};{}", "};".repeat(path.len()));
    if !matches!(path, ["vrrp_script" | "vrrp_sync_group" | "track_group"]) {
        return text;
    }
    let track = if path == ["vrrp_script"] { "track_script {;x;};" } else { "" };
    for (name, id) in [("A", 6), ("B", 7)] {
        text += &format!(
            "vrrp_instance {name} {{;interface ens192;virtual_router_id {id};{track}virtual_ipaddress {{;10.0.0.{id};}};}};"
        );
    }
    text
}

/// The messages with which keepalived refuses a keyword whether or not it has a value.
const OTHER_REASONS: [&str; 4] =
    ["Unknown keyword", "iptables not supported", "without any unicast peers", "ipvlan requires a source"];

#[test]
#[ignore = "long: runs both programs for each of several hundred keywords"]
fn every_keyword_without_its_value_is_refused_as_by_keepalived() {
    let host = host();
    let (mut compared, mut different) = (0, Vec::new());
    schema::blocks(&mut |path, block| {
        // A list of names has no keywords to test.
        if block.iter().next().is_none() {
            return;
        }
        // The installed keepalived lacks some blocks.
        let is_comparable = passes(&host, &file_with(path, "")) == [true; 2];
        for keyword in block.iter().filter(|k| !k.takes.is_empty()) {
            let braces = if keyword.block.is_some() { " {;}" } else { "" };
            host.write(CONF, &file_with(path, &format!("{}{braces}", keyword.name)).replace(';', "\n"));
            let [theirs, ours] = BINARIES.map(|keepalived| host.run(&format!("{keepalived} -t")));
            let is_known = is_comparable && !OTHER_REASONS.iter().any(|text| theirs.stderr.contains(text));
            // keepalived knows net_namespace_ipvs only at the top level, where it needs no value.
            let is_optional = keyword.words().0 == 0 || keyword.name == "net_namespace_ipvs";
            let must_pass = if is_known { theirs.status == 0 } else { ours.status == 0 && is_optional };
            compared += usize::from(is_known);
            if (ours.status == 0) != must_pass {
                different.push(format!(
                    "{path:?} {}: {} {}",
                    keyword.name,
                    theirs.status,
                    theirs.stderr.trim()
                ));
            }
        }
    });
    println!("{compared} keywords were compared");
    assert!(different.is_empty() && compared > 200, "{}", different.join("\n"));
}

#[test]
fn optional_values_may_be_omitted() {
    let host = host();
    let url = ["virtual_server", "real_server", "HTTP_GET", "url"];
    for text in [
        file_with(&[], "net_namespace_ipvs"),
        file_with(&["global_defs"], "smtp_helo_name"),
        file_with(&["vrrp_track_process"], "param_match"),
        file_with(&url, "regex;regex_options;regex_stack;regex_min_offset"),
    ] {
        assert_eq!(passes(&host, &text), [true; 2], "{text}");
    }
}

#[test]
fn an_empty_template_variable_is_refused() {
    let host = host();
    for line in
        ["authentication {;auth_pass x;}", "notify \"\"", "};global_defs {;notify_fifo_script /bin/true"]
    {
        assert_eq!(passes(&host, &file_with(&["vrrp_instance"], line)), [true; 2], "{line}");
    }
    for line in [
        "priority",
        "state \"\"",
        "authentication {;auth_type PASS;auth_pass \"\";}",
        "notify_master",
        "authentication {;auth_type PASS;auth_pass;}",
        "virtual_routes {;10.1.0.0/24 via;}",
        "track_file {;f weight;}",
    ] {
        assert_eq!(passes(&host, &file_with(&["vrrp_instance"], line)), [false; 2], "{line}");
    }
}

#[test]
fn a_script_that_the_daemon_would_disable_is_refused() {
    let host = host();
    host.sh("cd /etc; install -d -o nobody home; install /bin/true home; install -m 777 /bin/true open; install -o nobody /bin/true foreign");
    let site = |user: &str, script: &str| {
        format!(
            "global_defs {{;enable_script_security;{user};}};vrrp_script c {{;script {script};}};{}",
            file(100, "track_script {;c;}")
        )
    };
    assert_eq!(passes(&host, &site("script_user root", "/bin/true")), [true; 2]);
    for script in ["/etc/open", "/etc/foreign", "/etc/home/true", "/etc/missing"] {
        assert_eq!(passes(&host, &site("script_user root", script)), [false; 2], "{script}");
    }
    for user in ["", "script_user unknown"] {
        assert_eq!(passes(&host, &site(user, "/bin/true")), [false; 2], "{user}");
    }
    for keyword in ["startup_script", "shutdown_script"] {
        let text = format!("global_defs {{;enable_script_security;{keyword} /bin/true;}};{}", file(100, ""));
        assert_eq!(passes(&host, &text), [false; 2], "{keyword}");
        assert!(host.run(&format!("{} -t", BINARIES[1])).stderr.contains("set script_user"));
    }
}

#[test]
fn ignored_lines_are_named_and_the_tools_agree_with_the_daemon() {
    let host = host();
    let service = |lines| file_with(&["virtual_server"], lines);
    for (text, word) in [
        (
            file_with(&["vrrp_sync_group"], "").replace("id 6;", "id 6;track_interface {;lo weight 5;};"),
            "lo weight 5",
        ),
        (service("real_server 10.0.0.2 80 {;TCP_CHECK {;nb_get_retry 9;};}"), "nb_get_retry"),
        (service("sh-port;lb_algo sh"), "sh-port"),
    ] {
        host.write(CONF, &text.replace(';', "\n"));
        let test = host.run(&format!("{} -t", BINARIES[1]));
        assert!(test.status == 0 && test.stderr.contains(word), "{test}");
    }
    let _daemon = host.spawn(&format!("{} -n -l", BINARIES[1]));
    wait(20 * SECONDS, "the table", || host.ok("ipvsadm -Sn").contains("-r 10.0.0.3"));
    host.ok(&format!("ipvsctl diff {CONF}"));
    assert!(host.run("tcpcheck check").stdout.contains("sh-port does not follow"));
}
