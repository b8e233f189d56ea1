//! What a drill has not tried, although one more option would.

use std::collections::BTreeSet;

use highwater_diagnosis::text::shell_word;

use crate::input::{Input, InputTopic};
use crate::requests::Habits;

/// The notes for a promise that has held.
pub(crate) fn blind_spots(input: &Input, outputs: &[String], habits: &Habits) -> Vec<String> {
    let spared = habits.written.keys().filter(|topic| {
        !outputs.contains(topic) && !input.has(topic) && !is_of_streams(topic, habits)
    });
    let spared = spared.map(|topic| {
        let topic = shell_word(topic);
        format!("Not tried: faults in the writes to {topic}. Add --output {topic}.")
    });
    let single = input.0.iter().filter_map(single_partition);
    single.chain(spared).collect()
}

fn single_partition(topic: &InputTopic) -> Option<String> {
    let InputTopic { name, records, .. } = topic;
    let partitions = BTreeSet::from_iter(records.iter().map(|record| record.partition));
    let has_keys = records.iter().any(|record| record.key != records[0].key);
    let advice = match (topic.partitions, has_keys) {
        (1, true) => format!("Use --topic {name}:3"),
        (1, false) => {
            format!("Use --topic {name}:3, and give the records keys, as with FILE:key-field=NAME")
        }
        (_, true) => "Give the records more keys, or other values of `partition`".to_owned(),
        (_, false) => "Give the records keys, as with FILE:key-field=NAME".to_owned(),
    };
    (partitions.len() == 1)
        .then(|| format!("Not tried: more than one partition of {name}. {advice}."))
}

/// Whether Kafka Streams writes this topic for itself. Its records depend on timing, so they cannot be compared.
fn is_of_streams(topic: &str, habits: &Habits) -> bool {
    (topic.ends_with("-changelog") || topic.ends_with("-repartition"))
        && habits.joined.iter().any(|group| topic.starts_with(group))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::Record;

    fn input(partitions: i32, records: &[(&str, i32)]) -> Input {
        let record = |&(key, partition): &(&str, i32)| Record {
            key: key.into(),
            partition,
            ..Record::default()
        };
        Input(vec![InputTopic {
            name: "in".to_owned(),
            partitions,
            records: records.iter().map(record).collect(),
        }])
    }

    #[test]
    fn the_advice_for_one_partition_spreads_the_records() {
        let notes = |input| blind_spots(&input, &[], &Habits::default()).concat();
        assert!(notes(input(1, &[("a", 0), ("b", 0)])).ends_with("Use --topic in:3."));
        assert!(notes(input(1, &[("a", 0), ("a", 0)])).contains("in:3, and give the records keys"));
        assert!(!notes(input(3, &[("a", 0), ("a", 0)])).contains("--topic"));
        assert_eq!(notes(input(3, &[("a", 0), ("b", 2)])), "");
    }

    #[test]
    fn only_a_topic_that_can_be_an_output_is_named() {
        let written = ["in", "out", "again", "app-totals-changelog"];
        let habits = Habits {
            written: written.map(|topic| (topic.to_owned(), 1)).into(),
            joined: ["app".to_owned()].into(),
            ..Habits::default()
        };
        let input = input(2, &[("a", 0), ("b", 1)]);
        assert_eq!(
            blind_spots(&input, &["out".to_owned()], &habits),
            ["Not tried: faults in the writes to again. Add --output again."]
        );
    }
}
