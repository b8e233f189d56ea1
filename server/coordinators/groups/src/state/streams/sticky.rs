//! The `sticky` assignor computes the next target assignment from the previous one and the members' local state.
//!
//! Active tasks are spread so that no member has two more than another, and stay with their member or go to one that
//! has their state. Standbys follow by the same preferences. No process gets a task twice. As in Apache Kafka 4.4,
//! there are no warm-up tasks, and racks and tags are ignored.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::topics::ConfiguredSubtopology;
use crate::topology::{SubtopologyId, TaskId, TaskOffsets, Tasks};

/// A member, for the assignor.
pub(super) struct Candidate<'a> {
    /// Members of one process share a state directory.
    pub(super) process_id: &'a str,
    /// The active tasks of the member's previous target.
    pub(super) active: &'a Tasks,
    /// The standby tasks of the member's previous target.
    pub(super) standby: &'a Tasks,
    /// The changelog offsets that the member has reported for its local state.
    pub(super) offsets: &'a TaskOffsets,
}

/// The target of one member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Assigned {
    pub(super) active: Tasks,
    pub(super) standby: Tasks,
}

/// Computes each member's target, in the order of `members`. With too few processes there are fewer standbys.
pub(super) fn assign(
    subtopologies: &BTreeMap<SubtopologyId, ConfiguredSubtopology>,
    members: &[Candidate<'_>],
    standby_replicas: i32,
) -> Vec<Assigned> {
    if members.is_empty() {
        return Vec::new();
    }
    let mut tasks = tasks_with_history(subtopologies, members);
    let mut loads = Loads::new(members);
    // Tasks with the same partition often read the same keys, so they are kept or given up together.
    let mut by_partition = Vec::from_iter(0..tasks.len());
    by_partition.sort_by_key(|place| tasks[*place].partition);
    assign_active(&mut tasks, &by_partition, &mut loads);
    let replicas = usize::try_from(standby_replicas).unwrap_or(0);
    let replicas = replicas.min(loads.processes.len() - 1);
    if replicas > 0 {
        by_partition.retain(|place| tasks[*place].is_stateful);
        assign_standby(&mut tasks, &by_partition, &mut loads, replicas);
    }
    let mut assigned = vec![Assigned::default(); members.len()];
    for task in tasks {
        for (place, member) in task.holders.into_iter().enumerate() {
            let Assigned { active, standby } = &mut assigned[member];
            let role = if place == 0 { active } else { standby };
            role.insert((Arc::clone(task.subtopology), task.partition));
        }
    }
    assigned
}

/// A task with its previous and new owners. Members are identified by their index.
struct Task<'a> {
    subtopology: &'a SubtopologyId,
    partition: i32,
    is_stateful: bool,
    former_active: Option<usize>,
    copies: Vec<StateCopy>,
    /// The members that get the task: the active owner first, then the standbys.
    holders: Vec<usize>,
}

/// A member that has a task's state, from a standby or from before a restart.
struct StateCopy {
    member: usize,
    is_standby: bool,
    offset: i64,
}

/// All tasks, in the order of subtopology and partition.
fn tasks_with_history<'a>(
    subtopologies: &'a BTreeMap<SubtopologyId, ConfiguredSubtopology>,
    members: &[Candidate<'_>],
) -> Vec<Task<'a>> {
    let mut tasks = Vec::new();
    let mut places = BTreeMap::new();
    for (id, subtopology) in subtopologies {
        let first = tasks.len();
        tasks.extend((0..subtopology.tasks).map(|partition| Task {
            subtopology: id,
            partition,
            is_stateful: subtopology.is_stateful,
            former_active: None,
            copies: Vec::new(),
            holders: Vec::new(),
        }));
        places.insert(id, first..tasks.len());
    }
    let place_of = |(id, partition): &TaskId| {
        places
            .get(id)?
            .clone()
            .nth(usize::try_from(*partition).ok()?)
    };
    for (member, candidate) in members.iter().enumerate() {
        for place in candidate.active.iter().filter_map(place_of) {
            tasks[place].former_active = Some(member);
        }
        let on_disk = candidate.offsets.keys();
        let on_disk = on_disk.filter(|task| !candidate.standby.contains(task));
        let standby = candidate.standby.iter().map(|task| (task, true));
        for (task, is_standby) in standby.chain(on_disk.map(|task| (task, false))) {
            if let Some(place) = place_of(task) {
                let offset = candidate.offsets.get(task).copied().unwrap_or(0);
                tasks[place].copies.push(StateCopy {
                    member,
                    is_standby,
                    offset,
                });
            }
        }
    }
    tasks
}

fn assign_active(tasks: &mut [Task<'_>], by_partition: &[usize], loads: &mut Loads) {
    let mut quota = Quota::new(tasks.len(), &loads.of_member);
    for &place in by_partition {
        let task = &mut tasks[place];
        let former = task.former_active;
        if let Some(member) = former.filter(|member| quota.has_room(loads.of_member[*member])) {
            loads.give(task, member, &mut quota);
        }
    }
    for &place in by_partition {
        let task = &mut tasks[place];
        if task.holders.is_empty()
            && let Some(member) = loads.with_best_copy(task, &quota)
        {
            loads.give(task, member, &mut quota);
        }
    }
    // A full process stays full, so it is set aside and skipped only once.
    let mut full = Vec::new();
    for task in tasks.iter_mut().filter(|task| task.holders.is_empty()) {
        while let Some(&(load, process)) = loads.by_load.first() {
            let member = loads.least_loaded_member(process);
            if let Some(member) = member.filter(|member| quota.has_room(loads.of_member[*member])) {
                loads.give(task, member, &mut quota);
                break;
            }
            loads.by_load.pop_first();
            full.push((load, process));
        }
    }
    loads.by_load.extend(full);
}

fn assign_standby(tasks: &mut [Task<'_>], stateful: &[usize], loads: &mut Loads, replicas: usize) {
    let mut quota = Quota::new(tasks.len() + stateful.len() * replicas, &loads.of_member);
    // Iterate in reverse. The last tasks are the ones that were moved, and their former owners should get the standby
    // while they still have quota.
    for &place in stateful.iter().rev() {
        let task = &mut tasks[place];
        for _ in 0..replicas {
            let former = task.former_active;
            let former = former.filter(|member| loads.can_take(task, *member, &quota));
            let Some(member) = former.or_else(|| loads.with_best_copy(task, &quota)) else {
                break;
            };
            loads.give(task, member, &mut quota);
        }
    }
    for task in tasks.iter_mut().rev().filter(|task| task.is_stateful) {
        for _ in task.holders.len()..=replicas {
            let mut processes = loads.by_load.iter().map(|(_, process)| *process);
            let process = processes.find(|process| !loads.holds(*process, task));
            if let Some(member) = process.and_then(|process| loads.least_loaded_member(process)) {
                loads.give(task, member, &mut quota);
            }
        }
    }
}

/// An even share: every member may have `each` tasks, and `spare` members one more.
struct Quota {
    each: usize,
    spare: usize,
}

impl Quota {
    /// Computes the quota for `tasks` in total. `members` has the number of tasks that each member already holds.
    fn new(tasks: usize, members: &[usize]) -> Self {
        let each = tasks / members.len();
        let above = members.iter().filter(|count| **count > each).count();
        let spare = (tasks % members.len()).saturating_sub(above);
        Quota { each, spare }
    }

    fn has_room(&self, count: usize) -> bool {
        count < self.each + usize::from(self.spare > 0)
    }
}

/// How many tasks each member and each process has got so far.
struct Loads {
    of_member: Vec<usize>,
    process_of: Vec<usize>,
    processes: Vec<Process>,
    /// The load and the index of each process, least loaded first.
    by_load: BTreeSet<(u64, usize)>,
}

#[derive(Default)]
struct Process {
    tasks: u64,
    /// The number of tasks and the index of each member, least loaded first.
    members: BTreeSet<(usize, usize)>,
}

impl Process {
    /// Tasks per member, as a fixed-point number with 32 fractional bits.
    fn load(&self) -> u64 {
        (self.tasks << 32) / self.members.len() as u64
    }
}

impl Loads {
    fn new(members: &[Candidate<'_>]) -> Self {
        let mut places = BTreeMap::new();
        let (mut processes, mut process_of) = (Vec::new(), Vec::new());
        for (member, candidate) in members.iter().enumerate() {
            let place = *places.entry(candidate.process_id).or_insert_with(|| {
                processes.push(Process::default());
                processes.len() - 1
            });
            processes[place].members.insert((0, member));
            process_of.push(place);
        }
        Loads {
            of_member: vec![0; members.len()],
            process_of,
            by_load: (0..processes.len()).map(|process| (0, process)).collect(),
            processes,
        }
    }

    fn give(&mut self, task: &mut Task<'_>, member: usize, quota: &mut Quota) {
        task.holders.push(member);
        let (count, place) = (self.of_member[member], self.process_of[member]);
        if count == quota.each {
            quota.spare = quota.spare.saturating_sub(1);
        }
        self.of_member[member] += 1;
        let process = &mut self.processes[place];
        self.by_load.remove(&(process.load(), place));
        process.tasks += 1;
        process.members.remove(&(count, member));
        process.members.insert((count + 1, member));
        self.by_load.insert((process.load(), place));
    }

    fn least_loaded_member(&self, process: usize) -> Option<usize> {
        Some(self.processes[process].members.first()?.1)
    }

    fn holds(&self, process: usize, task: &Task<'_>) -> bool {
        let mut holders = task.holders.iter();
        holders.any(|member| self.process_of[*member] == process)
    }

    fn can_take(&self, task: &Task<'_>, member: usize, quota: &Quota) -> bool {
        quota.has_room(self.of_member[member]) && !self.holds(self.process_of[member], task)
    }

    /// Picks a member that has the task's state and can take the task. It prefers a former standby, then the member
    /// with the least to restore, then the least loaded.
    fn with_best_copy(&self, task: &Task<'_>, quota: &Quota) -> Option<usize> {
        let copies = task.copies.iter();
        let copies = copies.filter(|copy| self.can_take(task, copy.member, quota));
        let best = copies.min_by_key(|copy| {
            let load = self.processes[self.process_of[copy.member]].load();
            let state = Reverse((copy.is_standby, copy.offset));
            (state, load, self.of_member[copy.member])
        });
        Some(best?.member)
    }
}
