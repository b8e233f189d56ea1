//! Gathers the evidence for a verdict from a run.

use anyhow::Result;

use crate::input::PARTS;
use crate::reference::{Reference, id_advice};
use crate::run::{Halt, Run};
use crate::scenario::Scenario;
use crate::verdict::{Comparison, Course, Evidence, Verdict, verdict};

/// Returns whether the application has run without crashing.
async fn restart(run: &mut Run<'_>) -> Result<bool> {
    match run.start_once_more().await {
        Err(Halt::Failed(error)) => Err(error),
        outcome => Ok(matches!(outcome, Ok(true))),
    }
}

pub(crate) struct Judge<'a> {
    pub(crate) reference: &'a Reference,
    pub(crate) scenario: &'a Scenario,
    pub(crate) course: Course,
}

impl Judge<'_> {
    /// `had_moved_on` carries that evidence over a restart, after which the application may have a new group.
    pub(crate) fn of(&self, run: &Run<'_>, had_moved_on: bool) -> (Verdict, Comparison) {
        let found =
            (self.reference.expected).compare_with(&run.seen.output(), self.scenario.allowance());
        let has_moved_on = had_moved_on || run.seen.is_committed || run.resumes_at_end();
        let evidence = Evidence {
            course: self.course,
            has_moved_on: has_moved_on && run.fed.parts == PARTS,
            has_check_failed: !run.is_checked(),
            has_other_output: self.other_output(run).is_some(),
        };
        (verdict(run.arguments.expect, &found, evidence), found)
    }

    /// Judges again after a shutdown, and after a restart if that can tell more. The application may have the missing
    /// records in a store of its own. And if it commits no offsets, only a restart shows whether it has moved on.
    pub(crate) async fn finally(&self, run: &mut Run<'_>) -> Result<(Verdict, Comparison)> {
        let has_finished = run.has_finished();
        if let Err(Halt::Failed(error)) = run.stop().await {
            return Err(error);
        }
        let stopped = self.of(run, false);
        let is_lost = matches!(stopped.0, Verdict::Lost | Verdict::CheckFailed);
        let lacks_evidence =
            stopped.0 == Verdict::Stuck && self.course == Course::Completed && !run.pace.may_commit;
        if !is_lost && !lacks_evidence {
            return Ok(stopped);
        }
        if run.input.is_empty() {
            return self
                .after_restart_without_input(run, has_finished, stopped)
                .await;
        }
        run.pace.has_had_grace = run.arguments.output.is_empty();
        restart(run).await?;
        // Reading everything again mends nothing: in production, nobody would know that a restart is due.
        let counts = if is_lost {
            !run.has_read_again()
        } else {
            run.resumes_at_end()
        };
        Ok(if counts { self.of(run, true) } else { stopped })
    }

    /// A record that even a restart does not bring is lost. If the restart brings it, a job has kept it for its next run,
    /// and a service was stuck. But an application that sends everything at each start has kept nothing.
    async fn after_restart_without_input(
        &self,
        run: &mut Run<'_>,
        is_job: bool,
        stopped: (Verdict, Comparison),
    ) -> Result<(Verdict, Comparison)> {
        let lost = self.of(run, true);
        if !restart(run).await? {
            return Ok(stopped);
        }
        let (restarted, written) = (self.of(run, true), run.written());
        if restarted.0 == lost.0 {
            return Ok(restarted);
        }
        if !is_job {
            return Ok(stopped);
        }
        let distinct = run.seen.distinct();
        restart(run).await?;
        let repeats_itself = run.written() > written && run.seen.distinct() == distinct;
        Ok(if repeats_itself { lost } else { restarted })
    }

    /// A topic that the drill does not read, and that the application writes only under the fault.
    fn other_output<'a>(&self, run: &'a Run<'_>) -> Option<&'a String> {
        let usual = &self.reference.habits.written;
        let mut written = run.log.habits.written.keys();
        written.find(|it| !usual.contains_key(*it) && !run.arguments.output.contains(it))
    }

    /// Why the output cannot be compared, and what to change.
    pub(crate) fn obstacle(&self, run: &Run<'_>, found: &Comparison) -> String {
        if let Some(topic) = self.other_output(run) {
            format!(
                "records are missing, and the application wrote to {topic}; if it has them, add --output {topic}"
            )
        } else if let Some(letter) = found.dead_letters.first() {
            format!(
                "records are missing, and lost unless {} stands for them; put their values into it, or use --check",
                letter.topic
            )
        } else {
            let (expected, output) = (
                Vec::from_iter(&self.reference.records),
                Vec::from_iter(run.seen.records()),
            );
            format!(
                "the output and the reference {}",
                id_advice(&expected, &output)
            )
        }
    }
}
