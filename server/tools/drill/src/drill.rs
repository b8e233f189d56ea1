//! The whole drill: the reference, and then the scenarios side by side.

use std::io::{IsTerminal as _, Write as _};
use std::num::NonZero;
use std::pin::pin;

use anyhow::{Result, ensure};
use futures_util::StreamExt as _;
use futures_util::future::{Either, OptionFuture, select};
use futures_util::stream::FuturesUnordered;
use tokio::sync::Semaphore;

use crate::arguments::DrillArguments;
use crate::blind_spots::blind_spots;
use crate::cause::History;
use crate::child::until_dropped_have_ended;
use crate::input::{Input, PARTS};
use crate::judge::Judge;
use crate::kill_evidence::Repeats;
use crate::reference::{LEFT_OVER, Reference};
use crate::report::{HELD, Report, Row};
use crate::run::{Halt, MISSED, Run};
use crate::scenario::{SCENARIOS, Scenario, Step};
use crate::steps::{Doubt, Performer, check_reachable};
use crate::verdict::{Comparison, Course, Verdict};

/// A run mostly waits. With two cores, all runs of a drill overlap.
const JOBS_PER_CORE: usize = 8;

/// One line on a terminal, which is rewritten as the drill goes on, and erased at its end.
struct Status;

impl Status {
    fn show(&self, text: &str) {
        let mut stderr = std::io::stderr().lock();
        if stderr.is_terminal() {
            // The drill is worth finishing even if its progress cannot be shown.
            let _ = write!(stderr, "\r\x1b[K{text}");
        }
    }
}

impl Drop for Status {
    fn drop(&mut self) {
        self.show("");
    }
}

/// Runs the drill until it ends, or until `interruption` gives the number of a signal. All its processes have ended when
/// this returns. The program must be `highwater` itself.
pub async fn drill(arguments: &DrillArguments, interruption: impl Future<Output = u8>) -> Report {
    let mut report = Report::new(arguments);
    tokio::select! {
        filled = Box::pin(fill(arguments, &mut report)) => {
            report.error = filled.err().map(|error| format!("{error:#}"));
        }
        signal = interruption => report.interrupted_by = Some(signal),
    }
    let place = |row: &Row| {
        SCENARIOS
            .iter()
            .position(|scenario| scenario.name == row.scenario)
    };
    report.scenarios.sort_by_key(place);
    until_dropped_have_ended().await;
    report
}

async fn fill(arguments: &DrillArguments, report: &mut Report) -> Result<()> {
    let status = Status;
    let is_chosen = |it: &&Scenario| {
        arguments.scenario.is_empty() || arguments.scenario.iter().any(|name| name == it.name)
    };
    let chosen = Vec::from_iter(SCENARIOS.iter().filter(is_chosen));
    let jobs = jobs(arguments)?;
    let is_parallel = jobs > 1 && chosen.len() > 1;
    let input = if arguments.input.is_empty() {
        Input(Vec::new())
    } else {
        Input::read(arguments).await?
    };
    status.show("Running the application twice without faults");
    report.input_records = input.count();
    let mut reference = match Box::pin(Reference::take(arguments, &input, is_parallel)).await? {
        Ok(reference) => reference,
        Err(row) => {
            report.scenarios.push(*row);
            return Ok(());
        }
    };
    report.output_records = (!arguments.output.is_empty()).then(|| reference.expected.count());
    report.notes = std::mem::take(&mut reference.notes);

    let jobs = Semaphore::new(if reference.can_run_side_by_side {
        jobs
    } else {
        1
    });
    let rows = chosen.iter().map(|scenario| async {
        let row = Box::pin(try_scenario(arguments, &input, &reference, scenario, &jobs)).await;
        row.unwrap_or_else(|error| {
            let reason = Some(format!("{error:#}"));
            Row::of(scenario, Verdict::NotJudged, &Comparison::default(), reason)
        })
    });
    let mut rows = FuturesUnordered::from_iter(rows);
    status.show(&format!("0 of {} scenarios are done", chosen.len()));
    while let Some(row) = rows.next().await {
        let (done, all) = (report.scenarios.len() + 1, chosen.len());
        status.show(&format!(
            "{done} of {all} scenarios are done; {}: {}",
            row.scenario, row.verdict
        ));
        report.scenarios.push(row);
    }
    if report.exit_code() == HELD {
        let untried = blind_spots(&input, &arguments.output, &reference.habits);
        report.notes.extend(untried);
    }
    Ok(())
}

fn jobs(arguments: &DrillArguments) -> Result<usize> {
    let has_shared_state = arguments.check.is_some() || arguments.reset.is_some();
    Ok(match arguments.jobs {
        Some(jobs) => {
            ensure!(
                jobs == 1 || !arguments.has_fixed_port(),
                "--jobs cannot be used with a fixed port"
            );
            jobs.into()
        }
        None if has_shared_state || arguments.has_fixed_port() => 1,
        None => JOBS_PER_CORE * std::thread::available_parallelism().map_or(1, NonZero::get),
    })
}

async fn try_scenario(
    arguments: &DrillArguments,
    input: &Input,
    reference: &Reference,
    scenario: &'static Scenario,
    jobs: &Semaphore,
) -> Result<Row> {
    let attempt = async |steps: Vec<Step>| {
        let _job = jobs.acquire().await?;
        Box::pin(attempt(arguments, input, reference, scenario, steps)).await
    };
    let is_reachable = |steps: &&[Step]| check_reachable(steps, reference).is_ok();
    let after_fetch = scenario.steps_after_fetch().filter(|_| reference.has_input);
    let without_output = scenario.steps_without_output(reference.pace.commits_rarely);
    let steps = without_output
        .filter(|_| reference.topics.is_empty())
        .or(Some(scenario.steps));
    let steps = steps.filter(is_reachable).or(after_fetch);
    let steps = steps.unwrap_or(scenario.steps);
    if let Err(Halt::NotReached(reason)) = check_reachable(steps, reference) {
        let reason = Some(reason.to_owned());
        return Ok(Row::of(
            scenario,
            Verdict::FaultNotReached,
            &Comparison::default(),
            reason,
        ));
    }
    let again = after_fetch.filter(|it| scenario.is_orderly() && *it != steps);
    let second = OptionFuture::from(again.map(|it| attempt(it.to_vec())));
    let is_broken =
        |first: &Result<(Row, bool)>| first.as_ref().is_ok_and(|(row, _)| row.verdict.is_broken());
    let (first, second) = join_unless(attempt(steps.to_vec()), second, is_broken).await;
    let (mut row, has_missed) = first?;
    if matches!(steps, [Step::KillAtCommits { .. }]) {
        let mut repeats = Repeats::new(reference.has_timely_commit);
        while row.has_shown_nothing()
            && let Some(spread) = repeats.next_spread(reference.kill_evidence.get())
        {
            row = attempt(vec![Step::KillAtCommits { spread }]).await?.0;
        }
    }
    if has_missed && row.verdict == Verdict::FaultNotReached && steps.contains(&Step::WarmUp) {
        // An application that filters may have output only for the part that the warm-up takes.
        let steps = steps.iter().filter(|step| **step != Step::WarmUp);
        row = attempt(steps.copied().collect()).await?.0;
    }
    if row.verdict == Verdict::FaultNotReached
        && Some(steps) == after_fetch
        && is_reachable(&scenario.steps)
    {
        // A client with one connection to the broker fetches nothing while its heartbeat is held.
        row = attempt(scenario.steps.to_vec()).await?.0;
    }
    // A time-out in one run must not hide the evidence from the other.
    if let Some(second) = second.filter(|_| !row.verdict.is_broken()) {
        let (second, _) = second?;
        if second.verdict.is_broken()
            || (second.verdict.needs_explaining() && !row.verdict.needs_explaining())
        {
            return Ok(second);
        }
    }
    Ok(row)
}

/// Awaits both futures, but drops the second if the result of the first `is_final`.
async fn join_unless<T>(
    first: impl Future<Output = T>,
    second: impl Future<Output = Option<T>>,
    is_final: impl Fn(&T) -> bool,
) -> (T, Option<T>) {
    match select(pin!(first), pin!(second)).await {
        Either::Left((first, _)) if is_final(&first) => (first, None),
        Either::Left((first, second)) => (first, second.await),
        Either::Right((second, first)) => (first.await, second),
    }
}

/// Makes one run. Also returns whether no request met the fault.
async fn attempt(
    arguments: &DrillArguments,
    input: &Input,
    reference: &Reference,
    scenario: &Scenario,
    steps: Vec<Step>,
) -> Result<(Row, bool)> {
    let mut run = Run::new(arguments, input, reference.pace).await?;
    run.pace.has_had_grace = arguments.output.is_empty() && reference.has_check_failed.get();
    if reference.has_strict_check {
        run.run_check().await?;
        ensure!(!run.is_checked(), LEFT_OVER);
    }
    let mut performer = Performer {
        run: &mut run,
        reference,
        mark: 0,
        doubt: None,
        spares_first_write: false,
    };
    let (performed, mark) = (performer.perform(&steps).await, performer.mark);
    let doubt = performer.doubt;
    let has_missed = matches!(performed, Err(Halt::Missed));
    let (course, reason) = match performed {
        Ok(()) => (Course::Completed, run.stall()),
        Err(Halt::Stuck(reason)) if run.is_disturbed() => (Course::TimedOut, reason),
        Err(Halt::Stuck(reason)) => (Course::TimedOut, format!("before the fault, {reason}")),
        Err(Halt::NotReached(reason)) => (Course::FaultNotReached, reason.to_owned()),
        Err(Halt::Missed) => (Course::FaultNotReached, MISSED.to_owned()),
        Err(Halt::Failed(error)) => return Err(error),
    };
    if course != Course::Completed && run.fed.parts == PARTS {
        run.run_check().await?;
    }
    let judge = Judge {
        reference,
        scenario,
        course,
    };
    let (mut verdict, mut found) = judge.of(&run, false);
    let mut explained = Row::of(scenario, verdict, &found, None);
    let end = run.log.last;
    if verdict.needs_explaining() {
        // The doctor and the application's output tell most while it still runs.
        explained.explain(scenario, &mut run, mark, found).await;
        (verdict, found) = judge.finally(&mut run).await?;
    }
    if verdict == Verdict::CheckFailed {
        reference.has_check_failed.set(true);
    }
    let reason = match verdict {
        Verdict::Stuck if run.is_disturbed() => {
            Some(format!("{reason}; raise --timeout if it only waits"))
        }
        Verdict::Stuck | Verdict::FaultNotReached => Some(reason),
        Verdict::NotJudged => Some(judge.obstacle(&run, &found)),
        _ => None,
    };
    let mut row = match doubt
        .filter(|_| verdict == Verdict::Passed)
        .map(Doubt::verdict)
    {
        Some((verdict, reason)) => Row::of(scenario, verdict, &found, Some(reason.to_owned())),
        None => Row::of(scenario, verdict, &found, reason),
    };
    row.count_records(&run, &found);
    if let Some(failure) = explained.failure.filter(|_| verdict.needs_explaining()) {
        let history = History {
            log: &run.log,
            mark,
            end,
            outputs: &arguments.output,
            is_one_to_one: reference.expected.count() == input.count(),
            has_lost_leader: steps.contains(&Step::KillLeader),
        };
        let cause = history.cause(verdict, arguments.expect, &found);
        row.failure = Some(failure.revised(cause, found));
    }
    Ok((row, has_missed))
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::join_unless;

    #[tokio::test]
    async fn a_second_run_is_left_out_only_after_a_final_result() {
        for (is_final, second) in [(true, None), (false, Some(2))] {
            let both = join_unless(ready(1), ready(Some(2)), |_| is_final).await;
            assert_eq!(both, (1, second));
        }
    }
}
