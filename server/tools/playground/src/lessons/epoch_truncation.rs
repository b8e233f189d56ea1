//! m2 is not lost: a follower that comes back truncates its log where the leader epochs diverge, not at its high watermark.

use super::{A_DAY_MS, Check, Lesson, Seen, Step, hold, produce, when};
use crate::action::Action;

const RECORD: &str = "m2";

pub(super) static LESSON: Lesson = Lesson {
    name: "epoch-truncation",
    title: "Two crashes, no record lost",
    about: "Before Kafka 0.11 a follower that came back truncated its log at its high watermark, and a record that both replicas \
            had could vanish. Two replicas, B1 and B2, and the record m2: watch it through two crashes.",
    lag_ms: A_DAY_MS,
    replicas: &[1, 2],
    min_isr: 1,
    steps: &[
        Step {
            title: "m0 and m1 are committed",
            text: "Two records with acks=all. Both brokers have them and know it: LEO 2, HW 2.",
            acts: || vec![produce(2, -1, None)],
            check: |seen| {
                let both = [1, 2].iter().all(|id| {
                    seen.now
                        .broker(*id)
                        .is_some_and(|b| b.log_end_offset == Some(2) && b.high_watermark == Some(2))
                });
                when(
                    both,
                    || "LEO 2 and HW 2 on both.".to_owned(),
                    "both brokers at LEO 2 and HW 2",
                )
            },
        },
        Step {
            title: "m2 is in both logs, but nobody knows",
            text: "m2 is produced with acks=1, and broker 2 fetches and writes it. Its next fetch is held in the network, so \
                   the leader does not know. Both logs end at 3, both high watermarks are 2: the dangerous moment.",
            acts: || {
                let catch_up = Action::CatchUpUnseen {
                    leader: 1,
                    follower: 2,
                };
                vec![hold(1, 2), produce(1, 1, Some(1)), catch_up]
            },
            check: |seen| {
                let both = [1, 2]
                    .iter()
                    .all(|id| seen.now.broker(*id).is_some_and(|b| b.has(RECORD)));
                when(
                    both && seen.now.leader_high_watermark() == Some(2),
                    || "LEO 3 and HW 2 on both.".to_owned(),
                    "m2 in both logs, and the high watermark at 2",
                )
            },
        },
        Step {
            title: "The leader loses power",
            text: "Broker 1 is killed. Broker 2 is in sync and leads, in the next leader epoch. Its log is the truth now, \
                   and m2 is in it.",
            acts: || vec![Action::Kill { broker: 1 }, Action::Heal],
            check: |seen| leads_with_m2(seen, 2),
        },
        Step {
            title: "It comes back, and keeps m2",
            text: "By the old rule broker 1 would truncate its log at its high watermark, 2, and throw m2 away, to fetch it \
                   again. By the rule of epochs it asks: my last record is of epoch 0 and my log ends at 3. Broker 2's \
                   log of epoch 0 ends at 3 too: nothing diverges, nothing is truncated.",
            acts: || vec![Action::Start { broker: 1 }],
            check: |seen| {
                let kept = seen.now.broker(1).is_some_and(|broker| broker.has(RECORD));
                when(
                    kept && seen.now.isr().contains(&1),
                    || "Broker 1 is in sync and has m2, of epoch 0.".to_owned(),
                    "broker 1 in the ISR, with m2",
                )
            },
        },
        Step {
            title: "The other loses power too",
            text: "Broker 2 is killed. By the old rule, at the wrong moment, broker 1 would lead now without m2, and \
                   broker 2 would throw its own away when it came back: acknowledged, in two logs, and gone. Here broker 1 \
                   leads, and m2 is where it was.",
            acts: || vec![Action::Kill { broker: 2 }],
            check: |seen| leads_with_m2(seen, 1),
        },
        Step {
            title: "Two epochs later",
            text: "Broker 2 is back. m2 lies at offset 2 in both logs, written in epoch 0. leader-epoch-checkpoint on each \
                   broker tells where each epoch began.",
            acts: || vec![Action::Start { broker: 2 }],
            check: |seen| m2_everywhere(seen),
        },
    ],
};

fn leads_with_m2(seen: &Seen<'_>, id: i32) -> Check {
    let (leader, epoch) = (seen.now.acting_leader(), seen.now.leader_epoch());
    when(
        leader.is_some_and(|leader| leader.id == id && leader.has(RECORD)),
        || format!("Broker {id} leads in leader epoch {epoch}, with m2."),
        &format!("broker {id} to lead"),
    )
}

fn m2_everywhere(seen: &Seen<'_>) -> Check {
    let both = [1, 2].iter().all(|id| {
        let broker = seen.now.broker(*id);
        broker.is_some_and(|broker| {
            let mut records = broker.tail.iter();
            records.any(|r| r.value == RECORD && r.offset == 2 && r.leader_epoch == 0)
        })
    });
    when(
        both && seen.now.isr().len() == 2,
        || "m2 at offset 2 of epoch 0, in both logs.".to_owned(),
        "m2 in both logs, and both in sync",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::view::tests::{elect, healthy};

    #[test]
    fn m2_counts_only_at_its_offset_and_in_its_epoch() {
        let mut now = healthy([3, 3, 0], 3);
        elect(&mut now, 0, Some(1), 2, &[1, 2]);
        let judge = |now: &_| m2_everywhere(&Seen::new(now, now, &[]));
        assert!(matches!(judge(&now), Check::Done(_)));
        now.brokers[0].tail[2].leader_epoch = 1;
        assert!(matches!(judge(&now), Check::Wait(_)), "written anew");
    }
}
