//! The whole drill: the reference, and then the scenarios side by side.

use std::io::{IsTerminal as _, Write as _};
use std::num::NonZero;

use anyhow::{Result, ensure};
use futures_util::StreamExt as _;

use crate::arguments::DrillArguments;
use crate::input::{Input, PARTS};
use crate::reference::{LEFT_OVER, Reference};
use crate::report::{Report, Row};
use crate::run::{Halt, Run};
use crate::scenario::{SCENARIOS, Scenario};
use crate::steps::{Performer, check_reachable};
use crate::verdict::{Comparison, Course, Evidence, Verdict, verdict};

/// A scenario mostly waits.
const JOBS_PER_CORE: usize = 6;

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

/// Runs the drill. Dropping the future ends all its processes. The program must be `highwater` itself.
pub async fn drill(arguments: &DrillArguments) -> Report {
    let mut report = Report::new(arguments);
    if let Err(error) = Box::pin(fill(arguments, &mut report)).await {
        report.error = Some(format!("{error:#}"));
    }
    report
}

async fn fill(arguments: &DrillArguments, report: &mut Report) -> Result<()> {
    let status = Status;
    status.show("Running the application twice without faults");
    let is_chosen = |it: &&Scenario| {
        arguments.scenario.is_empty() || arguments.scenario.iter().any(|name| name == it.name)
    };
    let chosen = Vec::from_iter(SCENARIOS.iter().filter(is_chosen));
    let jobs = jobs(arguments)?.min(chosen.len());
    let input = Input::read(arguments).await?;
    report.input_records = input.count();
    let mut reference = match Box::pin(Reference::take(arguments, &input, jobs > 1)).await? {
        Ok(reference) => reference,
        Err(row) => {
            report.scenarios.push(*row);
            return Ok(());
        }
    };
    report.output_records = (!arguments.output.is_empty()).then(|| reference.expected.count());
    report.notes = std::mem::take(&mut reference.notes);

    let rows = chosen.iter().map(|scenario| async {
        let row = Box::pin(try_scenario(arguments, &input, &reference, scenario)).await;
        row.unwrap_or_else(|error| {
            let reason = Some(format!("{error:#}"));
            Row::of(scenario, Verdict::NotJudged, &Comparison::default(), reason)
        })
    });
    let jobs = if reference.can_run_side_by_side {
        jobs
    } else {
        1
    };
    let mut rows = futures_util::stream::iter(rows).buffer_unordered(jobs);
    status.show(&format!("0 of {} scenarios are done", chosen.len()));
    while let Some(row) = rows.next().await {
        let (done, all) = (report.scenarios.len() + 1, chosen.len());
        status.show(&format!(
            "{done} of {all} scenarios are done; {}: {}",
            row.scenario, row.verdict
        ));
        report.scenarios.push(row);
    }
    (report.scenarios).sort_by_key(|row| chosen.iter().position(|it| it.name == row.scenario));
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
) -> Result<Row> {
    if let Err(Halt::NotReached(reason)) = check_reachable(scenario, reference) {
        let reason = Some(reason.to_owned());
        return Ok(Row::of(
            scenario,
            Verdict::FaultNotReached,
            &Comparison::default(),
            reason,
        ));
    }
    let mut run = Run::new(arguments, input, reference.pace).await?;
    if reference.has_strict_check {
        run.run_check().await?;
        ensure!(!run.is_checked(), LEFT_OVER);
    }
    let mut performer = Performer {
        run: &mut run,
        reference,
        mark: 0,
    };
    let (performed, mark) = (performer.perform(scenario).await, performer.mark);
    let (course, reason) = match performed {
        Ok(()) => (Course::Completed, run.stall()),
        Err(Halt::Stuck(reason)) => (Course::TimedOut, reason),
        Err(Halt::NotReached(reason)) => (Course::FaultNotReached, reason.to_owned()),
        Err(Halt::Failed(error)) => return Err(error),
    };
    if course != Course::Completed && run.fed_parts == PARTS {
        run.run_check().await?;
    }
    let (mut verdict, mut found) = judge(&run, reference, course);
    let mut explained = Row::of(scenario, verdict, &found, None);
    if verdict.needs_explaining() {
        // The doctor and the application's output tell most while it still runs. What it writes as it stops still counts.
        explained.explain(scenario, &mut run, mark, found).await;
        if let Err(Halt::Failed(error)) = run.stop().await {
            return Err(error);
        }
        (verdict, found) = judge(&run, reference, course);
    }
    // Without commits, only a restart shows whether the application would read the missing records again.
    if verdict == Verdict::Stuck && course == Course::Completed && !run.pace.may_commit {
        if let Err(Halt::Failed(error)) = run.start_once_more().await {
            return Err(error);
        }
        if run.resumes_at_end() {
            (verdict, found) = judge(&run, reference, course);
        }
    }
    let reason = match verdict {
        Verdict::Stuck | Verdict::FaultNotReached => Some(reason),
        Verdict::NotJudged => Some(match other_output(&run, reference) {
            Some(topic) => format!("the application also wrote to {topic}; add --output {topic}"),
            None => "the output has records that the run without faults lacks; see --id".to_owned(),
        }),
        _ => None,
    };
    let mut row = Row::of(scenario, verdict, &found, reason);
    if let Some(failure) = explained.failure.filter(|_| verdict.needs_explaining()) {
        row.failure = Some(failure.revised(scenario.advice(verdict), found));
    }
    Ok(row)
}

/// A topic that the drill does not read, and that the application writes only under the fault.
fn other_output<'a>(run: &'a Run<'_>, reference: &Reference) -> Option<&'a String> {
    let mut written = run.log.habits.written.keys();
    written.find(|it| {
        !reference.habits.written.contains_key(*it) && !run.arguments.output.contains(it)
    })
}

fn judge(run: &Run<'_>, reference: &Reference, course: Course) -> (Verdict, Comparison) {
    let found = reference.expected.compare(&run.seen.output());
    let evidence = Evidence {
        course,
        has_moved_on: run.fed_parts == PARTS && (run.seen.is_committed || run.resumes_at_end()),
        has_check_failed: !run.is_checked(),
        has_other_output: other_output(run, reference).is_some(),
    };
    (verdict(run.arguments.expect, &found, evidence), found)
}
