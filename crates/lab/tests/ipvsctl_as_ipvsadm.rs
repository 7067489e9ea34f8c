//! Compares ipvsctl, invoked as ipvsadm, with ipvsadm itself. Both run the same commands on the same table in
//! separate network namespaces. Standard output, exit status, emptiness of standard error and the resulting table
//! must be equal, and a refusal must contain ipvsadm's phrase.

mod ipvsadm {
    pub(crate) mod case_file;
    pub(crate) mod run;
    pub(crate) mod symlinks;
}

use std::net::UdpSocket;

use ipvsadm::case_file::{Case, Line, cases, groups};
use ipvsadm::run::{Kernel, Side, compare};
use ipvsadm::symlinks::Ours;
use lab::{Host, Lab, SECONDS, wait};
use lvs_core::sys::netlink::ipvs::Client;

const CASES: &str = include_str!("ipvsadm/cases.txt");

#[test]
fn all_cases_match_ipvsadm() {
    let all = cases(CASES);
    assert!(all.len() >= 300, "only {} cases", all.len());
    let ours = Ours::new();
    let programs = [Side::original(), ours.side()];
    let different: Vec<String> = groups(&all).flat_map(|group| differences(group, &programs)).collect();
    assert!(different.is_empty(), "{} of {} differ:\n{}", different.len(), all.len(), different.join("\n"));
}

/// Returns the differences in a group of cases with the same setup. The group shares namespaces, because creating one
/// costs as much as its commands. The table is reset for each case.
fn differences(group: &[Case], programs: &[Side; 2]) -> Vec<String> {
    let capture = |side: &Side, kernel: &mut Kernel, case: &Case| {
        let answers: Vec<_> = case.commands.iter().map(|c| side.run(c)).collect();
        (answers, kernel.dump())
    };
    let run_isolated = |side: &Side| {
        Kernel::fresh(|kernel| {
            let run_case = |case: &Case| {
                kernel.set_up(&case.setup);
                capture(side, kernel, case)
            };
            group.iter().map(run_case).collect::<Vec<_>>()
        })
    };
    let [original, ours] = if group[0].shared {
        Kernel::fresh(|kernel| {
            kernel.set_up(&group[0].setup);
            let mut all = |side| group.iter().map(|case| capture(side, kernel, case)).collect::<Vec<_>>();
            let mut seen = Default::default();
            // Newer kernels rehash a grown table shortly afterwards, which changes its order.
            wait(10 * SECONDS, "the table order is stable", || {
                seen = [&programs[0], &programs[1], &programs[0]].map(&mut all);
                seen[0] == seen[2]
            });
            let [original, ours, _] = seen;
            [original, ours]
        })
    } else {
        programs.each_ref().map(run_isolated)
    };
    let each = group.iter().zip(original.iter().zip(&ours));
    each.filter_map(|(case, (original, ours))| compare(case, original, ours)).collect()
}

/// Covers `-R` input that cases.txt cannot represent.
#[test]
fn nul_bytes_and_long_tokens_match_ipvsadm() {
    let long = |byte: &str, n| byte.repeat(n);
    let lines = [
        "-A -t 1.1.1.1:80 -s rr\0 -p 30".to_owned(),
        "-A -t 1.1.1.1:80\0".to_owned(),
        "-A -t 1.1.1.1:80 -s\0rr".to_owned(),
        "-A -t 1.1.1.1:80 -s r\0r".to_owned(),
        "-A -t 1.1.1.1:80 -s rr \0 -p 30".to_owned(),
        "-A\0junk -t 1.1.1.1:80 -s \0".to_owned(),
        "ipvsadm\0x -A -t 1.1.1.1:80".to_owned(),
        "\0-A -t 1.1.1.1:80".to_owned(),
        "\0".to_owned(),
        format!("-A -t 1.1.1.1:80 -s {}", long("r", 4096)),
        format!("-A -t 1.1.1.1:80 -s {}", long("r", 4097)),
        format!("-A -t 1.1.1.1:80 -s {}", long("r", 70_000)),
        format!("-A -t 1.1.1.1:80 -s rr{}-p 30", long("\0", 4094)),
        format!("-A -t 1.1.1.1:80 -s rr{}-p 30", long("\0", 4095)),
        format!("-A -t 1.1.1.1:80{}-s rr", long(" ", 9000)),
    ];
    let case = |line: &String, command: &str| {
        let title = format!("{command} | {}", line.chars().take(60).collect::<String>().escape_default());
        let mut command = Line::read(command);
        command.input = format!("{line}\n-A -t 1.1.1.1:81\n");
        Case { title, setup: Vec::new(), shared: false, commands: vec![command] }
    };
    let restored = lines.iter().map(|line| case(line, "-R"));
    let scripted = lines.iter().take(9).map(|line| case(line, "ipvsadm-restore"));
    let all: Vec<Case> = restored.chain(scripted).collect();
    let ours = Ours::new();
    let different = differences(&all, &[Side::original(), ours.side()]);
    assert!(different.is_empty(), "{}", different.join("\n"));
}

/// Covers every connection state that a short test can produce.
#[test]
fn connection_listing_matches_ipvsadm() {
    let ours = Ours::new();
    let lab = Lab::new();
    let client = lab.host("client", &["10.0.0.50/24", "fd00::50/64"]);
    let director = lab.host("director", &["10.0.0.1/24", "10.0.0.111/32", "fd00::1/64", "fd00::111/128"]);
    let server = lab.host("server", &["10.0.0.2/24", "fd00::2/64"]);
    server.ok("ip route add default via 10.0.0.1");
    server.ok("ip -6 route add default via fd00::1");
    server.ok("ip route add 10.0.0.50/32 via 10.0.0.1");
    server.ok("ip -6 route add fd00::50/128 via fd00::1");
    director.ok(
        "sysctl -w net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.all.send_redirects=0",
    );
    let _web = server.spawn("lab server s 80");
    for line in [
        "-A -t 10.0.0.111:80 -s rr -p 600",
        "-a -t 10.0.0.111:80 -r 10.0.0.2 -m",
        "-A -t [fd00::111]:80 -s rr",
        "-a -t [fd00::111]:80 -r [fd00::2]:80 -m",
        "-A -u 10.0.0.111:5060 -s rr -p 300 --pe sip",
        "-a -u 10.0.0.111:5060 -r 10.0.0.2 -m",
    ] {
        director.ok(&format!("ipvsadm {line}"));
    }
    wait(10 * SECONDS, "an IPv4 request succeeds", || client.run("lab get 10.0.0.111:80").status == 0);
    wait(10 * SECONDS, "an IPv6 request succeeds", || client.run("lab get [fd00::111]:80").status == 0);
    let invite = b"INVITE sip:a@b SIP/2.0\r\nCall-ID: call-1@host\r\n\r\n";
    client.on_net(|| UdpSocket::bind("10.0.0.50:0")?.send_to(invite, "10.0.0.111:5060")).unwrap();
    let listed = director.ok("ipvsadm -Lnc --persistent-conn");
    assert!(listed.lines().count() >= 6 && listed.contains("sip"), "{listed}");
    for options in [
        "-Lnc",
        "-Lc",
        "-Lnc --persistent-conn",
        "-Ln",
        "-Ln --stats",
        "-Ln --persistent-conn",
        "-Ln --stats --exact",
    ] {
        assert_same_listing(&director, &ours, options);
    }
}

/// Asserts that both programs print the same listing. Retries until ipvsadm prints the same before and after, because
/// connections expire and counters advance.
fn assert_same_listing(host: &Host, ours: &Ours, options: &str) {
    let capture = |program: &str| without_times(&host.ok(&format!("{program} {options}")));
    wait(60 * SECONDS, options, || {
        let (before, our_output, after) = (capture("ipvsadm"), capture(ours.program()), capture("ipvsadm"));
        assert!(before != after || before == our_output, "ipvsadm {options}:\n{before}\nours:\n{our_output}");
        before == after
    });
}

/// Replaces the expiry times, which count down between listings, with a placeholder.
fn without_times(text: &str) -> String {
    let time =
        |w: &str| w.len() >= 5 && w.contains(':') && w.bytes().all(|b| b.is_ascii_digit() || b == b':');
    let line =
        |line: &str| line.split(' ').map(|w| if time(w) { "MM:SS" } else { w }).collect::<Vec<_>>().join(" ");
    text.lines().map(line).collect::<Vec<_>>().join("\n")
}

/// Above 2^32 bytes the kernel's 32-bit counters wrap and the columns get unit suffixes.
#[test]
fn large_counters_match_ipvsadm() {
    let ours = Ours::new();
    let host = Lab::new().host("h", &["10.0.0.1/24"]);
    host.ok("ipvsadm -A -u 10.0.0.1:9 -s rr");
    host.ok("ipvsadm -a -u 10.0.0.1:9 -r 127.0.0.1:9");
    host.on_net(|| {
        // The socket is never read, so excess datagrams are counted and dropped. A busy guest may drop some
        // uncounted.
        let _discard = UdpSocket::bind("10.0.0.1:9").expect("port 9");
        let from = UdpSocket::bind("10.0.0.1:0").expect("a port");
        let mut kernel = Client::open().expect("IPVS");
        let mut counted = || {
            let mut bytes = 0;
            kernel.services(|s| bytes = s.stats.bytes_in).expect("services");
            bytes
        };
        wait(100 * SECONDS, "the byte counter exceeds 2^32", || {
            for _ in 0..5000 {
                from.send_to(&[7; 65_507], "10.0.0.1:9").expect("a datagram");
            }
            counted() > 1 << 32
        });
    });
    for options in ["-Ln --stats", "-Ln --stats --exact", "-Ln --stats -u 10.0.0.1:9"] {
        assert_same_listing(&host, &ours, options);
    }
}

/// Uses host names that are longer than ipvsadm's columns.
#[test]
fn name_truncation_matches_ipvsadm() {
    let ours = Ours::new();
    let lab = Lab::new();
    let host = lab.host("h", &["10.0.0.1/24", "fd00::1/64"]);
    let long = "a-very-long-name-of-a-virtual-service-in-a-domain.example.net";
    host.write(
        "/etc/hosts",
        &format!(
            "127.0.0.1 localhost\n::1 localhost6\n10.0.0.1 director\n10.0.0.7 {long}\n10.0.0.8 middling-name.example.net\n\
             10.0.0.9 a-name-of-some-length.example\nfd00::7 six-{long}\nfd00::8 six\n"
        ),
    );
    for line in [
        "-A -t 10.0.0.7:80",
        "-A -t 10.0.0.8:443",
        "-A -u 10.0.0.9:domain",
        "-A -f 7",
        "-A -t [fd00::7]:80",
        "-A -t [fd00::8]:8080",
        "-a -t 10.0.0.8:443 -r middling-name.example.net",
        "-a -t 10.0.0.8:443 -r 10.0.0.7",
        "-a -t 10.0.0.8:443 -r 10.0.0.9:81 -m",
        "-a -f 7 -r 10.0.0.8:80",
        "-a -t [fd00::8]:8080 -r fd00::7",
        "-a -t [fd00::8]:8080 -r fd00::8",
        "-A --sctp-service director:80",
    ] {
        host.ok(&format!("ipvsadm {line}"));
    }
    for options in [
        "-L",
        "-S",
        "-L --stats",
        "-L --rate",
        "-L --tun-info",
        "-L --thresholds",
        "",
        "-L -t 10.0.0.8:https",
    ] {
        let original = host.run(&format!("ipvsadm {options}"));
        let our_output = host.run(&format!("{} {options}", ours.program()));
        assert_eq!(
            (original.stdout, original.status),
            (our_output.stdout, our_output.status),
            "ipvsadm {options}"
        );
    }
}

/// ipvsctl resolves names concurrently, ipvsadm sequentially.
#[test]
fn hundreds_of_names_are_resolved() {
    let ours = Ours::new();
    let host = Lab::new().host("h", &["10.0.0.1/24"]);
    let numbers = 1..=250;
    let hosts: String = numbers.clone().map(|n| format!("10.9.0.{n} server-{n}.example\n")).collect();
    host.write("/etc/hosts", &format!("127.0.0.1 localhost\n10.0.0.1 director\n{hosts}"));
    let servers: String = numbers.map(|n| format!("-a -t 10.0.0.1:80 -r 10.9.0.{n} -m\n")).collect();
    assert_eq!(host.input("ipvsadm -R", &format!("-A -t 10.0.0.1:80\n{servers}")).status, 0);
    let original = host.ok("ipvsadm -L");
    assert!(original.contains("server-250.example:"), "{original}");
    for program in [ours.program(), "ipvsctl"] {
        let output = host.run(&format!("{program} -L"));
        // A busy guest may exceed ipvsctl's one-second limit, in which case it prints a warning.
        let all_resolved = program != "ipvsctl" || output.stderr.is_empty();
        assert_eq!(all_resolved, output.stdout == original, "{output}");
    }
}

/// As in ipvsadm, even `-h` and `--version` fail without privileges.
#[test]
fn unprivileged_calls_exit_with_status_2() {
    let ours = Ours::new();
    let host = Lab::new().bare_host("h");
    for options in ["-L", "-h", "--version", "-A -t 10.0.0.1:80", "-C", "-Q", ""] {
        for program in ["ipvsadm", ours.program()] {
            let output = host
                .run(&format!("setpriv --reuid 65534 --clear-groups --inh-caps=-all {program} {options}"));
            assert_eq!((output.status, output.stdout.as_str()), (2, ""), "{output}");
            assert!(!output.stderr.is_empty(), "{output}");
        }
    }
}
