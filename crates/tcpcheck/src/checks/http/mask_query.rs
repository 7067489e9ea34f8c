//! Hides the values of a URL's query, which may be a token, in text that other users can read.

const MASK: &str = "***";

/// Replaces each value of a path's query. A parameter without `=` counts as a value.
pub(super) fn mask_query(path: &str) -> String {
    let Some((page, query)) = path.split_once('?') else { return path.to_owned() };
    let mut parameters = Vec::new();
    for parameter in query.split('&') {
        // In a bare Base64 token, `=` is padding and follows no name.
        parameters.push(match parameter.trim_end_matches('=').split_once('=') {
            Some((name, _)) => format!("{name}={MASK}"),
            None => MASK.to_owned(),
        });
    }
    format!("{page}?{}", parameters.join("&"))
}

/// Masks the query of the HTTP URL that ends an option. Other options, such as `dns://HOST/?type=A`, stay.
pub(crate) fn mask_option(option: &str) -> String {
    if option.contains("http://") || option.contains("https://") {
        mask_query(option)
    } else {
        option.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_values_of_an_http_query_are_masked() {
        for (option, masked) in [
            ("http://web/a=b", "http://web/a=b"),
            ("fwmark:1=https:///?a=b?c=d&e=f", "fwmark:1=https:///?a=***&e=***"),
            ("http://web?secret&c2VjcmV0cw==", "http://web?***&***"),
            ("dns://ns/a?type=A", "dns://ns/a?type=A"),
        ] {
            assert_eq!(mask_option(option), masked);
        }
    }
}
