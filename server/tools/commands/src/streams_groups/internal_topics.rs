//! Which topics are an application's own, so that they may be deleted.
//!
//! A topic must pass three tests. First, the topology lists it as a changelog or repartition topic. The name alone is
//! not enough, since the topics of `shop-eu` begin like those of `shop`. Second, it is not an input topic, as the
//! changelog of a table can be. Third, its name follows the naming scheme of Kafka Streams, because a member may put
//! any name into its topology.

use std::collections::BTreeSet;
use std::io::Write;

use anyhow::Result;
use highwater_tool_basics::printable::cell;

use super::group::Group;
use crate::group_admin::print_error;

/// The changelog and repartition topics of the topology that are not input topics.
fn declared(group: &Group) -> BTreeSet<&str> {
    let topics = group.subtopologies().iter().flat_map(|it| {
        it.repartition_source_topics
            .iter()
            .chain(&it.state_changelog_topics)
    });
    let names = BTreeSet::from_iter(topics.map(|topic| topic.name.as_str()));
    &names - &group.input_topics()
}

/// The topics that may be deleted with a group.
pub(super) fn own(group: &Group) -> BTreeSet<&str> {
    let mut topics = declared(group);
    topics.retain(|topic| has_internal_name(topic, group.id()));
    topics
}

/// Like [`own`], and also prints the topics that are kept because of their names.
pub(super) fn all<'a>(group: &'a Group, out: &mut dyn Write) -> Result<BTreeSet<&'a str>> {
    let own = own(group);
    for topic in declared(group).difference(&own) {
        let text = format!(
            "The internal topic '{topic}' is not inferred as internal and thus will not be deleted with the group '{}'.",
            group.id()
        );
        print_error(out, &cell(&text))?;
    }
    Ok(own)
}

/// Whether `topic` follows the naming scheme of Kafka Streams for internal topics of `application`.
fn has_internal_name(topic: &str, application: &str) -> bool {
    const ENDS: [&str; 4] = [
        "-changelog",
        "-repartition",
        "-subscription-registration-topic",
        "-subscription-response-topic",
    ];
    // The topics of an unnamed foreign-key join contain a number.
    const NUMBERED: [&str; 2] = [
        "-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION",
        "-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE",
    ];
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|it| it.is_ascii_digit());
    let numbered = topic
        .strip_suffix("-topic")
        .and_then(|it| it.rsplit_once('-'));
    let is_of_join = numbered.is_some_and(|(front, number)| {
        is_number(number) && NUMBERED.iter().any(|end| front.ends_with(end))
    });
    topic.starts_with(&format!("{application}-"))
        && (is_of_join || ENDS.iter().any(|end| topic.ends_with(end)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn internal_names_begin_with_the_application_and_end_as_kafka_streams_ends_them() {
        for (topic, expected) in [
            ("app-counts-changelog", true),
            ("app-by-word-repartition", true),
            ("app-join-subscription-registration-topic", true),
            ("app-join-subscription-response-topic", true),
            (
                "app-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic",
                true,
            ),
            (
                "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic",
                true,
            ),
            ("app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE--topic", false),
            ("app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-x-topic", false),
            ("app-orders-1-topic", false),
            ("app-orders", false),
            ("apple-counts-changelog", false),
            ("other-counts-changelog", false),
        ] {
            assert_eq!(has_internal_name(topic, "app"), expected, "{topic}");
        }
    }
}
