//! `--reset-offsets`: selects the partitions and computes their new offsets.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::Path;

use anyhow::{Result, bail, ensure};
use highwater_cluster_client::admin::{
    Cluster, EARLIEST, KafkaError, LATEST, TopicPartition, by_topic,
};
use highwater_config::text::TextError;
use highwater_host::clock::now_ms;
use highwater_tool_basics::error::warn;
use kafka_protocol::ResponseError;

use super::{
    Failure, GroupOptions, Offsets, RelativeReset, bare, csv, plan_file, print_error, print_remark,
    tables, time, wrapped,
};
use crate::lists::joined;

/// The offset reset that the options request.
pub(crate) struct Reset<'a> {
    options: &'a GroupOptions,
    from_file: Option<plan_file::Plan>,
    pub(crate) relative: RelativeReset,
}

impl<'a> Reset<'a> {
    /// Reads the file of `--from-file`, if that option is given.
    pub(crate) fn new(options: &'a GroupOptions) -> Result<Self, Failure> {
        let file = options.from_file.as_ref();
        let from_file = file.map(|file| plan_file::read(file, &options.group));
        Ok(Reset {
            options,
            from_file: from_file
                .transpose()
                .map_err(|error| Failure(error.to_string()))?,
            relative: RelativeReset::default(),
        })
    }

    /// Says which groups are reset, so that their rows in the file are found.
    pub(crate) fn for_groups(&mut self, groups: &[String]) {
        if let Some(plan) = &mut self.from_file {
            plan.restore_names(groups);
        }
    }

    /// Computes the new offsets of a group. `current` fetches the group's present offsets, which are negative if not
    /// yet initialised.
    pub(crate) async fn plan(
        &self,
        cluster: &Cluster,
        group: &str,
        current: impl AsyncFn() -> Result<Offsets>,
        out: &mut dyn Write,
    ) -> Result<Offsets> {
        let partitions = self.partitions(cluster, &current).await?;
        self.offsets(cluster, group, partitions, current, out).await
    }

    /// The first half of [`plan`](Self::plan): the partitions that the options name, which all have a leader.
    pub(crate) async fn partitions(
        &self,
        cluster: &Cluster,
        current: impl AsyncFn() -> Result<Offsets>,
    ) -> Result<BTreeSet<TopicPartition>> {
        let partitions = if self.options.all_topics {
            current().await?.into_keys().collect()
        } else {
            named_partitions(self.options, cluster).await?
        };
        check_leaders(cluster, &partitions).await?;
        Ok(partitions)
    }

    /// The second half: the new offsets of these partitions, or of those in the file.
    pub(crate) async fn offsets(
        &self,
        cluster: &Cluster,
        group: &str,
        partitions: BTreeSet<TopicPartition>,
        current: impl AsyncFn() -> Result<Offsets>,
        out: &mut dyn Write,
    ) -> Result<Offsets> {
        let options = self.options;
        if let Some(offset) = options.to_offset {
            let wanted = partitions.into_iter().map(|partition| (partition, offset));
            return within_range(cluster, wanted.collect()).await;
        }
        if options.to_earliest {
            return Ok(cluster.all_offsets(partitions, EARLIEST).await?);
        }
        if options.to_latest {
            return Ok(cluster.all_offsets(partitions, LATEST).await?);
        }
        if let Some(by) = self.relative.shift_by {
            return within_range(cluster, shift(&partitions, &current().await?, by)?).await;
        }
        if let Some(text) = &options.to_datetime {
            let timestamp = time::parse_datetime(text).map_err(Failure)?;
            return at_time(cluster, partitions, timestamp, out).await;
        }
        if let Some(text) = &self.relative.by_duration {
            let duration = time::parse_duration(text).map_err(Failure)?;
            return at_time(cluster, partitions, now_ms().saturating_sub(duration), out).await;
        }
        if let Some((file, plan)) = options.from_file.as_ref().zip(self.from_file.as_ref()) {
            let Some(offsets) = plan.groups.get(group).cloned() else {
                // With `--all-groups`, the file chooses the groups.
                let print = if options.all_groups {
                    print_remark
                } else {
                    print_error
                };
                print(out, &format!("No reset plan for group {group} found."))?;
                return Ok(Offsets::new());
            };
            check_topics(cluster, file, plan, &offsets).await?;
            return within_range(cluster, offsets).await;
        }
        if options.to_current {
            let mut offsets = current().await?;
            let without = partitions.iter().filter(|it| !offsets.contains_key(it));
            let ends = cluster.all_offsets(without.cloned(), LATEST).await?;
            // A negative offset is not initialised yet, and stays so. Setting it to the log end offset would skip
            // records if the group is configured to begin at the earliest offset.
            offsets.retain(|partition, offset| partitions.contains(partition) && *offset >= 0);
            offsets.extend(ends);
            return Ok(offsets);
        }
        bail!(
            "Option '[reset-offsets]' requires one of the following scenarios: [[shift-by], [to-offset], [to-earliest], \
             [to-current], [to-latest], [by-duration], [to-datetime], [from-file]]"
        )
    }

    /// Prints the new offsets of each group, as a table or as CSV.
    pub(crate) fn print(
        &self,
        plans: &BTreeMap<String, Offsets>,
        out: &mut dyn Write,
    ) -> Result<()> {
        if self.options.export {
            writeln!(out, "{}", csv::write(plans, self.options.group.len() == 1)?)?
        } else {
            write!(
                out,
                "{}",
                tables::new_offsets(plans, tables::Padding::Fitted)
            )?
        }
        Ok(())
    }
}

async fn named_partitions(
    options: &GroupOptions,
    cluster: &Cluster,
) -> Result<BTreeSet<TopicPartition>> {
    ensure!(
        !options.topic.is_empty() || options.from_file.is_some(),
        "One of the reset scopes should be defined: --all-topics, --topic."
    );
    let mut partitions = BTreeSet::new();
    for topic in &options.topic {
        if topic.contains(':') {
            partitions.extend(parse_partitions(topic)?);
        } else {
            partitions.extend(cluster.partitions_of(&[topic]).await.map_err(bare)?);
        }
    }
    Ok(partitions)
}

/// Parses `topic:0,1,2`.
pub(crate) fn parse_partitions(argument: &str) -> Result<Vec<TopicPartition>> {
    let (topic, indexes) = argument.split_once(':').unwrap_or_default();
    if indexes.is_empty() || indexes.contains(':') {
        bail!("Invalid topic arg '{argument}', expected topic name and partitions");
    }
    let partition = |index: &str| match index.parse() {
        Ok(index) => Ok(TopicPartition::new(topic, index)),
        Err(_) => bail!("Invalid partition '{index}' specified in topic arg '{argument}''"),
    };
    indexes.split(',').map(partition).collect()
}

/// Fails unless every partition exists and has a leader.
pub(crate) async fn check_leaders(
    cluster: &Cluster,
    partitions: &BTreeSet<TopicPartition>,
) -> Result<()> {
    if partitions.is_empty() {
        return Ok(());
    }
    let topics: Vec<_> = by_topic(partitions).into_keys().collect();
    let existing = cluster.partitions_of(&topics).await.map_err(wrapped)?;
    let missing: Vec<_> = partitions.difference(&existing).collect();
    if !missing.is_empty() {
        let text = format!("The partitions \"{}\" do not exist", joined(missing));
        bail!(Failure(text));
    }
    let without_leader = cluster.without_leader(partitions).await?;
    if !without_leader.is_empty() {
        let names = joined(&without_leader);
        bail!(Failure(format!(
            "The partitions \"{names}\" have no leader"
        )));
    }
    Ok(())
}

/// Fails with the line number if the file names a topic that does not exist, such as a misspelt name or a row of
/// totals.
async fn check_topics(
    cluster: &Cluster,
    file: &Path,
    plan: &plan_file::Plan,
    offsets: &Offsets,
) -> Result<(), KafkaError> {
    for topic in by_topic(offsets.keys()).into_keys() {
        let found = cluster.partitions_of(&[topic]).await;
        if let (Err(error), Some(line)) = (&found, plan.topic_lines.get(topic))
            && error.is(ResponseError::UnknownTopicOrPartition)
        {
            let reason = format!("there is no topic {topic}");
            warn(&TextError::at(file, (*line, reason)).to_string());
        }
        found?;
    }
    Ok(())
}

fn shift(partitions: &BTreeSet<TopicPartition>, committed: &Offsets, by: i64) -> Result<Offsets> {
    partitions
        .iter()
        .map(|partition| match committed.get(partition) {
            Some(found) => Ok((partition.clone(), found.saturating_add(by))),
            None => bail!(
                "Cannot shift offset for partition {partition} since there is no current committed offset"
),
        })
        .collect()
}

/// Moves each offset that lies outside its log to the log's start or end, with a warning.
pub(crate) async fn within_range(cluster: &Cluster, wanted: Offsets) -> Result<Offsets> {
    let starts = cluster
        .all_offsets(wanted.keys().cloned(), EARLIEST)
        .await?;
    let ends = cluster.all_offsets(wanted.keys().cloned(), LATEST).await?;
    let clamped = wanted.into_iter().map(|(partition, offset)| {
        let start = starts.get(&partition).copied().unwrap_or(offset);
        let end = ends.get(&partition).copied().unwrap_or(offset);
        let (bound, which) = match offset {
            offset if offset > end => (end, "higher than latest"),
            offset if offset < start => (start, "lower than earliest"),
            offset => return (partition, offset),
        };
        warn(&format!(
            "WARN New offset ({offset}) is {which} offset for topic partition {partition}. Value will be set to {bound}."
        ));
        (partition, bound)
    });
    Ok(clamped.collect())
}

async fn at_time(
    cluster: &Cluster,
    partitions: BTreeSet<TopicPartition>,
    timestamp: i64,
    out: &mut dyn Write,
) -> Result<Offsets> {
    let (offsets, at_end) = offsets_at(cluster, partitions, timestamp).await?;
    for partition in at_end {
        writeln!(
            out,
            "\nWarn: Partition {} from topic {} is empty. Falling back to latest known offset.",
            partition.partition, partition.topic
        )?;
    }
    Ok(offsets)
}

/// The first offsets since `timestamp`, and the partitions that get their end offset because they have no such record.
pub(crate) async fn offsets_at(
    cluster: &Cluster,
    partitions: BTreeSet<TopicPartition>,
    timestamp: i64,
) -> Result<(Offsets, Vec<TopicPartition>)> {
    // The ends come first, so that a record that arrives between the two requests is not skipped.
    let mut offsets = cluster.all_offsets(partitions.clone(), LATEST).await?;
    let mut at_end = Vec::new();
    for (partition, offset) in cluster.all_offsets(partitions, timestamp).await? {
        if offset < 0 {
            at_end.push(partition);
        } else {
            offsets.insert(partition, offset);
        }
    }
    Ok((offsets, at_end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_follow_the_topic() {
        let parsed = parse_partitions("t:0,2").expect("parses");
        assert_eq!(parsed, [0, 2].map(|index| TopicPartition::new("t", index)));
        for wrong in ["t:x", "t:", "a:b:c", "t:0,"] {
            assert!(parse_partitions(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn only_what_is_committed_can_be_shifted() {
        let partition = TopicPartition::new("t", 0);
        let committed = Offsets::from([(partition.clone(), 4)]);
        let shifted = shift(&BTreeSet::from([partition.clone()]), &committed, -3);
        assert_eq!(shifted.expect("shifted"), Offsets::from([(partition, 1)]));
        let other = BTreeSet::from([TopicPartition::new("t", 1)]);
        assert!(shift(&other, &committed, 1).is_err());
    }
}
