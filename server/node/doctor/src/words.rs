//! Phrases that facts and findings share.

use highwater_diagnosis::Client;
pub(crate) use highwater_diagnosis::text::counted;
use highwater_diagnosis::text::{duration, quoted};

/// How many names a sentence lists, and how many groups and topics the facts show.
pub(crate) const MAX_LISTED: usize = 8;

/// `just now`, or such as `9 s ago`.
pub(crate) fn ago(age_ms: u64) -> String {
    match age_ms {
        0..1000 => "just now".to_owned(),
        _ => format!("{} ago", duration(age_ms)),
    }
}

/// The client, or `unknown` for one that the caller may not see.
pub(crate) fn client_or(client: Option<&Client>, unknown: &str) -> String {
    (client.filter(|it| !it.is_masked())).map_or_else(|| unknown.to_owned(), Client::to_string)
}

/// The first few of `items`, and the number of the others.
pub(crate) fn listed(items: impl IntoIterator<Item = impl ToString>) -> String {
    let mut items = items.into_iter();
    let first = items.by_ref().take(MAX_LISTED).map(|it| it.to_string());
    let first = Vec::from_iter(first).join(", ");
    match items.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

/// Such as `broker 1, broker 2 and broker 3`.
pub(crate) fn brokers<'a>(ids: impl IntoIterator<Item = &'a i32>) -> String {
    match &Vec::from_iter(ids.into_iter().map(|id| format!("broker {id}")))[..] {
        [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        one => one.concat(),
    }
}

/// All of the sorted `numbers`, such as `0-3,7`.
pub(crate) fn ranges(numbers: &[i32]) -> String {
    let runs = numbers.chunk_by(|one, next| one.checked_add(1) == Some(*next));
    let runs = runs.map(|run| match run {
        [first, .., last] => format!("{first}-{last}"),
        _ => listed(run),
    });
    Vec::from_iter(runs).join(",")
}

/// Such as `topic "orders", partition 0`.
pub(crate) fn partition_name(topic: &str, partition: i32) -> String {
    format!("topic {}, partition {partition}", quoted(topic))
}

/// Such as `partitions 0, 1 of "orders"`.
pub(crate) fn partitions_of(topic: &str, partitions: &[i32]) -> String {
    let noun = match partitions {
        [_] => "partition",
        _ => "partitions",
    };
    format!("{noun} {} of {}", listed(partitions), quoted(topic))
}
