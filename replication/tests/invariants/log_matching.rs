use super::Invariant;
use crate::model::log::ReplicaLog;
use crate::model::world::World;

/// Two logs that have a record of the same epoch at the same offset have the same records up to there.
#[derive(Debug)]
pub(super) struct LogMatching;

impl Invariant for LogMatching {
    fn name(&self) -> &'static str {
        "log matching"
    }

    fn check(&self, world: &World) -> Result<(), String> {
        let brokers: Vec<_> = world.brokers.values().collect();
        for (index, first) in brokers.iter().enumerate() {
            for second in &brokers[..index] {
                if let Some(offset) = mismatch(&first.log, &second.log) {
                    return Err(format!(
                        "brokers {} and {} differ at {offset}: {:?} and {:?}, although later epochs agree",
                        first.id,
                        second.id,
                        first.log.get(offset),
                        second.log.get(offset)
                    ));
                }
            }
        }
        Ok(())
    }
}

/// An offset at which two logs differ although they have the same epoch there or later.
fn mismatch(first: &ReplicaLog, second: &ReplicaLog) -> Option<i64> {
    let start = first.start_offset().max(second.start_offset());
    let end = first.end_offset().min(second.end_offset());
    let epoch = |log: &ReplicaLog, offset: i64| log.get(offset).map(|record| record.epoch);
    let common = (start..end)
        .rev()
        .find(|offset| epoch(first, *offset) == epoch(second, *offset))?;
    (start..=common).find(|offset| first.get(*offset) != second.get(*offset))
}
