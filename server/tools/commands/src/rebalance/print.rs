//! Prints the plan.

use std::collections::BTreeMap;
use std::io::{self, Write};

use super::Move;
use super::plan::{Broker, BrokerState};
use super::survey::Survey;
use crate::lists::joined;
use crate::table::Table;
use crate::table::size;

/// The replicas, leaders and bytes on one broker.
#[derive(Debug, Clone, Copy, Default)]
struct Share {
    replicas: u64,
    leaders: u64,
    bytes: u64,
}

/// Prints the moves, what each broker has before and after them, and a summary.
pub(super) fn plan(
    survey: &Survey,
    targets: &[Vec<i32>],
    moves: &[Move],
    is_executed: bool,
    out: &mut dyn Write,
) -> io::Result<()> {
    if !moves.is_empty() {
        let mut table = Table::new(moves);
        table.column("PARTITION", |it| &it.name);
        table.column("FROM", |it| joined(&it.from));
        table.column("TO", |it| joined(&it.to));
        table.column("COPIES", |it| match it {
            _ if it.under_way.is_none() && it.added().next().is_none() => "nothing".to_owned(),
            _ if it.is_started() => format!("{} (under way)", size(it.bytes_to_copy())),
            _ => size(it.bytes_to_copy()),
        });
        print_table(&table, out)?;
    }
    brokers(survey, targets, out)?;
    let is_cordoned = |broker: &&Broker| broker.state == BrokerState::Cordoned;
    for Broker { id, .. } in survey.brokers.iter().filter(is_cordoned) {
        writeln!(
            out,
            "Broker {id} is cordoned: it receives no replicas, and its partitions are not moved."
        )?;
    }
    let offline = survey.partitions.iter().filter(|it| it.is_offline).count();
    if offline > 0 {
        writeln!(
            out,
            "{offline} partition(s) have no leader or have an offline replica, and are not moved."
        )?;
    }
    let tasks = tasks(survey, moves);
    if tasks.is_empty() {
        return writeln!(out, "Nothing to do.");
    }
    writeln!(out, "Plan: {}.", tasks.join("; "))?;
    if !is_executed {
        writeln!(out, "Add --execute to apply this plan.")?;
    }
    Ok(())
}

/// A warning for each topic in which the plan changes the number of replicas that can be in sync to less than its
/// `min.insync.replicas`.
pub(super) fn min_isr_warnings(survey: &Survey, targets: &[Vec<i32>]) -> Vec<String> {
    let mut below = BTreeMap::new();
    for (partition, target) in survey.partitions.iter().zip(targets) {
        let can_be_in_sync = |id: &&i32| !partition.observers.contains(id);
        let [before, after] =
            [&partition.replicas, target].map(|ids| ids.iter().filter(can_be_in_sync).count());
        let topic = &partition.name.topic;
        if let Some(&min_isr) = survey.min_isrs.get(topic)
            && after != before
            && after < min_isr
        {
            below.insert(topic, (after, min_isr));
        }
    }
    let warnings = below.into_iter().map(|(topic, (replicas, min_isr))| {
        format!(
            "Warning: {topic} has min.insync.replicas={min_isr}, but will have at most {replicas} in-sync replica(s). \
             A write with acks=all will need all of them, and be stored on no more."
        )
    });
    warnings.collect()
}

/// A warning for each internal topic that a drain leaves with fewer replicas.
pub(super) fn drain_warnings(survey: &Survey, targets: &[Vec<i32>]) -> Vec<String> {
    let mut lowered = BTreeMap::new();
    for (partition, target) in survey.partitions.iter().zip(targets) {
        if partition.follows_cluster_size && target.len() < partition.replicas.len() {
            lowered.insert(&partition.name.topic, target.len());
        }
    }
    let warnings = lowered.into_iter().map(|(topic, replicas)| {
        let min_isr = survey.min_isrs.get(topic).unwrap_or(&1);
        format!(
            "Warning: {topic} will have only {replicas} replica(s). It now has min.insync.replicas={min_isr}. \
             If the cluster grows again, add replicas with --replication-factor."
        )
    });
    warnings.collect()
}

fn tasks(survey: &Survey, moves: &[Move]) -> Vec<String> {
    let mut tasks = Vec::new();
    let bytes_of = |moves: &[&Move]| size(moves.iter().map(|one| one.bytes_to_copy()).sum());
    let (resized, moved): (Vec<_>, Vec<_>) = moves.iter().partition(|one| one.changes_factor());
    if !resized.is_empty() {
        let (partitions, bytes) = (resized.len(), bytes_of(&resized));
        tasks.push(format!(
            "change the replication factor of {partitions} partition(s), which copies {bytes}"
        ));
    }
    let copies = moved.iter().filter(|one| !one.only_reorders()).count();
    if copies > 0 {
        let replicas: usize = moved.iter().map(|one| one.added().count()).sum();
        let bytes = bytes_of(&moved);
        tasks.push(format!(
            "move {replicas} replica(s) of {copies} partition(s), {bytes}"
        ));
    }
    let mut elections = survey.wrongly_led.clone();
    let newly_led = moves.iter().filter(|it| it.from.first() != it.to.first());
    elections.extend(newly_led.map(|it| it.name.clone()));
    if !elections.is_empty() {
        tasks.push(format!("change {} leader(s)", elections.len()));
    }
    if survey.has_leftover_rates || !survey.leftovers.topics.is_empty() {
        tasks.push("remove the throttles of an earlier run".to_owned());
    }
    tasks
}

fn brokers(survey: &Survey, targets: &[Vec<i32>], out: &mut dyn Write) -> io::Result<()> {
    let mut shares: BTreeMap<i32, [Share; 2]> = BTreeMap::new();
    for (partition, target) in survey.partitions.iter().zip(targets) {
        for (when, replicas) in [&partition.replicas, target].into_iter().enumerate() {
            for (position, id) in replicas.iter().enumerate() {
                let share = &mut shares.entry(*id).or_default()[when];
                share.replicas += 1;
                share.leaders += u64::from(position == 0);
                share.bytes += partition.bytes;
            }
        }
    }
    let change = |broker: &Broker, text: fn(Share) -> String| match shares
        .get(&broker.id)
        .copied()
        .unwrap_or_default()
        .map(text)
    {
        [before, after] if before == after => before,
        [before, after] => format!("{before} -> {after}"),
    };
    let mut table = Table::new(&survey.brokers);
    table.column("BROKER", |it| it.id);
    table.column("RACK", |it| it.rack.as_deref().unwrap_or("-"));
    table.column("REPLICAS", |it| {
        change(it, |share| share.replicas.to_string())
    });
    table.column("LEADERS", |it| {
        change(it, |share| share.leaders.to_string())
    });
    table.column("SIZE", |it| change(it, |share| size(share.bytes)));
    print_table(&table, out)
}

fn print_table<Row>(table: &Table<'_, Row>, out: &mut dyn Write) -> io::Result<()> {
    for line in table.text("", "\n").lines() {
        writeln!(out, "{}", line.trim_end())?;
    }
    writeln!(out)
}
