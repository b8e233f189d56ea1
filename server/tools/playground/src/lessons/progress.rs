//! The user's progress through a lesson.

use std::time::Duration;

use serde_json::{Value, json};

use super::{Check, Lesson, Step};
use crate::view::View;

/// After so long a step counts as stuck, or (below) sooner if the user has changed the cluster by hand.
const PATIENCE: Duration = Duration::from_secs(60);
const PATIENCE_AFTER_CHANGES: Duration = Duration::from_secs(15);
/// What a step waits for until its actions are done.
const ACTING: &str = "what this step does to the cluster";

/// The state of a lesson in progress.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The cluster is being prepared for the lesson.
    Preparing,
    /// The preparation, or the restoring after the lesson, has failed for this reason.
    NotReady(String),
    /// The next step can be started.
    Ready,
    /// A step is running. The text says what it waits for.
    Running(String),
    /// A step does not complete, and the lesson has to be started again. The text says why, in sentences.
    Stuck(String),
    /// The user has left, and the cluster is being restored.
    Leaving,
}

impl Stage {
    /// Whether the cluster is being given a new topic, and rid of its faults.
    pub(crate) fn is_preparation(&self) -> bool {
        matches!(self, Stage::Preparing | Stage::Leaving)
    }
}

#[derive(Debug)]
pub(crate) struct Progress {
    /// A serial number that changes when a lesson is started or left, so that a late result from an abandoned lesson is
    /// not applied to this one.
    pub(crate) run: u64,
    pub(crate) lesson: &'static Lesson,
    pub(crate) stage: Stage,
    /// The cluster when the last step was done.
    pub(crate) before: View,
    /// Whether the user has performed an action that is no part of the lesson.
    pub(crate) is_changed_by_hand: bool,
    /// What was observed at each completed step.
    seen: Vec<String>,
}

impl Progress {
    pub(crate) fn new(run: u64, lesson: &'static Lesson) -> Self {
        Progress {
            run,
            lesson,
            stage: Stage::Preparing,
            before: View::empty(""),
            is_changed_by_hand: false,
            seen: Vec::new(),
        }
    }

    /// Records the end of a preparation, with the reason if it failed.
    pub(crate) fn on_prepared(&mut self, prepared: Result<(), String>) {
        self.stage = prepared.map_or_else(Stage::NotReady, |()| Stage::Ready);
    }

    /// Begins the next step and returns it. `None` if no step can begin now.
    pub(crate) fn begin_step(&mut self) -> Option<&'static Step> {
        if self.stage != Stage::Ready {
            return None;
        }
        let step = self.lesson.steps.get(self.seen.len())?;
        self.stage = Stage::Running(ACTING.to_owned());
        Some(step)
    }

    /// Records that the step's actions are still under way, `waited` after its beginning.
    pub(crate) fn on_acting(&mut self, waited: Duration) {
        self.wait_for(ACTING.to_owned(), waited);
    }

    /// Records that one of the step's actions has failed.
    pub(crate) fn on_failure(&mut self, error: &str) {
        self.get_stuck(&format!("It has failed: {error}."));
    }

    /// Records the result of the step's check of the view `now`, `waited` after the step's beginning.
    pub(crate) fn on_check(&mut self, check: Check, now: &View, waited: Duration) {
        match check {
            Check::Done(seen) => {
                self.seen.push(seen);
                self.before = now.clone();
                self.stage = Stage::Ready;
            }
            Check::Wait(wanted) => self.wait_for(wanted, waited),
        }
    }

    fn wait_for(&mut self, wanted: String, waited: Duration) {
        let patience = if self.is_changed_by_hand {
            PATIENCE_AFTER_CHANGES
        } else {
            PATIENCE
        };
        if waited < patience {
            self.stage = Stage::Running(wanted);
        } else {
            self.get_stuck(&format!("It still waits for {wanted}."));
        }
    }

    fn get_stuck(&mut self, detail: &str) {
        let cause = if self.is_changed_by_hand {
            "What you changed by hand seems to have made this step impossible."
        } else {
            "This step does not complete."
        };
        self.stage = Stage::Stuck(format!("{cause} {detail}"));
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
                    (index, Stage::Stuck(_)) if index == at => "stuck",
                    _ => "to do",
                };
                json!({"title": step.title, "text": step.text, "state": state, "seen": self.seen.get(index)})
            })
            .collect();
        let (stage, detail) = match &self.stage {
            Stage::Preparing => ("preparing", ""),
            Stage::NotReady(why) => ("not ready", why.as_str()),
            Stage::Ready if at == self.lesson.steps.len() => ("finished", ""),
            Stage::Ready => ("ready", ""),
            Stage::Running(wanted) => ("running", wanted.as_str()),
            Stage::Stuck(why) => ("stuck", why.as_str()),
            Stage::Leaving => ("leaving", ""),
        };
        json!({
            "name": self.lesson.name,
            "title": self.lesson.title,
            "about": self.lesson.about,
            "steps": steps,
            "at": at,
            "stage": stage,
            "detail": detail,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lessons::leader_crash;
    use crate::view::tests::healthy;

    #[test]
    fn a_step_is_stuck_sooner_after_changes_by_hand_and_may_still_complete() {
        let now = healthy([5, 5, 5], 5);
        let wait = || Check::Wait("a leader".to_owned());
        let mut progress = Progress::new(1, &leader_crash::LESSON);
        assert!(progress.begin_step().is_none(), "not ready");
        progress.on_prepared(Ok(()));
        assert!(progress.begin_step().is_some());
        assert!(progress.begin_step().is_none(), "it is being done");
        progress.on_check(wait(), &now, PATIENCE_AFTER_CHANGES);
        assert_eq!(progress.stage, Stage::Running("a leader".to_owned()));
        progress.is_changed_by_hand = true;
        progress.on_check(wait(), &now, PATIENCE_AFTER_CHANGES);
        assert!(matches!(&progress.stage, Stage::Stuck(why) if why.contains("by hand")));
        assert!(progress.begin_step().is_none(), "its actions are done once");
        progress.on_check(Check::Done("it leads".to_owned()), &now, PATIENCE);
        assert_eq!((&progress.stage, &progress.before), (&Stage::Ready, &now));
        let row = progress.to_row();
        assert_eq!(row["steps"][0]["state"], "done");
        assert_eq!(row["steps"][0]["seen"], "it leads");
        assert_eq!(row["steps"][1]["state"], "to do");
    }
}
