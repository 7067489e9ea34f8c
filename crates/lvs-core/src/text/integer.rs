//! Parses integers whose prefix selects the radix.

/// Parses a decimal integer with an optional sign, or a hexadecimal one after `0x`. A leading zero has no meaning.
pub(crate) fn decimal_or_hex<T: TryFrom<i64>>(text: &str) -> Option<T> {
    let (digits, radix) = text.strip_prefix("0x").map_or((text, 10), |digits| (digits, 16));
    i64::from_str_radix(digits, radix).ok()?.try_into().ok()
}

/// Parses an unsigned integer as C writes it: decimal, hexadecimal (`0x10`) or octal (`010`).
pub(crate) fn c_unsigned<T: TryFrom<u64>>(text: &str) -> Option<T> {
    let (digits, radix) = match text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) {
        Some(digits) => (digits, 16),
        None => (text, if text.starts_with('0') { 8 } else { 10 }),
    };
    u64::from_str_radix(digits, radix).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_notations_differ_in_signs_and_prefixes() {
        for (text, plain, in_c) in [
            ("0", Some(0), Some(0)),
            ("0x1f", Some(31), Some(31)),
            ("0X1f", None, Some(31)),
            ("010", Some(10), Some(8)),
            ("09", Some(9), None),
            ("-5", Some(-5), None),
            ("128", None, None),
            ("0x", None, None),
            ("", None, None),
        ] {
            assert_eq!((decimal_or_hex::<i8>(text), c_unsigned::<i8>(text)), (plain, in_c), "{text}");
        }
    }
}
