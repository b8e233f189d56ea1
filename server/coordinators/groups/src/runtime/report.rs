//! What the coordinator contributes to a diagnosis of clients.

use std::sync::Arc;

use highwater_coordinator::Shard;
use highwater_diagnosis::Query;
use highwater_diagnosis::groups::GroupReport;

use super::GroupCoordinator;
use crate::state::GroupShard;
use crate::state::{Details, Effects};

/// The largest report, counted in groups, clients, topics and rebalances.
const MAX_ITEMS: usize = 10_000;
const MAX_GROUPS_OF_SHARD: usize = 500;

impl GroupCoordinator {
    /// As many of the groups in use as fit, beginning with that of `query`. Partitions that are still loading have none.
    pub fn report(&self, query: &Query) -> Vec<GroupReport> {
        let (first, mut details) = (query.group.as_deref(), Details::of(query));
        let mut of_shard = |shard: Arc<Shard<GroupShard>>, only| {
            let report = shard.run(|groups, now| {
                let report = groups.report(only, MAX_GROUPS_OF_SHARD, &mut details, now);
                (report, Effects::default())
            });
            report.unwrap_or_default()
        };
        let wanted = first.and_then(|id| of_shard(self.shard(id).ok()?, first).pop());
        let others = (self.shards.shards().into_iter())
            .flat_map(|shard| of_shard(shard, None))
            .filter(|group| Some(group.id.as_str()) != first);
        let groups = wanted.into_iter().chain(others);
        let mut items = 0;
        let fits = |group: &GroupReport| {
            items += 1 + group.clients.len() + group.topics.len() + group.rebalances.len();
            items <= MAX_ITEMS
        };
        groups.take_while(fits).collect()
    }

    /// Says that the member which is about to join is the same process as an earlier one.
    pub fn expect_return(&self, group_id: &str, member_id: &str) {
        if let Ok(shard) = self.shard(group_id) {
            // If the group is not served here, the join fails too.
            let _ = shard.run(|groups, _| {
                groups.history.expect_return(member_id);
                ((), Effects::default())
            });
        }
    }

    /// What a JoinGroup has to agree with, as the end of a sentence.
    pub fn accepted_protocols(&self, group_id: &str) -> Option<String> {
        let shard = self.shard(group_id).ok()?;
        shard
            .read(|groups| groups.accepted_protocols(group_id))
            .ok()
    }
}
