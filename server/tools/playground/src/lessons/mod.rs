//! Guided scripts: steps that are done on the real cluster, each of which looks at the cluster to see whether what it
//! tells has happened. Pure: actions out, views in.

mod after_append;
mod eligible_replicas;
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
use crate::consumer::Consumed;
use crate::producer::Produced;
use crate::view::View;

/// A guided script.
#[derive(Debug)]
pub(crate) struct Lesson {
    /// Its name in the page's address and in requests.
    pub(crate) name: &'static str,
    pub(crate) title: &'static str,
    /// What it shows, in a sentence or two.
    pub(crate) about: &'static str,
    /// `replica.lag.time.max.ms` of its brokers.
    pub(crate) lag_ms: u32,
    /// Replicas of its topic; the first leads.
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

/// What a step is judged by.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Seen<'a> {
    /// The cluster now.
    pub(crate) now: &'a View,
    /// The cluster when the step began.
    pub(crate) before: &'a View,
    /// What was produced since the step began.
    pub(crate) produced: &'a [Produced],
    /// What was last consumed since the step began.
    pub(crate) consumed: Option<Consumed>,
}

#[cfg(test)]
impl<'a> Seen<'a> {
    fn new(now: &'a View, before: &'a View, produced: &'a [Produced]) -> Self {
        Seen {
            now,
            before,
            produced,
            consumed: None,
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

/// Holds what `from` sends to `to`.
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

/// All of them, in the order in which they are best taken.
pub(crate) static LESSONS: [&Lesson; 10] = [
    &high_watermark::LESSON,
    &slow_follower::LESSON,
    &leader_crash::LESSON,
    &network_partition::LESSON,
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

/// How far a lesson is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The cluster is being prepared for the lesson.
    Preparing,
    /// The preparation has failed, for this reason.
    NotReady(String),
    /// The next step may be done.
    Ready,
    /// A step is running. The text says what it waits for.
    Running(String),
    /// A step has timed out. The text says what it waited for.
    Failed(String),
}

/// A lesson that is being taken.
#[derive(Debug)]
pub(crate) struct Progress {
    /// Counts the lessons that were begun, so that a late result of a lesson that was left is not taken for this one's.
    pub(crate) run: u64,
    pub(crate) lesson: &'static Lesson,
    /// What was seen at each step that is done.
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

    /// The step that is next or being done; `None` after the last.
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

    /// Takes note of how the step stands; `is_late` gives it up when it is not done.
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

    /// The row of the page.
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
                consumed: None,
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
