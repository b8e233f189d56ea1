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
mod progress;
mod slow_follower;
mod unclean_recovery;

pub(crate) use self::progress::{Progress, Stage};
use crate::action::Action;
use crate::consumer::Answer;
use crate::fate::Produced;
use crate::narrator::set;
use crate::view::View;

/// The leader epoch at the start of a lesson, whose topic is new.
const FIRST_EPOCH: i32 = 0;
/// The `replica.lag.time.max.ms` of a lesson in which a held follower stays in the ISR, however long the user reads.
const A_DAY_MS: u32 = 86_400_000;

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
    pub(crate) min_isr: usize,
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
    /// The cluster when the previous step was done. The user may wait before the next one, so no check refers to the
    /// moment of the click.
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

/// `Done` when the ISR is `ids`, which are in ascending order.
fn isr_is(seen: &Seen<'_>, ids: &[i32]) -> Check {
    let isr = format!("ISR {}", set(ids));
    when(seen.now.isr() == ids, || format!("{isr}."), &isr)
}

/// `Done` once another broker has taken over from broker 1, the first leader.
fn first_leader_is_replaced(seen: &Seen<'_>) -> Check {
    match seen.now.acting_leader() {
        Some(leader) if leader.id != 1 => Check::Done(format!(
            "Broker {} leads in leader epoch {} (at the start: {FIRST_EPOCH}).",
            leader.id,
            seen.now.leader_epoch()
        )),
        _ => Check::Wait("another leader in a later leader epoch".to_owned()),
    }
}

/// `Done` once the broker itself knows that it leads, since the next step may send it a request.
fn has_taken_over(seen: &Seen<'_>, id: i32) -> Check {
    when(
        seen.now
            .acting_leader()
            .is_some_and(|leader| leader.id == id),
        || {
            format!(
                "Broker {id} leads in leader epoch {}.",
                seen.now.leader_epoch()
            )
        },
        &format!("broker {id} to lead"),
    )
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
}
