//! Calls that list groups, wait for them, and make them rebalance.

use std::sync::Arc;

use highwater_groups::GroupCoordinator;
use highwater_groups::state::GroupView;
use highwater_replication::cluster::topic_name::GROUP_METADATA_TOPIC;
use kafka_protocol::ResponseError;
use tokio::time::{Instant, sleep};

use super::partitions::leader_of;
use super::records::GROUP_INTERVAL;
use super::{Coordinated, topic_of};
use crate::cluster::{Cluster, PATIENCE, in_time};
use crate::error::{CallError, Result};
use crate::requests::list;
use crate::state::{AssignedPartition, GroupInfo, GroupOffset, MemberInfo};

impl Cluster {
    /// All groups, sorted by id.
    ///
    /// # Errors
    /// When a group coordinator is down or still loading, so that the list would be incomplete.
    pub fn groups(&self) -> Result<Vec<GroupInfo>> {
        let image = self.image()?;
        for (index, partition) in (0..).zip(&topic_of(&image, GROUP_METADATA_TOPIC)?.partitions) {
            self.serving(leader_of(partition, GROUP_METADATA_TOPIC, index)?)?;
        }
        let mut ids = Vec::new();
        for node in self.broker_ids().filter_map(|id| self.serving(id).ok()) {
            let listed = node.broker.groups.list().map_err(not_served)?;
            ids.extend(listed.into_iter().map(|group| group.group_id));
        }
        ids.sort();
        // A coordinator that is cut off from the controller may not know yet that it has been replaced.
        ids.dedup();
        let groups = ids.iter().filter(|id| !id.is_empty());
        groups.filter_map(|id| self.group(id).transpose()).collect()
    }

    fn group(&self, id: &str) -> Result<Option<GroupInfo>> {
        let node = self.serving(self.find_coordinator(Coordinated::Group(id))?)?;
        let view = node.broker.groups.view(id).map_err(not_served)?;
        Ok(view.map(info_of))
    }

    /// Waits until a group is stable and has exactly `members` members, or at least one if that is `None`.
    ///
    /// # Errors
    /// When the id is invalid, or the group does not get there in time.
    pub async fn wait_for_stable_group(
        &self,
        id: &str,
        members: Option<usize>,
    ) -> Result<GroupInfo> {
        let look = || {
            let lacking = |what: String| CallError::conflict(format!("the group '{id}' {what}"));
            let group = self.group(id)?;
            let group = group.ok_or_else(|| lacking("does not exist".to_owned()))?;
            let count = group.members.len();
            match members {
                None if count == 0 => Err(lacking("has no members".to_owned())),
                Some(wanted) if wanted != count => Err(lacking(format!(
                    "has {count} members instead of {wanted}{}",
                    named(&group.members)
                ))),
                _ if !group.is_stable => Err(lacking(format!(
                    "is rebalancing, which needs each of its members to poll{}",
                    named(&group.members)
                ))),
                _ => Ok(group),
            }
        };
        // A conflict may be temporary, such as a coordinator that is moving, so it is reported only if it lasts.
        let deadline = Instant::now() + PATIENCE;
        loop {
            match look() {
                Err(CallError::Conflict(lacking)) if Instant::now() >= deadline => {
                    let seconds = PATIENCE.as_secs();
                    return Err(CallError::TimedOut(format!("after {seconds} s: {lacking}")));
                }
                Err(CallError::Conflict(_)) => sleep(GROUP_INTERVAL).await,
                outcome => return outcome,
            }
        }
    }

    /// Begins a rebalance in which the consumers revoke all their partitions.
    ///
    /// # Errors
    /// When the group does not exist or has no members.
    pub async fn rebalance_group(&self, id: &str) -> Result {
        if self.change_group(id, GroupCoordinator::rebalance).await? {
            Ok(())
        } else {
            Err(CallError::conflict(format!(
                "the group '{id}' has no members; call wait_for_stable_group first"
            )))
        }
    }

    /// Removes every member as if its session had timed out, and returns how many there were.
    ///
    /// # Errors
    /// When the group does not exist.
    pub async fn expire_sessions(&self, id: &str) -> Result<usize> {
        self.change_group(id, |groups, id| groups.expire_sessions(id, None))
            .await
    }

    /// Removes the one member that has `member_id` and `client_id`, as far as they are given, as if its session had timed
    /// out. Returns its member id.
    ///
    /// # Errors
    /// When the group does not exist, or not exactly one member matches.
    pub async fn evict_member(
        &self,
        id: &str,
        member_id: Option<&str>,
        client_id: Option<&str>,
    ) -> Result<String> {
        let members = self.existing_group(id).await?.members;
        let matching = Vec::from_iter(members.iter().filter(|member| {
            member_id.is_none_or(|id| id == member.member_id)
                && client_id.is_none_or(|id| id == member.client_id)
        }));
        let [MemberInfo { member_id, .. }] = matching[..] else {
            return Err(CallError::conflict(format!(
                "member_id and client_id must select one member, but select {} of the {} in the group '{id}'{}",
                matching.len(),
                members.len(),
                named(&members)
            )));
        };
        let only = member_id.clone();
        let evicted = self.change_group(id, move |groups, id| {
            groups.expire_sessions(id, Some(&only))
        });
        match evicted.await? {
            0 => Err(CallError::conflict(format!(
                "the member '{member_id}' has just left the group"
            ))),
            _ => Ok(member_id.clone()),
        }
    }

    async fn existing_group(&self, id: &str) -> Result<GroupInfo> {
        self.loaded_coordinator(Coordinated::Group(id)).await?;
        let unknown = || CallError::invalid("group", format!("there is no group '{id}'"));
        self.group(id)?.ok_or_else(unknown)
    }

    /// Runs `change` with the coordinator and the id of an existing group, on the coordinator's node.
    async fn change_group<T: Send + 'static>(
        &self,
        id: &str,
        change: impl FnOnce(&GroupCoordinator, &str) -> std::result::Result<T, ResponseError>
        + Send
        + 'static,
    ) -> Result<T> {
        self.existing_group(id).await?;
        let node = self.serving(self.find_coordinator(Coordinated::Group(id))?)?;
        let id: Arc<str> = id.into();
        let changed = node.run(|broker| async move { change(&broker.groups, &id) });
        let changed = in_time("the coordinator has not answered", changed).await??;
        changed.map_err(not_served)
    }
}

fn not_served(error: ResponseError) -> CallError {
    CallError::conflict(format!("the group coordinator is not ready: {error}"))
}

/// The first members, to end a message with.
fn named(members: &[MemberInfo]) -> String {
    let describe = |it: &MemberInfo| format!("'{}' of client '{}'", it.member_id, it.client_id);
    list(members.iter().map(describe)).map_or_else(String::new, |all| format!(": {all}"))
}

fn info_of(view: GroupView) -> GroupInfo {
    let members = view.members.iter().map(|member| {
        let partitions = member.partitions.iter().flat_map(|of_topic| {
            (of_topic.partitions.iter()).map(|&partition| AssignedPartition {
                topic: of_topic.topic.to_string(),
                partition,
            })
        });
        MemberInfo {
            member_id: member.id.to_string(),
            client_id: member.client_id.to_string(),
            instance_id: member.instance_id.as_deref().map(str::to_owned),
            partitions: partitions.collect(),
        }
    });
    let offsets = view.offsets.iter().flat_map(|(topic, partitions)| {
        partitions
            .iter()
            .map(|(&partition, committed)| GroupOffset {
                topic: topic.to_string(),
                partition,
                offset: committed.offset,
            })
    });
    GroupInfo {
        group: view.id.to_string(),
        kind: view.group_type.as_str(),
        epoch: view.epoch,
        is_stable: view.is_stable,
        members: members.collect(),
        offsets: offsets.collect(),
    }
}
