//! Parses a file creation mask as keepalived writes it.

use crate::text::integer::c_unsigned;

/// The names of the permission bits, from 0o400 down to 0o001.
const BITS: [&str; 9] = ["IRUSR", "IWUSR", "IXUSR", "IRGRP", "IWGRP", "IXGRP", "IROTH", "IWOTH", "IXOTH"];

/// Parses a file creation mask: a number as in C, such as `022`, `0x12` or `18`, or names such as `IWGRP | IWOTH`.
///
/// # Errors
/// Returns a hint about the valid forms.
pub fn parse_umask(text: &str) -> Result<u32, &'static str> {
    let bit = |name: &str| BITS.iter().position(|known| *known == name.trim()).map(|at| 0o400 >> at);
    let mask = c_unsigned(text).or_else(|| text.split('|').try_fold(0, |mask, name| Some(mask | bit(name)?)));
    mask.filter(|mask| *mask <= 0o777).ok_or("write a number such as 022, or names such as IWGRP | IWOTH")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_names_are_accepted() {
        for text in ["022", "0x12", "18", "IWGRP|IWOTH", "IWOTH | IWGRP"] {
            assert_eq!(parse_umask(text), Ok(0o022), "{text}");
        }
        assert!(["", "08", "01000", "IWGRP |", "u=rwx"].iter().all(|text| parse_umask(text).is_err()));
    }
}
