use super::*;

#[test]
fn smtp_host_block_adds_a_check() {
    let checks = |lines: &str| {
        let server = format!("real_server 10.0.0.2 25 {{\n{lines}}}");
        let (config, findings) =
            read(&format!("virtual_server 10.0.0.1 25 {{\nprotocol TCP\n{server}\n}}\n"));
        assert!(findings.is_empty(), "{findings:?}");
        config.virtual_servers[0].real_servers[0].checks.clone()
    };
    let check = |lines: &str| format!("SMTP_CHECK {{\nretry 2\nhelo_name x\n{lines}}}\n");
    let hosts = "connect_timeout 3\nhost {\nconnect_ip 172.16.1.11\n}\nhost {\nconnect_ip 172.16.1.12\nconnect_port 2525\n}\n";
    let own =
        ["connect_timeout 3\n", "connect_ip 172.16.1.11\n", "connect_ip 172.16.1.12\nconnect_port 2525\n"];
    assert_eq!(checks(&check(hosts)), checks(&own.map(check).concat()));
}

#[test]
fn checks_inherit_from_later_global_defs() {
    let global = "global_defs {\nchecker_log_all_failures\n}\n";
    let (config, _) = read(&(checked(1, "") + &checked(2, "log_all_failures off\n") + global));
    let logs = config.virtual_servers.iter().map(|vs| *vs.real_servers[0].checks[0].log_all_failures);
    assert_eq!(logs.collect::<Vec<_>>(), [true, false]);
}

/// As in keepalived, `retry 0` is valid in a check but not as a default.
#[test]
fn retry_zero_is_valid_only_in_a_check() {
    let text = |outer: &str, server: &str, check: &str| {
        format!(
            "virtual_server 10.0.0.1 80 {{\n protocol TCP\n {outer}\n real_server 10.0.0.3 80 {{\n {server}\n \
             TCP_CHECK {{\n {check}\n }}\n }}\n}}\n"
        )
    };
    for (lines, wanted) in
        [(["retry 0", "", ""], 1), (["retry 2", "retry 0", ""], 2), (["retry 2", "", "retry 0"], 0)]
    {
        let (config, findings) = read(&text(lines[0], lines[1], lines[2]));
        let check = &config.virtual_servers[0].real_servers[0].checks[0];
        assert_eq!(check.retry.value, wanted, "{lines:?}: {findings:?}");
    }
}

#[test]
fn name_is_a_domain_for_dns_and_a_session_for_bfd() {
    let text = "bfd_instance b {\nneighbor_ip 10.0.0.2\n}\nvirtual_server 10.0.0.1 53 {\nprotocol UDP\n\
                real_server 10.0.0.2 53 {\nDNS_CHECK {\nname example.com\n}\nBFD_CHECK {\nname b\n}\n}\n}\n";
    let (config, findings) = read(text);
    let [CheckKind::Dns(dns), CheckKind::Bfd(session)] =
        config.virtual_servers[0].real_servers[0].checks.iter().map(|c| &c.kind).collect::<Vec<_>>()[..]
    else {
        panic!("{config:?}");
    };
    assert_eq!((dns.name.as_str(), session.as_str()), ("example.com", "b"));
    assert!(findings.is_empty(), "{findings:?}");
}
