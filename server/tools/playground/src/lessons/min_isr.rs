//! acks=all against min.insync.replicas=2, with 3, 2, 1 and no in-sync replicas that are there.

use super::{Check, Lesson, Seen, Step, isr_is, nobody_leads, produce, when};
use crate::action::Action;

pub(super) static LESSON: Lesson = Lesson {
    name: "min-isr",
    title: "min.insync.replicas, row by row",
    about: "acks=all waits for all in-sync replicas, however few they are. min.insync.replicas says how few are too few. \
            Here it is 2 of 3.",
    lag_ms: 10_000,
    replicas: &[1, 2, 3],
    min_isr: 2,
    steps: &[
        Step {
            title: "3 in sync: acknowledged",
            text: "One record with acks=all. All three have it before the answer comes.",
            acts: || vec![produce(1, -1, None)],
            check: |seen| acknowledged_with(seen, 3),
        },
        Step {
            title: "2 in sync: acknowledged",
            text: "Broker 3 is killed and leaves the ISR. Two are in sync, the fewest that are allowed: one broker may fail \
                   and everything goes on.",
            acts: || vec![Action::Kill { broker: 3 }],
            check: |seen| isr_is(seen, &[1, 2]),
        },
        Step {
            title: "… two are enough",
            text: "One record with acks=all is acknowledged by the two replicas.",
            acts: || vec![produce(1, -1, None)],
            check: |seen| acknowledged_with(seen, 2),
        },
        Step {
            title: "1 in sync: refused",
            text: "Broker 2 is killed too. Only the leader is left. The controller is a separate node and still runs, \
                   so the ISR really shrinks to one.",
            acts: || vec![Action::Kill { broker: 2 }],
            check: |seen| isr_is(seen, &[1]),
        },
        Step {
            title: "… NOT_ENOUGH_REPLICAS",
            text: "The same record with acks=all: refused before anything is written, the log end offset stays. With \
                   acks=1 the next one is accepted: min.insync.replicas is only for acks=all. Written, but not \
                   committed: the high watermark does not move while the ISR is too small.",
            acts: || vec![produce(1, -1, None), produce(1, 1, None)],
            check: |seen| {
                let refused = seen
                    .produced
                    .iter()
                    .any(|p| p.acks == -1 && p.is_refused_with("NOT_ENOUGH_REPLICAS"));
                let taken = seen
                    .produced
                    .iter()
                    .any(|p| p.acks == 1 && p.is_acknowledged());
                when(
                    refused && taken,
                    || "acks=all: NOT_ENOUGH_REPLICAS. acks=1: written by one.".to_owned(),
                    "a refusal of acks=all and an acknowledgement of acks=1",
                )
            },
        },
        Step {
            title: "None of the ISR alive: no leader",
            text: "Broker 1, the last of the ISR, is killed, and broker 3 comes back. It does not have all that was \
                   acknowledged, so it may not lead: with unclean.leader.election.enable=false nobody does, until one \
                   comes back that has everything. The partition stands still rather than lose something.",
            acts: || vec![Action::Kill { broker: 1 }, Action::Start { broker: 3 }],
            check: nobody_leads,
        },
        Step {
            title: "… refused",
            text: "One record with acks=all to the only running broker. It does not lead. A real client \
                   looks for the leader again and again until delivery.timeout.ms is over.",
            acts: || vec![produce(1, -1, None)],
            check: |seen| {
                let refused = seen
                    .produced
                    .iter()
                    .any(|p| p.is_refused_with("NOT_LEADER_OR_FOLLOWER"));
                when(
                    refused,
                    || "NOT_LEADER_OR_FOLLOWER.".to_owned(),
                    "a refusal",
                )
            },
        },
        Step {
            title: "Everybody is back",
            text: "Brokers 1 and 2 are started. Broker 1 was the last in the ISR and leads again, the others fetch what \
                   they lack and join.",
            acts: || vec![Action::Start { broker: 1 }, Action::Start { broker: 2 }],
            check: |seen| isr_is(seen, &[1, 2, 3]),
        },
        Step {
            title: "3 in sync: acknowledged",
            text: "One record with acks=all, as in the beginning. Nothing that was acknowledged with acks=all was ever \
                   lost; what was written with acks=1 survived because broker 1 did.",
            acts: || vec![produce(1, -1, None)],
            check: |seen| match acknowledged_with(seen, 3) {
                Check::Done(_) if !seen.now.same_logs(&[1, 2, 3]) => {
                    Check::Wait("three equal logs".to_owned())
                }
                other => other,
            },
        },
    ],
};

fn acknowledged_with(seen: &Seen<'_>, isr: usize) -> Check {
    let is_so = seen
        .produced
        .iter()
        .any(|p| p.acks == -1 && p.is_acknowledged());
    when(
        is_so && seen.now.isr().len() == isr,
        || format!("Acknowledged, and {isr} are in sync."),
        &format!("an acknowledgement with {isr} in sync"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fate::Produced;
    use crate::fate::tests::produced;
    use crate::producer::Outcome;
    use crate::view::tests::{elect, healthy};

    #[test]
    fn the_row_of_one_needs_the_refusal_and_the_acknowledgement() {
        let mut now = healthy([4, 3, 2], 3);
        elect(&mut now, 0, Some(1), 0, &[1]);
        let refused = produced(0, -1, Outcome::Refused("NOT_ENOUGH_REPLICAS".to_owned()));
        let taken = produced(1, 1, Outcome::Acknowledged(3));
        let check = LESSON.steps[4].check;
        let judge = |produced: &[Produced]| check(&Seen::new(&now, &now, produced));
        assert!(matches!(
            judge(std::slice::from_ref(&refused)),
            Check::Wait(_)
        ));
        assert!(matches!(judge(&[refused, taken]), Check::Done(_)));
    }

    #[test]
    fn an_acknowledgement_counts_for_as_many_as_are_in_sync() {
        let now = healthy([1, 1, 1], 1);
        let produced = [produced(0, -1, Outcome::Acknowledged(0))];
        let seen = Seen::new(&now, &now, &produced);
        assert!(matches!(acknowledged_with(&seen, 3), Check::Done(_)));
        assert!(matches!(acknowledged_with(&seen, 2), Check::Wait(_)));
    }
}
