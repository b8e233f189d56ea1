//! The tables of `streams-groups`, column by column as Kafka's tool pads them.

use std::fmt::Write as _;

use highwater_cluster_client::admin::{Committed, NodeInfo, TopicPartition};
use highwater_wire::messages::streams_group_describe_response::Assignment;

use super::group::Group;
use crate::group_admin::tables::or_missing;
use crate::lists::joined;
use crate::table::{Table, widest};

/// A partition that an active task reads.
#[derive(Debug)]
pub(super) struct Progress {
    pub(super) partition: TopicPartition,
    pub(super) committed: Option<Committed>,
    pub(super) start: i64,
    pub(super) end: i64,
}

impl Progress {
    /// Without a commit, the whole log is still to be read.
    fn lag(&self) -> i64 {
        self.end
            .saturating_sub(self.committed.map_or(self.start, |it| it.offset))
    }
}

pub(super) fn offsets(group: &str, rows: &[Progress], is_verbose: bool) -> String {
    let mut table = Table::new(rows);
    table.fixed("GROUP", widest(15, [&group.to_owned()]), |_| group);
    table.fitted("TOPIC", 15, |row| &row.partition.topic);
    table.fixed("PARTITION", 10, |row| row.partition.partition);
    if is_verbose {
        table.fixed("CURRENT-OFFSET", 15, |row| {
            or_missing(row.committed.map(|it| it.offset))
        });
        table.fixed("LEADER-EPOCH", 15, |row| {
            or_missing(row.committed.and_then(|it| it.leader_epoch))
        });
        table.fixed("LOG-END-OFFSET", 15, |row| row.end);
    }
    table.fixed("OFFSET-LAG", if is_verbose { 15 } else { 0 }, Progress::lag);
    table.text("", "\n")
}

/// `ACTIVE: 0:[0,1]; 1:[2]; STANDBY: 1:[0]; `, with `prefix` in front of each role.
fn tasks(prefix: &str, assignment: &Assignment) -> String {
    let roles = [
        ("ACTIVE", &assignment.active_tasks),
        ("STANDBY", &assignment.standby_tasks),
        ("WARMUP", &assignment.warmup_tasks),
    ];
    let mut text = String::new();
    for (role, tasks) in roles.iter().filter(|(_, tasks)| !tasks.is_empty()) {
        let _ = write!(text, "{prefix}{role}: ");
        for of_one in *tasks {
            let _ = write!(
                text,
                "{}:[{}]; ",
                of_one.subtopology_id,
                joined(&of_one.partitions)
            );
        }
    }
    text
}

pub(super) fn members(group: &Group, is_verbose: bool) -> String {
    let described = &group.described;
    let mut table = Table::new(&described.members);
    table.fitted("GROUP", 15, |_| group.id());
    if is_verbose {
        table.fixed("TARGET-ASSIGNMENT-EPOCH", 25, |_| {
            described.assignment_epoch
        });
        table.fixed("TOPOLOGY-EPOCH", 14, |_| {
            or_missing(described.topology.as_ref().map(|it| it.epoch))
        });
    }
    table.fitted("MEMBER", 15, |member| member.member_id.as_str());
    if is_verbose {
        table.fixed("MEMBER-PROTOCOL", 15, |member| {
            if member.is_classic {
                "classic"
            } else {
                "streams"
            }
        });
        table.fixed("MEMBER-EPOCH", 15, |member| member.member_epoch);
    }
    table.fitted("PROCESS", 15, |member| member.process_id.as_str());
    table.fitted("CLIENT-ID", 15, |member| member.client_id.as_str());
    table.fixed("ASSIGNMENTS", 0, |member| {
        if is_verbose {
            tasks("", &member.assignment) + &tasks("TARGET-", &member.target_assignment)
        } else {
            tasks("", &member.assignment)
        }
    });
    table.text("", "\n")
}

pub(super) fn state(group: &Group, is_verbose: bool) -> String {
    let NodeInfo { id, host, port, .. } = &group.coordinator;
    let mut table = Table::new(std::slice::from_ref(&group.described));
    table.fitted("GROUP", 15, |_| group.id());
    table.fitted("COORDINATOR (ID)", 25, |_| format!("{host}:{port} ({id})"));
    table.fitted("ASSIGNOR", 15, |it| {
        it.assignor_name.as_deref().unwrap_or_default()
    });
    table.fixed("STATE", 25, |_| group.state());
    if is_verbose {
        table.fixed("GROUP-EPOCH", 15, |it| it.group_epoch);
        table.fixed("TARGET-ASSIGNMENT-EPOCH", 25, |it| it.assignment_epoch);
    }
    table.fixed("#MEMBERS", 0, |it| it.members.len());
    table.text("", "\n")
}
