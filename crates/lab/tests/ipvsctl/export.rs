//! `ipvsctl export` in all formats.

use crate::{FILE, host};

/// Rules that use every feature that both IPVS and keepalived.conf can express.
const MIXED_TABLE: &str = "\
    -A -t 10.0.0.9:80 -s wrr -p 600 -M 255.255.255.0\n\
    -a -t 10.0.0.9:80 -r 10.0.0.7:80 -g -w 3 -x 200 -y 150\n\
    -a -t 10.0.0.9:80 -r 10.0.0.8:80 -i -w 0 --tun-type ipip\n\
    -a -t 10.0.0.9:80 -r 10.0.0.8:8080 -m -w 65535\n\
    -A -t 10.0.0.9:0 -s rr -p 60\n\
    -a -t 10.0.0.9:0 -r 10.0.0.7:0 -g -w 1 -x 9\n\
    -A -u 10.0.0.9:53 -s sh -o -b sh-fallback,sh-port\n\
    -a -u 10.0.0.9:53 -r 10.0.0.7:5353 -m -w 1\n\
    -A -u 10.0.0.9:5060 -s sed -p 60 --pe sip\n\
    -a -u 10.0.0.9:5060 -r 10.0.0.7:5060 -g -w 1\n\
    -A --sctp-service 10.0.0.9:9 -s lc\n\
    -a --sctp-service 10.0.0.9:9 -r 10.0.0.7:9 -g -w 1\n\
    -A -t [fd00::9]:443 -s mh -p 300 -M 64 -b mh-fallback,mh-port\n\
    -a -t [fd00::9]:443 -r [fd00::7]:443 -g -w 2\n\
    -a -t [fd00::9]:443 -r [fd00::8]:443 -i -w 2 --tun-type gre --tun-csum\n\
    -A -f 7 -s wlc -p 360\n\
    -a -f 7 -r 10.0.0.7:0 -i -w 2 --tun-type gue --tun-port 6080 --tun-remcsum\n\
    -A -f 7 -6 -s nq -b flag-1,flag-3\n\
    -a -f 7 -6 -r [fd00::7]:0 -g -w 4 -x 8 -y 2\n";

const FORMATS: [&str; 3] = ["keepalived", "rules", "json"];

#[test]
fn export_round_trips_in_every_format() {
    let host = host();
    let output = host.input("ipvsctl -R", MIXED_TABLE);
    assert_eq!((output.status, output.stderr.as_str()), (0, ""), "{output}");
    let saved = || sorted(&host.ok("ipvsctl -Sn"));
    assert_eq!(saved(), sorted(MIXED_TABLE), "the kernel accepts every rule");
    let texts = FORMATS.map(|f| host.ok(&format!("ipvsctl export --format {f}")));
    for (at, (format, text)) in FORMATS.iter().zip(&texts).enumerate() {
        let same = host.input("ipvsctl diff --prune -", text);
        assert_eq!((same.status, same.stdout.as_str()), (0, ""), "{same}\n{text}");
        let next = (at + 1) % FORMATS.len();
        let converted = host.input(&format!("ipvsctl export -f {} -", FORMATS[next]), text);
        assert_eq!((converted.status, &converted.stdout), (0, &texts[next]), "{format}: {converted}");
        host.ok("ipvsctl -C");
        let load = if *format == "rules" { "ipvsctl -R" } else { "ipvsctl apply -" };
        assert_eq!(host.input(load, text).status, 0, "{format}");
        assert_eq!(saved(), sorted(MIXED_TABLE), "{format} into an empty table");
    }
    host.ok("ipvsctl -C");
    assert_eq!(host.input("ipvsadm -R", &texts[1]).status, 0, "ipvsadm also accepts the rules");
    assert_eq!(saved(), sorted(MIXED_TABLE));
}

#[test]
fn mark_with_a_server_port_is_exported_with_a_warning() {
    let host = host();
    host.input("ipvsadm -R", "-A -f 1 -s rr\n-a -f 1 -r 10.0.0.7:80 -g\n");
    let export = host.run("ipvsctl export --format keepalived");
    assert!(export.status == 0 && export.stderr.contains("port of 1 real server is left out"), "{export}");
    host.write("/run/k.conf", &export.stdout);
    host.ok("keepalived -t -f /run/k.conf");
    host.ok("ipvsctl apply /run/k.conf");
    assert_eq!(host.ok("ipvsadm -Sn"), "-A -f 1 -s rr\n-a -f 1 -r 10.0.0.7:0 -g -w 1\n");
}

fn sorted(rules: &str) -> Vec<String> {
    let mut lines: Vec<String> = rules.lines().map(str::to_owned).collect();
    lines.sort_unstable();
    lines
}

#[test]
fn export_expands_config_and_is_idempotent() {
    let host = host();
    host.write("/run/servers.conf", "virtual_server group web {\n  lb_algo rr\n  lb_kind DR\n  protocol TCP\n  \
        real_server 10.0.0.7 80 {\n    HTTP_GET {\n      url {\n        path /\n        status_code 200\n      }\n    }\n  }\n}\n");
    host.write("/run/k.conf", &("$VIP=10.0.0.20\nglobal_defs {\n  router_id here\n  script_user root\n}\n\
        vrrp_script up {\n  script \"/bin/true 1\"\n  interval 2\n}\n\
        vrrp_instance V1 {\n  state MASTER\n  interface ens192\n  virtual_router_id 51\n  priority 150\n  advert_int 0.5\n  \
        virtual_ipaddress {\n    ${VIP}/24\n  }\n  track_script {\n    up weight 5\n  }\n}\n\
        virtual_server_group web {\n  ${VIP}-22 80\n  fwmark 9\n}\ninclude servers.conf\n".to_owned() + FILE));
    let once = host.ok("ipvsctl export -f keepalived /run/k.conf");
    for word in ["vrrp_instance V1", "vrrp_script up", "10.0.0.20", "HTTP_GET", "virtual_server 10.0.0.9 80"]
    {
        assert!(once.contains(word), "{word}: {once}");
    }
    assert!(!once.contains("include") && !once.contains('$'), "{once}");
    host.write("/run/once.conf", &once);
    assert_eq!(host.ok("ipvsctl export -f keepalived /run/once.conf"), once);
    for format in FORMATS {
        let text = host.ok(&format!("ipvsctl export -f {format} /run/k.conf"));
        assert_eq!(host.ok(&format!("ipvsctl export -f {format} /run/once.conf")), text);
        host.ok("ipvsctl -C");
        let load = if format == "rules" { "ipvsctl -R" } else { "ipvsctl apply -" };
        assert_eq!(host.input(load, &text).status, 0, "{format}: {text}");
        let same = host.run("ipvsctl diff --prune /run/k.conf");
        assert_eq!((same.status, same.stdout.as_str()), (0, ""), "{format}: {same}");
    }
    assert_eq!(host.ok("ipvsadm -Sn").lines().count(), 11, "five services with six servers");
    let shared =
        "virtual_server 10.0.0.9 80 {\n@a protocol TCP\n@b protocol UDP\n real_server 10.0.0.7 80 {\n }\n}\n";
    for (id, service) in [("a", "-A -t 10.0.0.9:80"), ("b", "-A -u 10.0.0.9:80")] {
        let rules = host.input(&format!("ipvsctl export -f rules -i {id} -"), shared);
        assert!(rules.status == 0 && rules.stdout.starts_with(service), "{rules}");
    }
    let broken = host.input("ipvsctl export -f keepalived -", "virtual_server nonsense 80 {\n}\n");
    assert_eq!((broken.status, broken.stdout.as_str()), (2, ""), "{broken}");
}
