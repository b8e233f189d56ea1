//! A request names the leader epoch that its sender knows, and is refused if that is old, even by the same leader
//! (KIP-320).

use super::{FIRST_EPOCH, Lesson, Step, has_taken_over, produce, when};
use crate::action::Action;
use crate::consumer::Answer;

/// Where the first epoch ends, and where the consumers stand.
const POSITION: i64 = 3;

pub(super) static LESSON: Lesson = Lesson {
    name: "epoch-fencing",
    title: "A stale request is fenced",
    about: "Every fetch names the leader epoch that its sender knows. Of two consumers, one hears of an election and \
            checks its position. The other sleeps through two elections.",
    lag_ms: 10_000,
    replicas: &[1, 2, 3],
    min_isr: 2,
    steps: &[
        Step {
            title: "Reading in epoch 0",
            text: "Three records are produced with acks=all, and both consumers read them. Their fetches name leader \
                   epoch 0, which is also broker 1's, so it serves them. Both now stand at offset 3.",
            acts: || vec![produce(3, -1, Some(1)), fetch(0), fetch(0)],
            check: |seen| {
                let served = Answer::Records {
                    broker: 1,
                    end_offset: POSITION,
                };
                when(
                    seen.answer == Some(served),
                    || "Broker 1 has served m0, m1 and m2.".to_owned(),
                    "three records from broker 1",
                )
            },
        },
        Step {
            title: "An election",
            text: "Broker 1 is killed, and broker 2 leads in the next leader epoch.",
            acts: || vec![Action::Kill { broker: 1 }],
            check: |seen| has_taken_over(seen, 2),
        },
        Step {
            title: "Where did epoch 0 end?",
            text: "Two more records are written, in the new epoch. The first consumer hears of the election. The new \
                   leader might lack records that it has read, so before it fetches, it sends OffsetForLeaderEpoch for \
                   epoch 0. The answer is 3, where the colour changes, although the log ends at 5. Its position is not \
                   beyond that, so it may go on. A lower answer would mean that the log was truncated.",
            acts: || {
                vec![
                    produce(2, -1, Some(2)),
                    Action::AskEndOfEpoch {
                        leader_epoch: FIRST_EPOCH,
                    },
                ]
            },
            check: |seen| {
                let end = Answer::EndOfEpoch {
                    broker: 2,
                    leader_epoch: FIRST_EPOCH,
                    end_offset: POSITION,
                };
                when(
                    seen.answer == Some(end) && seen.now.leader_end() > Some(POSITION),
                    || "OffsetForLeaderEpoch: epoch 0 ends at offset 3.".to_owned(),
                    "two new records, and the answer that epoch 0 ends at offset 3",
                )
            },
        },
        Step {
            title: "Broker 1 returns",
            text: "Broker 1 is started. As a follower it copies the two records, and joins the ISR.",
            acts: || vec![Action::Start { broker: 1 }],
            check: |seen| {
                when(
                    seen.now.isr().len() == 3 && seen.now.same_logs(&[1, 2, 3]),
                    || "ISR {1, 2, 3}.".to_owned(),
                    "broker 1 in the ISR",
                )
            },
        },
        Step {
            title: "The same leader, another epoch",
            text: "A preferred election makes broker 1 the leader again. The leader's id and address are as they were at \
                   the beginning. Only the leader epoch shows that anything has happened.",
            acts: || vec![Action::Elect],
            check: |seen| has_taken_over(seen, 1),
        },
        Step {
            title: "The stale fetch is refused",
            text: "The second consumer wakes up, and fetches from offset 3 in leader epoch 0. Broker 1 leads and has those \
                   records, yet it answers FENCED_LEADER_EPOCH: the log may have changed under a sender that has missed an \
                   election. The consumer has to refresh its metadata and check its position, as the first one did. A \
                   follower's stale fetch is refused in the same way, so it never counts towards the high watermark.",
            acts: || vec![fetch(POSITION)],
            check: |seen| {
                when(
                    seen.answer == Some(Answer::Fenced { broker: 1 }),
                    || "Broker 1 answers FENCED_LEADER_EPOCH.".to_owned(),
                    "FENCED_LEADER_EPOCH from broker 1",
                )
            },
        },
    ],
};

/// A fetch of a consumer that knows only the first epoch.
fn fetch(offset: i64) -> Action {
    Action::FetchInEpoch {
        offset,
        leader_epoch: FIRST_EPOCH,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lessons::{Check, Seen};
    use crate::view::tests::healthy;

    #[test]
    fn the_lesson_ends_only_on_a_refusal() {
        let view = healthy([5, 5, 5], 5);
        let judge = |answer| {
            let seen = Seen {
                answer,
                ..Seen::new(&view, &view, &[])
            };
            (LESSON.steps[5].check)(&seen)
        };
        let served = Answer::Records {
            broker: 1,
            end_offset: 5,
        };
        assert!(matches!(judge(Some(served)), Check::Wait(_)));
        assert!(matches!(
            judge(Some(Answer::Fenced { broker: 1 })),
            Check::Done(_)
        ));
    }
}
