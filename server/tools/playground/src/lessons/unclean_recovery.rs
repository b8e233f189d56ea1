//! When no replica is known to have every committed record, the controller compares the logs before it elects.

use super::{Lesson, Step, isr_is, nobody_leads, produce, when};
use crate::action::Action;

pub(super) static LESSON: Lesson = Lesson {
    name: "unclean-recovery",
    title: "The longest log wins",
    about: "All three brokers crash, and the last leader does not come back. An unclean election may lose records, and \
            loses the fewest if it takes the most complete log.",
    lag_ms: 10_000,
    replicas: &[1, 2, 3],
    min_isr: 2,
    steps: &[
        Step {
            title: "Broker 2 misses three records",
            text: "Broker 2 is killed and leaves the ISR. Three records with acks=all are committed by brokers 1 and 3.",
            acts: || vec![Action::Kill { broker: 2 }, produce(3, -1, Some(1))],
            check: |seen| {
                when(
                    seen.now.isr() == [1, 3] && seen.now.leader_high_watermark() >= Some(3),
                    || "ISR {1, 3}, and the records are committed.".to_owned(),
                    "three records committed by brokers 1 and 3",
                )
            },
        },
        Step {
            title: "Broker 3 crashes",
            text: "Broker 3 is killed too. Broker 1 is the last in-sync replica.",
            acts: || vec![Action::Kill { broker: 3 }],
            check: |seen| isr_is(seen, &[1]),
        },
        Step {
            title: "The leader is lost, the others return",
            text: "Broker 1 is killed, and brokers 2 and 3 are started. A crash may have cost broker 3 the end of its log, \
                   so neither is known to have every committed record. Nobody is elected.",
            acts: || {
                vec![
                    Action::Kill { broker: 1 },
                    Action::Start { broker: 2 },
                    Action::Start { broker: 3 },
                ]
            },
            check: nobody_leads,
        },
        Step {
            title: "An unclean election",
            text: "Unclean elections are allowed for the topic. Apache Kafka would elect the first live replica, broker 2, \
                   and lose the three records. Here both brokers have reported where their logs end, and the controller \
                   elects broker 3.",
            acts: || vec![Action::Unclean { on: true }],
            check: |seen| {
                let leads = seen.now.leader().is_some_and(|leader| leader.id == 3);
                when(
                    leads && seen.now.leader_high_watermark() >= Some(3),
                    || "Broker 3 leads, and no record is lost.".to_owned(),
                    "broker 3 to lead, with the three records committed",
                )
            },
        },
    ],
};
