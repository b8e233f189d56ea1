//! Hides secrets in error messages that quote a mistyped argument.
//!
//! A setting may end up in any option: a JAAS entry where a file is expected, a password among the keys to delete. So
//! the rule is applied to the finished message, whichever part of a tool or of the cluster has worded it.

use std::collections::BTreeSet;

/// Substrings that identify the name of a secret setting, even if the name is misspelt.
const MARKS: [&str; 6] = ["pass", "pasw", "secret", "jaas", ".key", "hmac"];
/// The characters that separate a name from its value.
const SEPARATORS: [char; 3] = ['=', ':', ' '];
/// The characters at which a parser may have truncated a value.
const ENDS: [char; 7] = [',', '=', ']', ';', '"', ' ', ':'];

/// Hides in `message` every value that follows the name of a secret in one of `arguments`.
pub(crate) fn hide(message: &str, arguments: impl IntoIterator<Item = String>) -> String {
    let mut message = message.to_owned();
    for argument in arguments {
        let lower_case = argument.to_ascii_lowercase();
        let marks = MARKS.iter().flat_map(|mark| lower_case.match_indices(mark));
        // Work from the left, so that a value which itself contains a secret's name is hidden completely.
        for start in BTreeSet::from_iter(marks.map(|(start, _)| start)) {
            let named = &argument[start..];
            let Some(separator) = named.find(SEPARATORS) else {
                continue;
            };
            let (name, value) = named.split_at(separator + 1);
            let ends = value.rmatch_indices(ENDS).map(|(end, _)| end);
            for end in [value.len()].into_iter().chain(ends).filter(|end| *end > 0) {
                message = without(&message, name, &value[..end]);
            }
        }
    }
    message
}

/// Hides `value` where it follows `name` in `message`, unless it is only the beginning of a longer word.
fn without(message: &str, name: &str, value: &str) -> String {
    let both = format!("{name}{value}");
    let mut parts = message.split(&both);
    let mut hidden = parts.next().unwrap_or_default().to_owned();
    for rest in parts {
        let is_whole = !rest.starts_with(char::is_alphanumeric);
        hidden.extend([name, if is_whole { "[hidden]" } else { value }, rest]);
    }
    hidden
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_hidden_whole_or_cut_off_and_the_cause_stays() {
        for (argument, message, expected) in [
            (
                "sasl.jaas.config=M required password=\"s3\";",
                "sasl.jaas.config=M required password=\"s3\";: no such file",
                "sasl.jaas.config=[hidden]: no such file",
            ),
            (
                "a=1,ssl.key.Pasword:s3=x",
                "Invalid key: ssl.key.Pasword:s3",
                "Invalid key: ssl.key.Pasword:[hidden]",
            ),
            (
                "SCRAM-SHA-256=[password=P]",
                "[password=PASSWORD] is expected",
                "[password=PASSWORD] is expected",
            ),
            ("passengers", "no topic passengers", "no topic passengers"),
        ] {
            assert_eq!(hide(message, [argument.to_owned()]), expected);
        }
    }
}
