//! `check --strict --accept CODE` in every command.

use lab::Lab;
use lab::fixtures::tcpcheck_director::two_servers;

#[test]
fn accepted_warnings_are_printed_but_do_not_fail_the_check() {
    let host = Lab::new().host("d", &["10.0.0.101/24"]);
    host.write("/run/warnings.conf", &two_servers("nonsense\nlb_algo rr extra"));
    host.write("/run/error.conf", &(two_servers("") + "}\n"));
    for command in ["ipvsctl check --no-host", "vrrpd check", "tcpcheck check"] {
        for (arguments, status, code) in [
            ("--accept unknown-keyword /run/warnings.conf", 1, "extra-words"),
            ("--accept unknown-keyword,extra-words /run/warnings.conf", 0, "unknown-keyword"),
            ("--accept extra-brace /run/error.conf", 2, "extra-brace"),
        ] {
            let result = host.run(&format!("{command} --json --strict {arguments}"));
            assert_eq!(result.status, status, "{result}");
            assert!(result.stdout.contains(code), "{result}");
        }
    }
}
