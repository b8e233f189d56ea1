//! A consumer reads from the replica in its own rack (KIP-392), and only up to that replica's high watermark.

use super::{A_DAY_MS, Lesson, Seen, Step, hold, produce, when};
use crate::action::Action;
use crate::consumer::Answer;

/// The follower in the consumer's rack.
const NEAR: i32 = 3;

pub(super) static LESSON: Lesson = Lesson {
    name: "follower-fetch",
    title: "Fetching from a follower",
    about: "Each broker is in a rack of its own, zone-1 to zone-3. A consumer with client.rack=zone-3 reads from broker 3, \
            although broker 1 leads.",
    lag_ms: A_DAY_MS,
    replicas: &[1, 2, 3],
    min_isr: 2,
    steps: &[
        Step {
            title: "The leader names a replica",
            text: "Two records are produced with acks=all. The consumer sends its fetch to the leader, with its rack. The \
                   leader answers without records, and names broker 3 as the preferred read replica, because that one is \
                   in sync and in the same rack. The consumer fetches there.",
            acts: || vec![produce(2, -1, Some(1)), consume(0)],
            check: |seen| {
                when(
                    has_read_to(seen, 2),
                    || "Broker 3 has served m0 and m1.".to_owned(),
                    "two records from broker 3",
                )
            },
        },
        Step {
            title: "A record that is not committed",
            text: "Answers from broker 1 to broker 2 are held in the network, and m2 is produced with acks=1. Broker 3 \
                   fetches it. Broker 2 is in the ISR and lacks it, so the high watermark stays at 2.",
            acts: || vec![hold(1, 2), produce(1, 1, Some(1))],
            check: |seen| {
                let near = seen.now.broker(NEAR);
                when(
                    near.is_some_and(|it| it.has("m2") && it.high_watermark == Some(2)),
                    || "Broker 3 has LEO 3 and HW 2.".to_owned(),
                    "m2 on broker 3, and its high watermark at 2",
                )
            },
        },
        Step {
            title: "The follower keeps it back",
            text: "The consumer reads from offset 0 again. Broker 3 has three records and serves two. Like a leader, it \
                   serves only what is below its high watermark, since an election could still take m2 away.",
            acts: || vec![consume(0)],
            check: |seen| {
                when(
                    has_read_to(seen, 2),
                    || "Broker 3 has served m0 and m1, but not m2.".to_owned(),
                    "only two records from broker 3",
                )
            },
        },
        Step {
            title: "Committed, and served",
            text: "Broker 2 is let through, and the leader commits m2. The consumer's fetch from offset 2 waits at broker \
                   3, which learns the new high watermark from the answer to its own next fetch. That is why records \
                   arrive a little later from a follower than from the leader.",
            acts: || vec![Action::Heal, consume(2)],
            check: |seen| {
                when(
                    has_read_to(seen, 3),
                    || "Broker 3 has served m2.".to_owned(),
                    "m2 from broker 3",
                )
            },
        },
    ],
};

fn consume(offset: i64) -> Action {
    Action::Consume {
        beside: NEAR,
        offset,
    }
}

fn has_read_to(seen: &Seen<'_>, end_offset: i64) -> bool {
    let broker = NEAR;
    seen.answer == Some(Answer::Records { broker, end_offset })
}
