//! Tests of format detection and of files that cannot be read.

use super::*;

#[test]
fn format_is_detected_from_first_line() {
    assert_eq!(detect_format("# rules\n\n-A -t 10.0.0.1:80\n"), InputFormat::Rules);
    assert_eq!(detect_format("ipvsadm -A -t 10.0.0.1:80\n"), InputFormat::Rules);
    assert_eq!(detect_format(" {\"services\": []}"), InputFormat::Json);
    assert_eq!(detect_format("! my cluster\nvrrp_instance VI_1 {\n}\n"), InputFormat::Keepalived);
    assert_eq!(detect_format(""), InputFormat::Rules);
    assert_eq!(detect_format("[1, 2]"), InputFormat::Json);
}

#[test]
fn rule_line_may_begin_with_either_command() {
    let plain = read_for("-A -f 5\n-a -f 5 -r 10.0.0.2\n", false, false).unwrap();
    for text in ["ipvsctl -A -f 5\nipvsadm -a -f 5 -r 10.0.0.2\n", "-A -f 5\n ipvsctl -a -f 5 -r 10.0.0.2\n"]
    {
        assert_eq!(read_for(text, false, false).as_ref(), Ok(&plain));
    }
}

#[test]
fn pasted_character_is_named_even_at_the_start_of_a_file() {
    for (text, name) in
        [("\u{2013}A \u{2013}f 5\n", "a typographic dash"), ("\u{200b}-A -f 5\n", "a zero-width space")]
    {
        let error = read_for(text, false, false).unwrap_err();
        assert!(error.contains(":1: ") && error.contains(name), "{error}");
    }
    assert!(read_for("-A -f 5 # web \u{2013} \u{201c}old\u{201d}\n", false, false).is_ok());
    assert_eq!(detect_format("\u{2014} my cluster\nvrrp_instance VI_1 {\n}\n"), InputFormat::Keepalived);
}

#[test]
fn unknown_format_is_rejected_with_hint() {
    for (text, hint) in [
        ("root:x:0:0:root:/root:/bin/bash\nbin:x\n", "begins with 'root:x:0:0"),
        ("IP Virtual Server version 1.2.1 (size=4096)\nProt LocalAddress:Port\n", "ipvsadm-save -n"),
        ("/sbin/ipvsadm -A -t 10.0.0.1:80\n", "begins with its option"),
        ("; comment\n-A -t 10.0.0.1:80\n", "begins with '; comment'"),
        ("include /nosuch/*.conf\n", "line 1: include /nosuch/*.conf: no such file"),
        ("virtual_servre 10.0.0.1 80 {\n}\n", "line 1: did you mean 'virtual_server'?"),
        ("~SEQ(n, 1, 4000000000) x\n", "line 1: the configuration exceeds the limit of 1000000 lines"),
    ] {
        for prune in [false, true] {
            let text = read_for(text, prune, true).unwrap_err();
            assert!(text.contains("unrecognized format") && text.contains(hint), "{text}");
        }
    }
    assert!(read_for("[1, 2]", false, false).is_err());
}

#[test]
fn oversized_config_is_rejected() {
    let temp = tempfile::tempdir().unwrap();
    let path = temp.path().join("file");
    std::fs::write(&path, "virtual_server 10.0.0.1 80 {").unwrap();
    // Extend it as a sparse file.
    std::fs::File::options().write(true).open(&path).unwrap().set_len(MAX_FILE_BYTES as u64 + 1).unwrap();
    let refused = bytes(path.to_str().unwrap());
    assert!(refused.unwrap_err().to_string().contains("more than 40 MiB"));
}

#[test]
fn byte_order_mark_is_ignored() {
    let json = r#"{"services":[{"protocol":"tcp","address":"10.0.0.1","port":80,"scheduler":"wlc","servers":[{"address":"10.0.0.2","port":80,"forward":"masq","weight":1}]}]}"#;
    let tables: Vec<Table> = [json, "-A -t 10.0.0.1:80\n-a -t 10.0.0.1:80 -r 10.0.0.2 -m\n", SERVICE]
        .iter()
        .map(|text| read_for(&format!("\u{feff}{text}"), true, false).unwrap())
        .collect();
    assert!(tables.iter().all(|t| *t == tables[0]), "{tables:?}");
}
