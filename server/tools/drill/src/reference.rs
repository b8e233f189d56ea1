//! The two runs without faults, which show what the application writes, which requests it sends, and how slow it is.
//!
//! The first run gets the input at once, and the second in two parts, so that output that depends on batching differs.
//! The second starts while the first application still runs, which shows whether scenarios can run side by side.

use std::cell::Cell;
use std::time::Duration;

use anyhow::Result;

use crate::arguments::DrillArguments;
use crate::commit_timer::CommitTimer;
use crate::identity::{Field, stable_and_changing};
use crate::input::{Input, PARTS, Record, share};
use crate::kill_evidence::KillEvidence;
use crate::pace::{CLIENT_INTERVAL, Pace, Timing, Yield};
use crate::report::Row;
use crate::requests::Habits;
use crate::run::{CHECK_INTERVAL, Halt, MISSED, Run};
use crate::scenario::NO_FAULT;
use crate::verdict::{
    Comparison, Course, Delivery, Evidence, Expected, Verdict, keys_in_one_partition, verdict,
    words,
};

pub(crate) struct Reference {
    pub(crate) expected: Expected,
    pub(crate) records: Vec<Record>,
    /// The output topics that have records.
    pub(crate) topics: Vec<String>,
    pub(crate) habits: Habits,
    pub(crate) pace: Pace,
    pub(crate) has_input: bool,
    /// Knows nothing unless the commits are rare. Frequent ones follow the input, or are soon learnt.
    pub(crate) commit_timer: CommitTimer,
    /// A low estimate of the time that the application takes to store a record.
    pub(crate) time_for_record: Duration,
    /// Whether the application committed before it was shut down.
    pub(crate) has_timely_commit: bool,
    pub(crate) can_run_side_by_side: bool,
    /// Whether `--check` fails before the application has run. Only then can it show state that is left over.
    pub(crate) has_strict_check: bool,
    /// Whether `--check` has failed in a scenario.
    pub(crate) has_check_failed: Cell<bool>,
    /// What the kills at commits have shown, in all runs so far.
    pub(crate) kill_evidence: Cell<KillEvidence>,
    pub(crate) notes: Vec<String>,
}

/// What is kept of a run without faults.
struct Sample {
    records: Vec<Record>,
    output: Vec<Delivery>,
    habits: Habits,
    timing: Timing,
}

pub(crate) const LEFT_OVER: &str = "--check passes before the application has run, so an earlier run has left its \
    result behind; clear it with --reset";

/// Like [`play`], but lets the application finish the first part on its own, as in a scenario. If it writes one record
/// for each that it reads, their number shows that no timer holds any back, and the commit need not be awaited.
async fn play_in_parts(run: &mut Run<'_>, is_one_to_one: bool) -> Result<(), Halt> {
    run.feed(1).await?;
    let fed = run.fed.ends.values().sum::<i64>() as usize;
    let has_all = |run: &Run<'_>| is_one_to_one && run.seen.records().count() >= fed;
    run.wait(|run| has_all(run) || run.pace.is_ready(run.standing()))
        .await?;
    play(run, false).await
}

/// Feeds the input, and waits for all output. With `trusts_check`, a check that soon passes is enough, and no commit
/// is awaited.
async fn play(run: &mut Run<'_>, trusts_check: bool) -> Result<(), Halt> {
    run.feed(PARTS).await?;
    loop {
        run.check_if_due().await?;
        run.pace.may_commit = !run.log.groups.is_empty() && !run.input.is_empty();
        let count = run.seen.records().count();
        let result = if !run.is_checked() || (count == 0 && !run.arguments.output.is_empty()) {
            Yield::Nothing
        } else if run.arguments.check.is_none() && count < run.input.count() {
            Yield::Part
        } else {
            Yield::Plenty
        };
        let (now, timing) = (run.standing(), run.pace.timing);
        if trusts_check && run.is_checked() && timing.storing < CLIENT_INTERVAL {
            return Ok(());
        }
        if run.input.is_empty() && timing.duration > timing.startup + run.pace.timeout {
            let reason =
                "the application keeps writing; give it a fixed set of records, or raise --timeout";
            return Err(Halt::Failed(anyhow::Error::msg(reason)));
        }
        if run.has_finished() || run.pace.is_reference_over(now, result) {
            let has_read = now.is_committed || now.is_fetched;
            return has_read
                .then_some(())
                .ok_or_else(|| Halt::Stuck(run.stall()));
        }
        run.tick().await?;
    }
}

async fn sample(run: &mut Run<'_>) -> Result<Sample, Halt> {
    let timing = run.pace.timing;
    // Some applications write their last records, or commit, only when they shut down.
    if !run.seen.is_committed {
        run.stop().await?;
    }
    let unusable = |text: String| Err(Halt::Failed(anyhow::Error::msg(text)));
    let records = Vec::from_iter(run.seen.records().cloned());
    if records.is_empty() && !run.arguments.output.is_empty() {
        let written = Vec::from_iter(run.log.habits.written.keys().map(String::as_str));
        return unusable(match &written[..] {
            [] => "the application wrote nothing; if it keeps state between runs, clear that with --reset".to_owned(),
            _ => format!("--output has no committed records; the application wrote to {}", written.join(", ")),
        });
    }
    if !run.is_checked() {
        return unusable("--check fails even without faults".to_owned());
    }
    let mut fields = run.arguments.id.iter();
    if let Some(field) = fields.find(|field| records.iter().all(|it| field.of(it).is_none())) {
        return unusable(format!("no output record has the field of --id {field}"));
    }
    Ok(Sample {
        records,
        output: run.seen.output(),
        habits: run.log.habits.clone(),
        timing,
    })
}

/// Names the fields in which two outputs differ, and what to do about it. `--id` would leave those fields out of the
/// comparison, so it is not suggested if one looks like a result.
pub(crate) fn id_advice(first: &[&Record], second: &[&Record]) -> String {
    const RESET: &str = "if the application keeps state between runs, clear that with --reset";
    let (stable, changing) = stable_and_changing([first, second]);
    let options = Vec::from_iter(stable.iter().map(|field| format!("--id {field}"))).join(" ");
    let names = Vec::from_iter(changing.iter().map(Field::to_string)).join(", ");
    if changing.iter().any(|field| field.is_amount(first)) {
        format!(
            "differ in {names}; {RESET}; use --id only to leave out what is no part of the result"
        )
    } else if stable.is_empty() || changing.is_empty() {
        format!("differ; {RESET}; otherwise name what identifies a record with --id")
    } else {
        format!(
            "differ in {names}; {RESET}; otherwise name what identifies a record, such as {options}"
        )
    }
}

fn difference(first: &Sample, second: &Sample) -> String {
    let [a, b] = [first, second].map(|it| Vec::from_iter(&it.records));
    if a.len() == b.len() {
        return format!("two runs without faults {}", id_advice(&a, &b));
    }
    format!(
        "two runs without faults wrote {} and {} records; if the application keeps state between runs, clear that \
         with --reset, and if its output depends on timing, judge it with --check",
        a.len(),
        b.len()
    )
}

/// Takes the `timing` of the second run, in which the first part of the input has borne one-off costs, such as connecting
/// to a database. An input too small to have a first part gives no estimate.
fn time_for_record(timing: Timing, input_records: usize) -> Duration {
    if share(input_records, 0..1).is_empty() {
        return Duration::ZERO;
    }
    let timed_records = share(input_records, 1..PARTS).len();
    timing.storing.saturating_sub(CHECK_INTERVAL) / timed_records as u32
}

impl Reference {
    /// Makes the two runs. The inner error is the report's row if they give no reference.
    pub(crate) async fn take(
        arguments: &DrillArguments,
        input: &Input,
        wants_side_by_side: bool,
    ) -> Result<Result<Self, Box<Row>>> {
        let mut pace = Pace {
            timeout: Duration::from_secs(arguments.timeout.into()),
            timing: Timing::default(),
            may_commit: !input.is_empty(),
            commits_rarely: false,
            has_had_grace: false,
        };
        let mut run = Run::new(arguments, input, pace).await?;
        run.run_check().await?;
        let has_strict_check = !run.is_checked();
        if let Err(halt) = play(&mut run, has_strict_check && arguments.output.is_empty()).await {
            return Ok(Err(halted(&mut run, halt).await));
        }
        pace = run.pace;
        let is_one_to_one = run.seen.records().count() == input.count();
        let mut beside = None;
        if wants_side_by_side {
            let mut second = Run::new(arguments, input, pace).await?;
            second.must_not_crash = true;
            let played = play_in_parts(&mut second, is_one_to_one).await;
            beside = played.is_ok().then_some(second);
        }
        let first = match sample(&mut run).await {
            Ok(sample) => sample,
            Err(halt) => return Ok(Err(halted(&mut run, halt).await)),
        };
        drop(run);

        let can_run_side_by_side = beside.is_some();
        let (mut run, played) = match beside {
            Some(run) => (run, Ok(())),
            None => {
                let mut run = Run::new(arguments, input, pace).await?;
                run.run_check().await?;
                anyhow::ensure!(!(has_strict_check && run.is_checked()), LEFT_OVER);
                let played = play_in_parts(&mut run, is_one_to_one).await;
                (run, played)
            }
        };
        let mut commit_timer = CommitTimer::default();
        commit_timer.learn(run.log.recent_commits(), &run.log.first_times);
        let has_timely_commit = !run.log.commits.is_empty();
        let sampled = match played {
            Ok(()) => sample(&mut run).await,
            Err(halt) => Err(halt),
        };
        let second = match sampled {
            Ok(sample) => sample,
            Err(halt) => return Ok(Err(halted(&mut run, halt).await)),
        };
        let Some(mut expected) = Expected::of(&first.output, &second.output) else {
            let mut row = halted(
                &mut run,
                Halt::Failed(anyhow::Error::msg(difference(&first, &second))),
            )
            .await;
            if let Some((failure, expected)) = row
                .failure
                .as_mut()
                .zip(Expected::of(&first.output, &first.output))
            {
                failure.records = expected.compare(&second.output);
            }
            return Ok(Err(row));
        };
        pace.timing = first.timing.slowest(second.timing);
        let mut habits = second.habits;
        habits.apis.extend(first.habits.apis);
        pace.may_commit = habits.commit_api().is_some() && !input.is_empty();
        pace.commits_rarely = arguments.output.is_empty() && commit_timer.is_slow();
        let has_records = |topic: &&String| first.output.iter().any(|it| it.item.topic == **topic);
        let input_records = input.0.iter().flat_map(|topic| &topic.records);
        expected.input_words = input_records.map(|it| words(&it.value)).collect();
        let mut reference = Self {
            expected,
            records: first.records,
            topics: arguments
                .output
                .iter()
                .filter(has_records)
                .cloned()
                .collect(),
            habits,
            pace,
            has_input: !input.is_empty(),
            commit_timer: Some(commit_timer)
                .filter(CommitTimer::is_slow)
                .unwrap_or_default(),
            time_for_record: time_for_record(second.timing, input.count()),
            has_timely_commit,
            can_run_side_by_side,
            has_strict_check,
            has_check_failed: Cell::new(false),
            kill_evidence: Cell::default(),
            notes: Vec::new(),
        };
        if arguments.ordered {
            reference.choose_ordered_keys(input, &first.output)?;
        }
        reference.add_notes(arguments, wants_side_by_side);
        for output in [&first.output, &second.output] {
            let found = reference.expected.compare(output);
            let evidence = Evidence {
                course: Course::Completed,
                has_moved_on: true,
                has_check_failed: false,
                has_other_output: false,
            };
            let verdict = verdict(arguments.expect, &found, evidence);
            if verdict.is_broken() {
                let mut row = Row::of(&NO_FAULT, verdict, &found, None);
                row.explain(&NO_FAULT, &mut run, 0, found).await;
                return Ok(Err(Box::new(row)));
            }
        }
        Ok(Ok(reference))
    }

    /// The order of a key is judged if both its input and its output are in one partition.
    fn choose_ordered_keys(&mut self, input: &Input, output: &[Delivery]) -> Result<()> {
        let mut keys = keys_in_one_partition(output);
        if let Some(ordered) = input.ordered_keys() {
            keys.retain(|(_, key)| ordered.contains(key));
        }
        anyhow::ensure!(
            !keys.is_empty(),
            "--ordered cannot be judged: no key has its input in one partition and its output in one partition"
        );
        let is_skipped = |it: &&Delivery| !keys.contains(&(it.item.topic.clone(), it.key.clone()));
        if let count @ 1.. = output.iter().filter(is_skipped).count() {
            self.notes.push(format!(
                "The order of {count} records is not judged, because their keys are not in one partition of the \
                 input and one of the output."
            ));
        }
        self.expected.ordered = keys;
        Ok(())
    }

    fn add_notes(&mut self, arguments: &DrillArguments, wants_side_by_side: bool) {
        if let count @ 1.. = self.expected.ambiguous() {
            self.notes.push(format!(
                "{count} output records look like an earlier one, so a duplicate can hide a loss. Make the input \
                 records distinct, or tell them apart with --id."
            ));
        }
        for topic in arguments
            .output
            .iter()
            .filter(|it| !self.topics.contains(it))
        {
            self.notes.push(format!(
                "Without faults, the application writes nothing to {topic}."
            ));
        }
        if wants_side_by_side && !self.can_run_side_by_side {
            let note = "The scenarios ran one at a time, because the application failed beside a copy of itself.";
            self.notes.push(note.to_owned());
        }
        if arguments.check.is_some() && !self.has_strict_check {
            let note = "--check passed before the application had run. If it saw an earlier result, it can miss a \
                        loss: clear that result with --reset.";
            self.notes.push(note.to_owned());
        }
    }
}

async fn halted(run: &mut Run<'_>, halt: Halt) -> Box<Row> {
    let (verdict, reason) = match halt {
        Halt::Stuck(reason) => (Verdict::Stuck, reason),
        Halt::Missed => (Verdict::NotJudged, MISSED.to_owned()),
        Halt::NotReached(reason) => (Verdict::NotJudged, reason.to_owned()),
        Halt::Failed(error) => (Verdict::NotJudged, format!("{error:#}")),
    };
    let mut row = Row::of(&NO_FAULT, verdict, &Comparison::default(), Some(reason));
    row.explain(&NO_FAULT, run, 0, Comparison::default()).await;
    Box::new(row)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_for_a_record_leaves_out_the_first_part_and_the_wait_for_the_check() {
        let millis = |storing, input_records| {
            let timing = Timing {
                storing: Duration::from_millis(storing),
                ..Timing::default()
            };
            time_for_record(timing, input_records).as_millis()
        };
        assert_eq!(millis(6500, 20), 400);
        assert_eq!([millis(400, 4), millis(3000, 3), millis(3000, 0)], [0; 3]);
    }
}
