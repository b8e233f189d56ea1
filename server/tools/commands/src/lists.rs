//! Lists as Kafka's tools read and print them.

use std::collections::BTreeSet;

use anyhow::{Result, anyhow};

/// The items with commas between them.
pub(super) fn joined<'a, T: ToString + 'a>(items: impl IntoIterator<Item = &'a T>) -> String {
    let items: Vec<_> = items.into_iter().map(T::to_string).collect();
    items.join(",")
}

/// A number as Java's `Integer.parseInt` reads it.
///
/// # Errors
/// When `text` is not an integer. The message is the same as Java's.
pub(super) fn java_int(text: &str) -> Result<i32> {
    text.parse()
        .map_err(|_| anyhow!("For input string: \"{text}\""))
}

pub(super) fn duplicates<T: Ord + Clone>(items: impl IntoIterator<Item = T>) -> BTreeSet<T> {
    let mut seen = BTreeSet::new();
    let mut repeated = BTreeSet::new();
    for item in items {
        if !seen.insert(item.clone()) {
            repeated.insert(item);
        }
    }
    repeated
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_an_int_of_java() {
        assert_eq!(java_int("-7").expect("a number"), -7);
        for text in ["", " 1", "x", "2147483648"] {
            let error = java_int(text).expect_err(text);
            assert_eq!(error.to_string(), format!("For input string: \"{text}\""));
        }
    }

    #[test]
    fn items_are_joined_by_commas() {
        assert_eq!(joined(&[2, 1]), "2,1");
        assert_eq!(joined::<i32>(&[]), "");
    }
}
