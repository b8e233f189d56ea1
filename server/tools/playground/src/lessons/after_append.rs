//! A produce with acks=all can fail after the append: the producer gets an error, but the record is in the leader's
//! log.

use super::{A_DAY_MS, Lesson, Seen, Step, hold, produce, when};
use crate::action::Action;

pub(super) static LESSON: Lesson = Lesson {
    name: "after-append",
    title: "An error, and written all the same",
    about: "A produce with acks=all can fail after the leader has appended its record. The error then does not say that \
            the record is missing, only that it is not committed yet.",
    lag_ms: A_DAY_MS,
    replicas: &[1, 2, 3],
    min_isr: 2,
    steps: &[
        Step {
            title: "The produce times out",
            text: "Answers from broker 1 to broker 3 are held in the network, and one record is produced with acks=all. \
                   Brokers 1 and 2 write it. They are a majority, and as many as min.insync.replicas, but broker 3 is \
                   still in the ISR, so the leader waits for it. After 6 seconds the producer gets REQUEST_TIMED_OUT.",
            acts: || vec![hold(1, 3), produce(1, -1, Some(1))],
            check: |seen| {
                let mut produced = seen.produced.iter();
                let timed_out = produced.any(|p| p.is_refused_with("REQUEST_TIMED_OUT"));
                when(
                    timed_out && has_record(seen, 1) && has_record(seen, 2),
                    || "REQUEST_TIMED_OUT, and the record is in two logs.".to_owned(),
                    "a timeout, and the record on brokers 1 and 2",
                )
            },
        },
        Step {
            title: "The record is committed after all",
            text: "Broker 3 is let through and fetches the record. The high watermark passes it, and consumers can read \
                   what the producer was told had failed. A producer that sends it again without idempotence writes it \
                   twice.",
            acts: || vec![Action::Heal],
            check: |seen| {
                when(
                    has_record(seen, 3) && seen.now.leader_high_watermark() >= Some(1),
                    || "The record is in three logs, below the high watermark.".to_owned(),
                    "the record on broker 3, and the high watermark past it",
                )
            },
        },
    ],
};

fn has_record(seen: &Seen<'_>, broker: i32) -> bool {
    let broker = seen.now.broker(broker);
    broker.is_some_and(|broker| broker.log_end_offset >= Some(1))
}
