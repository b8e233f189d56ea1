//! `--validate-regex`: whether a broker takes a regular expression as a subscription (KIP-848).

use highwater_wire::re2;

/// The line that is printed.
pub(super) fn verdict(regex: &str) -> String {
    match re2::check(regex) {
        Ok(()) => format!("The regular expression `{regex}` is valid."),
        Err(reason) => format!("The regular expression `{regex}` is invalid: {reason}."),
    }
}
