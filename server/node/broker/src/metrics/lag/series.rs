//! Writes the offsets and lags of one scrape as series.

use std::fmt;
use std::time::Duration;

use highwater_diagnosis::lag;

use super::Lags;
use crate::metrics::families::{Families, number};
use crate::node::Broker;

impl Lags {
    pub(in crate::metrics) fn encode(
        &self,
        families: &mut Families<'_>,
        broker: &Broker,
    ) -> fmt::Result {
        // The labels, the committed offset and the lag: of partitions, and of whole topics.
        let (mut partitions, mut sums) = (Vec::new(), Vec::new());
        let (mut readable_sums, mut ages, mut unknown) = (Vec::new(), Vec::new(), 0);
        for group in &self.offsets.groups {
            for (topic, offsets) in &group.topics {
                let labels = [("consumergroup", &*group.id), ("topic", &**topic)];
                let log_of = |index: i32| self.ends.of(topic, index);
                let lag_of = |&(index, offset): &(i32, Option<i64>)| {
                    Some(lag::between(offset?, log_of(index)?.end))
                };
                let readable = offsets
                    .iter()
                    .map(|each| Some(lag::readable(lag_of(each)?, log_of(each.0)?)));
                readable_sums.extend(lag::sum(readable).map(|sum| (labels, sum)));
                let (mut offset_sum, mut oldest) = (Some(0_i64), None);
                for each @ &(index, offset) in offsets {
                    let lag = lag_of(each);
                    offset_sum = offset_sum
                        .zip(offset)
                        .map(|(sum, offset)| sum.saturating_add(offset));
                    let age = offset.zip(log_of(index)).and_then(|(offset, log)| {
                        if group.reads(topic) {
                            self.ages.at((topic, index), offset, log)
                        } else {
                            Some(Duration::ZERO)
                        }
                    });
                    oldest = oldest.max(age);
                    unknown += usize::from(age.is_none());
                    if broker.metrics_config.is_per_partition {
                        partitions.push((labels, index.to_string(), offset, lag));
                    }
                }
                ages.extend(oldest.map(|age| (labels, age.as_secs_f64())));
                sums.push((labels, offset_sum, lag::sum(offsets.iter().map(lag_of))));
            }
        }
        let partitions = partitions
            .iter()
            .map(|([group, topic], index, offset, lag)| {
                (
                    [*group, *topic, ("partition", index.as_str())],
                    *offset,
                    *lag,
                )
            });
        families.gauges(
            "kafka_consumergroup_current_offset",
            "The offset that a group has committed.",
            partitions
                .clone()
                .filter_map(|(labels, offset, _)| Some((labels, offset?))),
        )?;
        families.gauges(
            "kafka_consumergroup_lag",
            "Consumer lag: the number of offsets from a group's committed offset to the high watermark.",
            partitions.filter_map(|(labels, _, lag)| Some((labels, lag?))),
        )?;
        families.gauges(
            "kafka_consumergroup_current_offset_sum",
            "The sum of the offsets that a group has committed in a topic.",
            sums.iter()
                .filter_map(|(labels, offset, _)| Some((*labels, (*offset)?))),
        )?;
        families.gauges(
            "kafka_consumergroup_lag_sum",
            "The lag of a group, summed over all partitions of a topic.",
            sums.iter()
                .filter_map(|(labels, _, lag)| Some((*labels, (*lag)?))),
        )?;
        families.gauges(
            "highwater_consumergroup_lag",
            "The lag of a group, summed over all partitions of a topic, not counting offsets below the log start \
             offset.",
            readable_sums,
        )?;
        families.gauges(
            "highwater_consumergroup_oldest_unread_age_seconds",
            "For how long the oldest record of a topic that a group has not committed has been waiting, or 0 if there \
             is none.",
            ages,
        )?;
        families.gauges(
            "kafka_consumergroup_members",
            "Number of members in a group.",
            self.offsets
                .groups
                .iter()
                .map(|group| ([("consumergroup", &*group.id)], number(group.members))),
        )?;
        families.gauge(
            "highwater_consumergroup_unknown_lags",
            "Group offsets whose lag, or its age, is unknown because a partition leader or a share coordinator did not respond.",
            number(unknown),
        )?;
        families.gauge(
            "highwater_consumergroups_left_out",
            "Groups omitted from the lag metrics because metrics.max.group.offsets is exceeded or the group id is \
             too long.",
            number(self.offsets.left_out),
        )
    }
}
