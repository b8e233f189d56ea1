//! A replica that left the ISR while the high watermark stood still has every committed record, and may lead (KIP-966).

use super::{Lesson, Step, produce, when};
use crate::action::Action;

pub(super) static LESSON: Lesson = Lesson {
    name: "eligible-replicas",
    title: "Out of the ISR, and still eligible",
    about: "Below min.insync.replicas nothing is committed. So a replica that leaves the ISR then misses no committed \
            record, and can lead when the last in-sync replica is lost.",
    lag_ms: 10_000,
    replicas: &[1, 2, 3],
    min_isr: 2,
    steps: &[
        Step {
            title: "Two replicas commit",
            text: "Broker 3 is killed and leaves the ISR. Three records with acks=all are committed by brokers 1 and 2. \
                   Broker 3 lacks them, so it must not lead.",
            acts: || vec![Action::Kill { broker: 3 }, produce(3, -1, Some(1))],
            check: |seen| {
                when(
                    seen.now.isr() == [1, 2] && seen.now.leader_high_watermark() >= Some(3),
                    || "ISR {1, 2}, and the records are committed.".to_owned(),
                    "three records committed by brokers 1 and 2",
                )
            },
        },
        Step {
            title: "Broker 2 is cut off",
            text: "The controller hears no heartbeat of broker 2, fences it and takes it out of the ISR. One replica is \
                   fewer than min.insync.replicas, so the high watermark stands still from now on. The controller \
                   therefore lists broker 2 as an eligible leader replica.",
            acts: || vec![Action::Isolate { broker: 2 }],
            check: |seen| {
                when(
                    seen.now.isr() == [1] && seen.now.eligible == [2],
                    || "ISR {1}, eligible {2}.".to_owned(),
                    "broker 1 alone in the ISR, and broker 2 eligible",
                )
            },
        },
        Step {
            title: "The last in-sync replica dies",
            text: "Broker 1 is killed, which leaves the ISR empty and makes it eligible too. Broker 3 is started, but it lacks \
                   committed records and is not eligible, so the partition stays without a leader.",
            acts: || vec![Action::Kill { broker: 1 }, Action::Start { broker: 3 }],
            check: |seen| {
                let is_offline = seen
                    .now
                    .decided()
                    .is_some_and(|decided| decided.leader.is_none());
                when(
                    is_offline && seen.now.eligible == [1, 2],
                    || {
                        "Nobody leads. Eligible {1, 2}, and the controller hears neither."
                            .to_owned()
                    },
                    "a partition without a leader, and brokers 1 and 2 eligible",
                )
            },
        },
        Step {
            title: "The eligible replica leads",
            text: "Broker 2 is connected again. It was not in the ISR, but it has every committed record and has not \
                   crashed, so it is elected although unclean elections are off. Broker 3 copies its log.",
            acts: || vec![Action::Heal],
            check: |seen| {
                let leads = seen.now.leader().is_some_and(|leader| leader.id == 2);
                when(
                    leads && seen.now.leader_high_watermark() >= Some(3),
                    || "Broker 2 leads, with every committed record.".to_owned(),
                    "broker 2 to lead, with the high watermark where it was",
                )
            },
        },
    ],
};
