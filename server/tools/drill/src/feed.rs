//! Writes the input to a run's cluster, a part or a few records at a time.

use anyhow::Result;
use highwater_cluster_client::admin::TopicPartition;

use crate::cluster::Cluster;
use crate::input::{self, Input, PARTS};
use crate::observer::Ends;

pub(crate) struct Feed<'a> {
    input: &'a Input,
    /// How many records of each topic have been written.
    written: Vec<usize>,
    pub(crate) parts: usize,
    /// How many batches have been written. They are written one after another.
    pub(crate) batches: i64,
    pub(crate) ends: Ends,
    /// Whether the remaining input goes to an added partition.
    pub(crate) has_new_partition: bool,
}

impl<'a> Feed<'a> {
    pub(crate) fn new(input: &'a Input) -> Self {
        Self {
            input,
            written: vec![0; input.0.len()],
            parts: 0,
            batches: 0,
            ends: input.partitions().map(|partition| (partition, 0)).collect(),
            has_new_partition: false,
        }
    }

    /// How many records have been written.
    pub(crate) fn count(&self) -> usize {
        self.written.iter().sum()
    }

    /// How many records can still be written before a fault. One is kept for afterwards, unless it is the only one.
    pub(crate) fn spare(&self) -> usize {
        let usable = self.input.count().saturating_sub(1).max(1);
        usable.saturating_sub(self.count())
    }

    /// Writes the next `count` parts, as far as there are any.
    pub(crate) async fn write_parts(&mut self, cluster: &Cluster, count: usize) -> Result<()> {
        self.parts = PARTS.min(self.parts + count);
        for (index, topic) in self.input.0.iter().enumerate() {
            let end = input::share(topic.records.len(), 0..self.parts).end;
            self.write_up_to(cluster, index, end).await?;
        }
        Ok(())
    }

    /// Writes at most `count` [spare](Self::spare) records of the topic that has most left.
    pub(crate) async fn write_records(&mut self, cluster: &Cluster, count: usize) -> Result<()> {
        let left = |index: usize| self.input.0[index].records.len() - self.written[index];
        let Some(index) = (0..self.written.len()).max_by_key(|index| left(*index)) else {
            return Ok(());
        };
        let end = self.written[index] + count.min(left(index)).min(self.spare());
        self.write_up_to(cluster, index, end).await
    }

    async fn write_up_to(&mut self, cluster: &Cluster, index: usize, end: usize) -> Result<()> {
        let (topic, start) = (&self.input.0[index], self.written[index]);
        let records = &topic.records[start..end.max(start)];
        self.written[index] += records.len();
        let added = self.has_new_partition.then_some(topic.partitions);
        for number in 0..=topic.partitions {
            let own = records
                .iter()
                .filter(|record| added.unwrap_or(record.partition) == number);
            let partition = TopicPartition::new(&*topic.name, number);
            for (batch, count) in input::batches(&Vec::from_iter(own))? {
                let end = self.ends.entry(partition.clone()).or_default();
                cluster.produce(&partition, batch, *end).await?;
                *end += count;
                self.batches += 1;
            }
        }
        Ok(())
    }
}
