//! Lessons, which the page calls guided scripts. Each step acts on the real cluster, and then checks that what its text
//! describes has happened. This module does no I/O: steps return actions and inspect views.

mod after_append;
mod eligible_replicas;
mod epoch_fencing;
mod epoch_truncation;
mod follower_fetch;
mod high_watermark;
mod leader_crash;
mod min_isr;
mod network_partition;
mod slow_follower;
mod unclean_recovery;

use serde_json::{Value, json};

use crate::action::Action;
use crate::consumer::Answer;
use crate::producer::Produced;
use crate::view::View;

/// A guided script.
#[derive(Debug)]
pub(crate) struct Lesson {
    /// The lesson's identifier in the page's URL and in requests.
    pub(crate) name: &'static str,
    pub(crate) title: &'static str,
    /// What the lesson shows, in a sentence or two.
    pub(crate) about: &'static str,
    /// The brokers' `replica.lag.time.max.ms` during the lesson.
    pub(crate) lag_ms: u32,
    /// The replicas of the lesson's topic. The first is the initial leader.
    pub(crate) replicas: &'static [i32],
    pub(crate) min_isr: i32,
    pub(crate) steps: &'static [Step],
}

#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) title: &'static str,
    /// What happens, and what to look at.
    pub(crate) text: &'static str,
    /// The actions that the step carries out.
    pub(crate) acts: fn() -> Vec<Action>,
    /// Whether the cluster shows what the text says.
    pub(crate) check: fn(&Seen<'_>) -> Check,
}

/// The observations that a step's check is given.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Seen<'a> {
    /// The cluster now.
    pub(crate) now: &'a View,
    /// The cluster when the step began.
    pub(crate) before: &'a View,
    /// What was produced since the step began.
    pub(crate) produced: &'a [Produced],
    /// The last answer to a consumer since the step began.
    pub(crate) answer: Option<Answer>,
}

#[cfg(test)]
impl<'a> Seen<'a> {
    fn new(now: &'a View, before: &'a View, produced: &'a [Produced]) -> Self {
        Seen {
            now,
            before,
            produced,
            answer: None,
        }
    }
}

/// The result of a step's check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Check {
    /// The step is not done. The text says what it waits for.
    Wait(String),
    /// The step is done. The text says what was observed.
    Done(String),
}

/// `Done` with `seen` if the condition holds, else `Wait` with `wanted`.
fn when(is_so: bool, seen: impl FnOnce() -> String, wanted: &str) -> Check {
    if is_so {
        Check::Done(seen())
    } else {
        Check::Wait(wanted.to_owned())
    }
}

fn nobody_leads(seen: &Seen<'_>) -> Check {
    let decided = seen.now.decided();
    when(
        decided.is_some_and(|decided| decided.leader.is_none()),
        || "Nobody leads.".to_owned(),
        "a partition without a leader",
    )
}

fn only_first_is_in_sync(seen: &Seen<'_>) -> Check {
    let wanted = "broker 1 alone in the ISR";
    when(seen.now.isr() == [1], || "ISR {1}.".to_owned(), wanted)
}

/// Produces `count` records to the broker `to`, or else to the leader.
fn produce(count: u32, acks: i16, to: Option<i32>) -> Action {
    produce_named(count, acks, to, None)
}

/// As [`produce`], with values that begin with `prefix`.
fn produce_named(count: u32, acks: i16, to: Option<i32>, prefix: Option<&str>) -> Action {
    Action::Produce {
        count,
        acks: Some(acks),
        to,
        prefix: prefix.map(str::to_owned),
    }
}

/// An action that blocks the traffic from node `from` to node `to`.
fn hold(from: i32, to: i32) -> Action {
    Action::Cut {
        from,
        to,
        cut: true,
    }
}

fn let_through(from: i32, to: i32) -> Action {
    Action::Cut {
        from,
        to,
        cut: false,
    }
}

/// All lessons, in the recommended order.
pub(crate) static LESSONS: [&Lesson; 11] = [
    &high_watermark::LESSON,
    &slow_follower::LESSON,
    &leader_crash::LESSON,
    &network_partition::LESSON,
    &epoch_fencing::LESSON,
    &min_isr::LESSON,
    &after_append::LESSON,
    &epoch_truncation::LESSON,
    &eligible_replicas::LESSON,
    &unclean_recovery::LESSON,
    &follower_fetch::LESSON,
];

pub(crate) fn find(name: &str) -> Option<&'static Lesson> {
    LESSONS.iter().copied().find(|lesson| lesson.name == name)
}

/// The state of a lesson in progress.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The cluster is being prepared for the lesson.
    Preparing,
    /// The preparation has failed, for this reason.
    NotReady(String),
    /// The next step can be started.
    Ready,
    /// A step is running. The text says what it waits for.
    Running(String),
    /// A step has timed out. The text says what it waited for.
    Failed(String),
}

/// The user's progress through a lesson.
#[derive(Debug)]
pub(crate) struct Progress {
    /// A serial number for each started lesson, so that a late result from an abandoned lesson is not applied to this
    /// one.
    pub(crate) run: u64,
    pub(crate) lesson: &'static Lesson,
    /// What was observed at each completed step.
    pub(crate) seen: Vec<String>,
    pub(crate) stage: Stage,
}

impl Progress {
    pub(crate) fn new(run: u64, lesson: &'static Lesson) -> Self {
        Progress {
            run,
            lesson,
            seen: Vec::new(),
            stage: Stage::Preparing,
        }
    }

    /// The running step, or else the next one; `None` after the last step.
    pub(crate) fn step(&self) -> Option<&'static Step> {
        self.lesson.steps.get(self.seen.len())
    }

    /// Begins the next step, or the same again after it failed, and returns it. `None` if no step can begin now.
    pub(crate) fn begin_step(&mut self) -> Option<&'static Step> {
        if !matches!(self.stage, Stage::Ready | Stage::Failed(_)) {
            return None;
        }
        let step = self.step()?;
        self.stage = Stage::Running("what this step does to the cluster".to_owned());
        Some(step)
    }

    /// Records the end of the preparation, with the reason if it failed.
    pub(crate) fn on_prepared(&mut self, prepared: Result<(), String>) {
        if self.stage == Stage::Preparing {
            self.stage = prepared.map_or_else(Stage::NotReady, |()| Stage::Ready);
        }
    }

    /// Records the result of the running step's check. If the step is not done and `is_late` is set, the step fails.
    pub(crate) fn on_check(&mut self, check: Check, is_late: bool) {
        if !matches!(self.stage, Stage::Running(_)) {
            return;
        }
        self.stage = match check {
            Check::Done(seen) => {
                self.seen.push(seen);
                Stage::Ready
            }
            Check::Wait(wanted) if is_late => Stage::Failed(wanted),
            Check::Wait(wanted) => Stage::Running(wanted),
        };
    }

    /// The lesson's progress as JSON for the page.
    pub(crate) fn to_row(&self) -> Value {
        let at = self.seen.len();
        let steps: Vec<Value> = (0..)
            .zip(self.lesson.steps)
            .map(|(index, step)| {
                let state = match (index, &self.stage) {
                    (index, _) if index < at => "done",
                    (index, Stage::Running(_)) if index == at => "running",
                    (index, Stage::Failed(_)) if index == at => "failed",
                    _ => "to do",
                };
                json!({"title": step.title, "text": step.text, "state": state, "seen": self.seen.get(index)})
            })
            .collect();
        let (stage, detail) = match &self.stage {
            Stage::Preparing => ("preparing", ""),
            Stage::NotReady(why) => ("not ready", why.as_str()),
            Stage::Ready => ("ready", ""),
            Stage::Running(wanted) => ("running", wanted.as_str()),
            Stage::Failed(wanted) => ("failed", wanted.as_str()),
        };
        json!({
            "name": self.lesson.name,
            "title": self.lesson.title,
            "about": self.lesson.about,
            "steps": steps,
            "at": at,
            "stage": stage,
            "detail": detail,
            "finished": at == self.lesson.steps.len(),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::view::tests::healthy;

    #[test]
    fn lessons_have_names_of_their_own_and_actions_that_can_be_done() {
        let names: BTreeSet<&str> = LESSONS.iter().map(|lesson| lesson.name).collect();
        assert_eq!(names.len(), LESSONS.len());
        for lesson in LESSONS {
            assert_eq!(
                find(lesson.name).map(|found| found.title),
                Some(lesson.title)
            );
            for step in lesson.steps {
                for action in (step.acts)() {
                    action
                        .check()
                        .unwrap_or_else(|error| panic!("{}: {error}", step.title));
                }
            }
        }
    }

    #[test]
    fn no_step_is_done_before_anything_has_happened() {
        let view = healthy([0, 0, 0], 0);
        for lesson in LESSONS {
            let first = &lesson.steps[0];
            let seen = Seen {
                now: &view,
                before: &view,
                produced: &[],
                answer: None,
            };
            assert!(
                matches!((first.check)(&seen), Check::Wait(_)),
                "{}: {}",
                lesson.name,
                first.title
            );
        }
    }

    #[test]
    fn a_step_is_done_once_and_may_be_tried_again() {
        let mut progress = Progress::new(1, &leader_crash::LESSON);
        assert!(progress.begin_step().is_none(), "not ready");
        progress.on_prepared(Ok(()));
        assert!(progress.begin_step().is_some());
        assert!(progress.begin_step().is_none(), "it is being done");
        progress.on_check(Check::Wait("a leader".to_owned()), true);
        assert_eq!(progress.stage, Stage::Failed("a leader".to_owned()));
        assert!(progress.begin_step().is_some());
        progress.on_check(Check::Done("it leads".to_owned()), false);
        assert_eq!((progress.seen.len(), &progress.stage), (1, &Stage::Ready));
        let row = progress.to_row();
        assert_eq!(row["steps"][0]["state"], "done");
        assert_eq!(row["steps"][0]["seen"], "it leads");
        assert_eq!(row["steps"][1]["state"], "to do");
    }
}
