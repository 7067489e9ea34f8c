use super::*;
use crate::conf::{Env, NoFiles, parse};

fn report(text: &str, format: Format, strict: bool) -> Report {
    run("f", Ok(parse("f", text.as_bytes(), &mut NoFiles, &Env::default())), format, strict)
}

const VALID: &str =
    "vrrp_instance V {\ninterface eth0\nvirtual_router_id 5\npriority 9\nvirtual_ipaddress { 10.0.0.1 }\n}\n";

#[test]
fn warnings_fail_only_with_strict() {
    let unknown = format!("{VALID}nonsense\n");
    let broken = "vrrp_instance V {\n}\n";
    assert_eq!(report(VALID, Format::Text, false).status, 0);
    assert_eq!(report(&unknown, Format::Text, false).status, 0);
    assert_eq!(report(&unknown, Format::Text, true).status, 1);
    assert_eq!(report(VALID, Format::Text, true).status, 0);
    assert_eq!(report(broken, Format::Text, false).status, 2);
    assert_eq!(run("f", Err("no such file".to_owned()), Format::Text, false).status, 2);
}

#[test]
fn clean_file_prints_only_the_summary() {
    let text = report(VALID, Format::Text, false).text;
    assert_eq!(
        text,
        "f: 0 errors, 0 warnings, 0 notes; 1 virtual router, 0 virtual servers with 0 real servers\n"
    );
}

#[test]
fn each_finding_is_explained_by_one_tool() {
    let router = "vrrp_instance W {\ninterface eth0\nvirtual_router_id 6\nnonsense\nvirtual_ipaddress {\n10.0.0.7\n}\n}\n";
    let service = "virtual_server 10.0.0.7 80 {\nlb_algo rrr\nreal_server 10.0.0.x 80 {\n}\n}\n";
    let all = [Tool::Vrrpd, Tool::Tcpcheck, Tool::Ipvsctl];
    for file in
        [format!("mistake\n{router}{service}"), format!("mistake\n{service}"), format!("{router}}}\n")]
    {
        let check = |tool, format| {
            let read = parse("f", file.as_bytes(), &mut NoFiles, &Env::default());
            run_for(tool, "f", Ok(read), format, true)
        };
        let (_, findings) = parse("f", file.as_bytes(), &mut NoFiles, &Env::default());
        let texts = all.map(|tool| check(Some(tool), Format::Text).text);
        for finding in &findings {
            let whole = finding.to_string();
            let explaining: Vec<_> =
                all.iter().zip(&texts).filter(|(_, text)| text.contains(&whole)).collect();
            assert!(
                explaining.len() <= 2 && explaining.iter().any(|(tool, _)| **tool == ALL),
                "{whole}\n{texts:?}"
            );
            for (tool, text) in all.iter().zip(&texts) {
                assert!(
                    !finding.stops(*tool, false) || text.contains(&format!("{finding:#}")),
                    "{whole}\n{text}"
                );
            }
            assert!(check(None, Format::Text).text.contains(&whole));
        }
        let programs = all.map(|tool| check(Some(tool), Format::Json));
        assert!(
            programs.iter().all(|report| report.text == programs[0].text),
            "JSON output has all findings"
        );
    }
}

#[test]
fn text_groups_repeated_findings() {
    let text = report(&format!("{VALID}{}", "nonsense\n".repeat(3)), Format::Text, false).text;
    assert_eq!(text.matches("'nonsense'").count(), 1, "{text}");
    assert!(text.contains("\n  also in lines 8, 9\n\nf: 0 errors, 3 warnings"), "{text}");
    assert!(report(&"nonsense\n".repeat(13), Format::Text, false).text.contains("10, 11 and 2 more\n"));
    assert_eq!(
        report(&format!("{VALID}{}", "nonsense\n".repeat(3)), Format::Json, false).text.lines().count(),
        3
    );
}

#[test]
fn summary_names_the_tool_for_other_findings() {
    let file = format!("{VALID}virtual_server 10.0.0.9 80 {{\nprotocol TCP\nlb_kind DR\nnonsense\n}}\n");
    let by = |tool| {
        let read = parse("f", file.as_bytes(), &mut NoFiles, &Env::default());
        run_for(Some(tool), "f", Ok(read), Format::Text, true)
    };
    let [part, all] = [Tool::Vrrpd, ALL].map(by);
    assert!(part.text.ends_with(", run: tcpcheck check f\n"), "{}", part.text);
    assert!(!all.text.contains("for details of") && all.text.contains("'nonsense'"), "{}", all.text);
    assert_eq!((part.status, all.status), (1, 1), "--strict covers the whole file");
}

#[test]
fn summary_counts_neither_hidden_notes_nor_absent_routers() {
    let file =
        "virtual_server 10.0.0.9/32 80 {\nprotocol TCP\nreal_server 10.0.0.2 80 {\nTCP_CHECK {\n}\n}\n}\n";
    let read = parse("f", file.as_bytes(), &mut NoFiles, &Env::default());
    let text = run_for(Some(Tool::Vrrpd), "f", Ok(read), Format::Text, false).text;
    assert!(text.contains(" 0 notes; 1 virtual server with 1 real server\nhelp: "), "{text}");
    assert!(text.contains(" more note"), "{text}");
}

#[test]
fn text_merges_servers_with_the_same_cause() {
    let mut findings = Vec::new();
    for (line, router) in [(1, "10.0.0.1"), (2, "10.0.0.1"), (3, "10.0.0.2")] {
        let place = crate::conf::Place { line, col: 1, ..crate::conf::Place::NONE };
        let at = Excerpt { file: "f".to_owned(), place, text: "-a".to_owned() };
        let message = format!("real server 10.1.0.{line}:80: behind {router}");
        findings.push(Diag::new(Severity::Warning, "not-connected", Some(at), message));
    }
    let print = |format| super::report(Some(ALL), "f", &findings, "", format, false).text;
    let text = print(Format::Text);
    assert_eq!(text.matches("[not-connected]").count(), 2, "{text}");
    assert!(text.contains("also in line 2\n") && text.contains("3 warnings"), "{text}");
    assert_eq!(print(Format::Json).lines().count(), 3);
}

#[test]
fn json_has_one_object_per_finding() {
    let text = report("nonsense\n\"x\n", Format::Json, false).text;
    let rows: Vec<serde_json::Value> = text.lines().map(|l| serde_json::from_str(l).unwrap()).collect();
    assert_eq!(rows.len(), 4);
    assert_eq!((&rows[0]["severity"], &rows[0]["code"]), (&"warning".into(), &"unknown-keyword".into()));
    assert_eq!((&rows[0]["file"], &rows[0]["line"], &rows[0]["column"]), (&"f".into(), &1.into(), &1.into()));
}

#[test]
fn block_without_effect_fails_only_its_own_tool() {
    let status = |text: &str, tool| {
        let read = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        run_for(Some(tool), "f", Ok(read), Format::Text, false).status
    };
    let all = |text: &str| [Tool::Vrrpd, Tool::Tcpcheck, Tool::Ipvsctl].map(|tool| status(text, tool));
    let router =
        |lines: &str| format!("vrrp_instance V {{\ninterface eth0\nvirtual_router_id 5\n{lines}\n}}\n");
    assert_eq!(all(&router("Virtual_ipaddress {\n10.0.0.1\n}")), [1, 0, 0]);
    for lines in [
        "virtual_ipaddress {\n10.0.0.1\n}",
        "virtual_ipaddress_excluded {\n10.0.0.1\n}",
        "virtual_routes {\n10.7.0.0/16 via 10.0.0.9\n}",
        "notify_master /bin/true",
    ] {
        assert_eq!(all(&router(lines)), [0, 0, 0], "{lines}");
    }
    let grouped = "vrrp_sync_group G {\ngroup {\nV\n}\nnotify /bin/true\n}\n";
    assert_eq!(all(&(router("") + grouped)), [0, 0, 0]);
    let service = |first: &str, second: &str| {
        let servers =
            format!("real_server 10.0.0.2 80 {{\n{first}\n}}\nreal_server 10.0.0.3 80 {{\n{second}\n}}\n");
        format!("virtual_server 10.0.0.1 80 {{\nprotocol TCP\n{servers}}}\n")
    };
    assert_eq!(all(&service("", "")), [0, 1, 0]);
    assert_eq!(all(&service("BFD_CHECK {\nname x\n}", "")), [0, 1, 0], "there is no such session");
    assert_eq!(all(&service("TCP_CHECK {\n}", "")), [0, 0, 0]);
}
