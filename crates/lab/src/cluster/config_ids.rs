//! Finds the hosts that a configuration names in its `@id` lines.

const MAX_HOSTS: usize = 3;

/// Returns up to three configuration IDs from the `@id` lines, or none if there are no such lines.
pub fn ids(text: &str) -> Vec<String> {
    let tags = text.lines().filter_map(|line| line.trim_start().strip_prefix('@'));
    let mut ids: Vec<String> = Vec::new();
    for word in tags.filter_map(|rest| rest.trim_start_matches('^').split_whitespace().next()) {
        let is_name = word.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        if is_name && ids.iter().all(|id| id != word) {
            ids.push(word.to_owned());
        }
    }
    // A single ID implies a second host to which its lines do not apply.
    if ids.len() == 1 {
        ids.push("other".to_owned());
    }
    ids.truncate(MAX_HOSTS);
    ids
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tagged_lines_name_the_hosts() {
        let text =
            "@main priority 100\n  @backup priority 90\n@^main state BACKUP\n# @none x\nauth_pass @secret";
        assert_eq!(ids(text), ["main", "backup"]);
        assert_eq!(ids("@a x"), ["a", "other"]);
        assert!(ids("vrrp_instance A {\n}").is_empty());
    }
}
