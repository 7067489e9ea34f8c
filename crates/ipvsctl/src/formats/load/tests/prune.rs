//! Tests of the safeguards of `--prune`.

use super::*;

#[test]
fn prune_rejects_skipped_parts() {
    for (extra, why) in [
        ("virtual_servre 10.0.0.3 80 {\n}\n", "did you mean 'virtual_server'?"),
        ("include /nosuch/x.conf\n", "no such file"),
        ("include /nosuch/*.conf\n", "no such file"),
        ("bogus\n", "unknown keyword 'bogus'"),
        ("}\n", "has no matching"),
        ("{\n protocol TCP\n}\n", "has no keyword"),
    ] {
        let text = format!("{SERVICE}{extra}");
        let refused = read_for(&text, true, true).unwrap_err();
        assert!(refused.contains(why), "{extra}: {refused}");
        assert_eq!(
            read_for(&text, false, false).is_ok(),
            extra != "}\n",
            "{extra}: a warning without --prune"
        );
    }
    assert!(read_for(&format!("{SERVICE}global_defs {{\n bogus\n}}\n"), true, false).is_ok());
}

#[test]
fn prune_requires_allow_empty() {
    for text in ["", "# nothing\n", "{\"services\": []}", "global_defs {\n router_id x\n}\n"] {
        let refused = read_for(text, true, false).unwrap_err();
        assert!(refused.contains("--allow-empty"), "{text}: {refused}");
        assert_eq!(read_for(text, true, true), Ok(Table::default()));
        assert_eq!(read_for(text, false, false), Ok(Table::default()));
    }
}
