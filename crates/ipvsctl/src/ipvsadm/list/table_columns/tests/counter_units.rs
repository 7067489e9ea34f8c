use crate::ipvsadm::list::table_columns::*;

#[test]
fn unit_thresholds_match_ipvsadm() {
    let cases = [
        (0, "        0"),
        (99_999_999, " 99999999"),
        (100_000_000, "  100000K"),
        (999_999_999, "  999999K"),
        (1_000_000_000, "    1000M"),
        (99_999_999_999, "   99999M"),
        (100_000_000_000, "     100G"),
        (99_999_999_999_999, "   99999G"),
        (100_000_000_000_000, "     100T"),
        (u64::MAX, "18446744T"),
    ];
    for (n, text) in cases {
        let mut out = String::new();
        short(&mut out, n).unwrap();
        assert_eq!(out, text);
    }
}

#[test]
fn exact_numbers_keep_a_separator() {
    let mut out = String::new();
    exact(&mut out, 12_345_678_901).unwrap();
    assert_eq!(out, " 12345678901");
}
