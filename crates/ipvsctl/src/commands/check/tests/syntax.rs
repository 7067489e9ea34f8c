//! Tests of syntax errors and of the source locations of findings.

use super::*;

#[test]
fn valid_file_has_no_findings() {
    assert_eq!(codes(&rules(VALID)), []);
}

#[test]
fn json_findings_have_lines() {
    let text = "{\"services\": [\n {\"protocol\": \"tcp\", \"address\": \"192.168.15.111\", \"port\": 443, \"scheduler\": \"rr\",\n  \
                \"servers\": [\n   {\"address\": \"192.168.15.109\", \"port\": 8080, \"forward\": \"METHOD\"},\n   \
                {\"address\": \"192.168.15.50\"}]},\n {\"mark\": 5}]}\n";
    let of = |method: &str| codes(&json(&text.replace("METHOD", method)));
    assert_eq!(of("route"), [("port-differs", 4), ("not-connected", 5), ("no-server", 6)]);
    assert_eq!(of("masq"), [("not-connected", 5), ("no-server", 6)]);
    let finding = warnings(&json(&text.replace("METHOD", "route")), &connected())[0].to_string();
    assert!(finding.contains("4 |    {\"address\"") && finding.contains("|    ^"), "{finding}");
}

#[test]
fn ignored_rule_options_are_reported() {
    let text = "-A -t 192.168.15.111:443 -s rr\n-a -t 192.168.15.111:443 -r [192.168.15.109]:8443 -m\n\
                -A -M 64 -t [2001:db8::1]:80 -p\n-a -t [2001:db8::1]:80 -r [2001:db8::2]:80\n";
    assert_eq!(codes(&rules(text)), [("port-unread", 2), ("mask-unread", 3)]);
}

#[test]
fn octal_address_is_a_note_that_passes_a_strict_check() {
    let found = warnings(&rules(&VALID.replace(".109", ".0155")), &connected());
    let [note] = &found[..] else { panic!("{found:?}") };
    assert_eq!((note.code, note.line()), ("odd-address", 2));
    let strict = report::report(Some(Tool::Ipvsctl), "rules", &found, "", Format::Text, true);
    assert_eq!(strict.status, 0);
    assert!(strict.text.contains("is read as 192.168.15.109, because"), "{}", strict.text);
}

#[test]
fn all_invalid_lines_are_reported() {
    let text = "# web\n-A -t bad\n-L -n\n-a -t 192.168.15.111:443 -r 192.168.15.109\n-A -f 0\n";
    assert_eq!(
        codes(&rules(text)),
        [("bad-rule", 2), ("not-a-change", 3), ("bad-order", 4), ("bad-rule", 5)]
    );
}

#[test]
fn json_errors_have_one_position() {
    assert_eq!(codes(&json("{\n \"services\": [\n  {]\n}")), [("bad-json", 3)]);
    let text = json("{\n \"services\": [\n  {]\n}").findings[0].to_string();
    assert_eq!(text.matches("line").count(), 0, "the position appears only once: {text}");
    let good = r#"{"services":[{"protocol":"tcp","address":"192.168.15.111","port":443,"scheduler":"rr","servers":[]}]}"#;
    let found = warnings(&json(good), &connected());
    assert_eq!(found[0].code, "no-server");
    assert!(found[0].message.starts_with("-t 192.168.15.111:443: "), "{}", found[0].message);
}

#[test]
fn finding_has_source_excerpt() {
    let located = rules("-A -t 192.168.15.111:443 -s rr\n  -a -t 192.168.15.111:443 -r 192.168.15.50 -g\n");
    let text = warnings(&located, &connected())[0].to_string();
    assert!(
        text.starts_with(
            "rules:2:3: warning: real server 192.168.15.50:443 of -t 192.168.15.111:443: direct routing"
        ),
        "{text}"
    );
    assert!(text.contains("\n      | ") || text.contains("^^^^"), "{text}");
    let report = report::report(
        None,
        "rules",
        &warnings(&located, &connected()),
        &located.contents,
        Format::Json,
        true,
    );
    let value: serde_json::Value = serde_json::from_str(&report.text).unwrap();
    assert_eq!(
        (&value["severity"], &value["line"], &value["column"]),
        (&"warning".into(), &2.into(), &3.into())
    );
    assert_eq!(report.status, 1);
    assert_eq!(located.contents, "1 virtual server with 1 real server");
}
