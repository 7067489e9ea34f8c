//! Tests of reading the JSON format.

use super::*;

#[test]
fn output_round_trips() {
    let read: Document = serde_json::from_str(&snapshot().to_string()).unwrap();
    assert_eq!(read.table(), Ok(crate::ipvs::table(entries())));
}

#[test]
fn optional_fields_have_defaults() {
    let text = r#"{"services": [{"protocol": "tcp", "address": "10.0.0.1", "port": 80, "scheduler": "rr",
        "servers": [{"address": "10.0.0.2", "port": 80, "forward": "route", "weight": 1}]}]}"#;
    let table = serde_json::from_str::<Document>(text).unwrap().table().unwrap();
    assert_eq!(table.services.len(), 1);
    let shorter = r#"{"services": [{"protocol": "tcp", "address": "10.0.0.1", "port": 80,
        "servers": [{"address": "10.0.0.2"}]}, {"mark": 5}]}"#;
    let table = read(shorter).unwrap().1;
    let rules = "-A -t 10.0.0.1:80 -s wlc\n-a -t 10.0.0.1:80 -r 10.0.0.2:80 -g -w 1\n-A -f 5 -s wlc\n";
    let ops = crate::ipvs::plan::diff(&Default::default(), &table, &crate::ipvs::plan::Scope::Everything);
    assert_eq!(
        ops.iter().map(|op| format!("{op}\n")).collect::<String>(),
        rules,
        "the defaults match those of rule lines"
    );
    let nameless = r#"{"services": [{"scheduler": "rr", "servers": []}]}"#;
    assert!(serde_json::from_str::<Document>(nameless).unwrap().table().is_err());
}

#[test]
fn only_nat_keeps_server_port() {
    let server = |forward: &str| {
        let text = format!(
            r#"{{"services": [{{"protocol": "tcp", "address": "10.0.0.1", "port": 443,
            "servers": [{{"address": "10.0.0.2", "port": 8080, "forward": "{forward}"}}]}}]}}"#
        );
        let table = read(&text).unwrap().1;
        table.services.values().flat_map(|e| e.servers.keys().map(|s| s.port)).collect::<Vec<_>>()
    };
    assert_eq!((server("route"), server("tunnel"), server("masq")), (vec![443], vec![443], vec![8080]));
}

#[test]
fn errors_have_message_and_line() {
    let head = r#"{"services": [
 {"protocol": "tcp", "address": "10.0.0.1", "port": 80, "servers": ["#;
    for (inside, line, text) in [
        ("\n{\"port\": 80}]}]}", 3, "'address' is missing"),
        (
            "\n{\"address\": \"10.0.0.2\", \"port\": 70000}]}]}",
            3,
            "expected a number from 0 to 65535, found integer '70000'",
        ),
        (
            "\n{\"address\": \"10.0.0.2\", \"port\": \"80\"}]}]}",
            3,
            "expected a number from 0 to 65535, found string \"80\"",
        ),
        ("\n\n7]}]}", 4, "expected an object { ... }, found integer '7'"),
        (
            "{\"address\": \"10.0.0.2\", \"wieght\": 1}]}]}",
            2,
            "unknown field 'wieght', expected one of 'address', 'port'",
        ),
        (
            "{\"address\": \"10.0.0.2\", \"forward\": \"dr\"}]}]}",
            2,
            "unknown variant 'dr', expected one of 'masq'",
        ),
        ("\n{\"address\": ", 3, "unexpected end of input"),
        (
            "{\"address\": \"10.0.0.2\"},\n {\"address\": \"10.0.0.2\"}]}]}",
            3,
            "10.0.0.2:80 of -t 10.0.0.1:80 is defined twice",
        ),
        ("]},\n\n{\"servers\": []}]}", 4, "a service needs protocol"),
        ("]},\n{\"mark\": 1, \"persistence\": {\"timeout\": 2678401}}]}", 3, "must be 1 to 2678400 seconds"),
        ("]},\n{\"mark\": 1, \"persistence\": {\"timeout\": 0}}]}", 3, "must be 1 to 2678400 seconds"),
    ] {
        let error = read(&format!("{head}{inside}")).unwrap_err();
        assert!(error.line == line && error.text.contains(text), "{error:?} is not {line}: {text}");
    }
}
