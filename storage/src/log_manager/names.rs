//! Kafka's names of partitions' directories.

use highwater_host::random;

use crate::types::TopicPartition;

/// The longest name most file systems take.
const MAX_NAME_BYTES: usize = 255;
const FUTURE: &str = "future";
const MOVED: &str = "moved";

/// What a directory's name says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DirName {
    /// A partition: `topic-0`.
    Partition(TopicPartition),
    /// One that was deleted and waits to be removed: `topic-0.<32 hex digits>-delete`.
    Deleted,
    /// The copy of a partition that is being moved here: `topic-0.<32 hex digits>-future`.
    Future(TopicPartition),
    /// What a partition left when it moved into the copy with these digits: `topic-0.<32 hex digits>-moved`.
    Moved(TopicPartition),
    /// A log that was set aside, and waits for the operator: `topic-0.<32 hex digits>-stray`.
    Stray,
    /// No partition, but normal in a log directory: `lost+found`, a hidden folder, or the `metadata-backup.<number>` of
    /// `recover-metadata`.
    Expected,
    /// Anything else.
    Other,
}

/// Classifies the name of a folder in a log directory: a partition's `<topic>-<partition>`, one that ends in `-delete`,
/// `-future`, `-moved` or `-stray`, another that is normal there, or anything else.
pub(crate) fn parse_dir_name(name: &str) -> DirName {
    let with_suffix = || {
        let (rest, suffix) = name.rsplit_once('-')?;
        let (partition, unique) = rest.rsplit_once('.')?;
        let is_unique = unique.len() == 32 && unique.bytes().all(|byte| byte.is_ascii_hexdigit());
        match is_unique.then_some(suffix)? {
            "delete" => Some(DirName::Deleted),
            "stray" => Some(DirName::Stray),
            FUTURE => parse_partition(partition).map(DirName::Future),
            MOVED => parse_partition(partition).map(DirName::Moved),
            _ => None,
        }
    };
    let plain = parse_partition(name).map(DirName::Partition);
    plain
        .or_else(with_suffix)
        .or_else(|| is_expected(name).then_some(DirName::Expected))
        .unwrap_or(DirName::Other)
}

fn is_expected(name: &str) -> bool {
    let backup_number = name.strip_prefix("metadata-backup.");
    let is_backup = backup_number.is_some_and(|number| number.parse::<u32>().is_ok());
    is_backup || name == "lost+found" || name.starts_with('.')
}

/// Parses `<topic>-<partition>`.
fn parse_partition(name: &str) -> Option<TopicPartition> {
    let (topic, partition) = name.rsplit_once('-')?;
    let is_number = partition.bytes().all(|byte| byte.is_ascii_digit());
    let number = partition.parse().ok().filter(|_| is_number)?;
    (!topic.is_empty()).then(|| TopicPartition::new(topic, number))
}

/// A new name for a copy of a partition; `None` if it would be too long.
pub(super) fn future_dir_name(topic_partition: &TopicPartition) -> Option<String> {
    let name = format!("{topic_partition}.{}-{FUTURE}", random::uuid().simple());
    (name.len() <= MAX_NAME_BYTES).then_some(name)
}

/// The `-moved` name with the same partition and id as a `-future` name.
pub(super) fn moved_dir_name(future_dir_name: &str) -> String {
    format!("{}{MOVED}", future_dir_name.trim_end_matches(FUTURE))
}

/// Why a partition's directory is taken away.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Removal {
    /// Its topic was deleted: the files go.
    Deleted,
    /// The log belongs to no partition of this broker: the files stay.
    Stray,
}

/// A new unique name, ending in `-delete` or `-stray`, for the directory of a partition that is taken away. The topic
/// is shortened if the name would be too long.
pub(super) fn unique_dir_name(topic_partition: &TopicPartition, removal: Removal) -> String {
    let suffix = format!(
        "-{}.{}-{}",
        topic_partition.partition,
        random::uuid().simple(),
        match removal {
            Removal::Deleted => "delete",
            Removal::Stray => "stray",
        }
    );
    let mut keep = topic_partition
        .topic
        .len()
        .min(MAX_NAME_BYTES - suffix.len());
    while !topic_partition.topic.is_char_boundary(keep) {
        keep -= 1;
    }
    format!("{}{suffix}", &topic_partition.topic[..keep])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_partitions_are_read() {
        let partition = |topic, number| DirName::Partition(TopicPartition::new(topic, number));
        assert_eq!(parse_dir_name("a-0"), partition("a", 0));
        assert_eq!(parse_dir_name("a.b-c-12"), partition("a.b-c", 12));
        assert_eq!(
            parse_dir_name("__consumer_offsets-49"),
            partition("__consumer_offsets", 49)
        );
        for name in [
            "a",
            "-1",
            "a-",
            "a-x",
            "a-99999999999",
            "a-0-future",
            "a-+1",
            "metadata-backup.old",
        ] {
            assert_eq!(parse_dir_name(name), DirName::Other, "{name}");
        }
    }

    #[test]
    fn a_topic_may_be_named_like_an_expected_folder() {
        for name in ["metadata-backup.1", ".snapshot"] {
            let partition = TopicPartition::new(name, 0);
            let [deleted, stray] = [Removal::Deleted, Removal::Stray]
                .map(|removal| unique_dir_name(&partition, removal));
            assert_eq!(parse_dir_name(name), DirName::Expected);
            assert_eq!(parse_dir_name(&deleted), DirName::Deleted);
            assert_eq!(parse_dir_name(&stray), DirName::Stray);
            assert_eq!(
                parse_dir_name(&partition.to_string()),
                DirName::Partition(partition)
            );
        }
    }

    #[test]
    fn names_of_deleted_partitions_are_read_and_fit() {
        let name = unique_dir_name(&TopicPartition::new("a", 3), Removal::Deleted);
        assert_eq!(parse_dir_name(&name), DirName::Deleted);
        let name = unique_dir_name(
            &TopicPartition::new("a".repeat(249), 100_000),
            Removal::Deleted,
        );
        assert_eq!(name.len(), 255);
        assert_eq!(parse_dir_name(&name), DirName::Deleted);
    }
}
