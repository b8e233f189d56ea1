//! Each client takes up the heartbeat interval of every answer. Highwater relies on that to settle a group sooner.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use compat_tests::each_broker::for_each_broker_with;
use compat_tests::groups::Protocol::Consumer;
use compat_tests::groups::coordinator::set_heartbeat_interval;
use compat_tests::process::poll;

use super::{CLIENTS, PARTITIONS, group_of, proxy};
use crate::support::{LIMIT, create_topic};

/// The time between two heartbeats of a client, and the interval that the answer to the first had.
#[derive(Debug)]
struct Pause {
    client_id: String,
    told_ms: i32,
    taken: Duration,
}

#[test]
fn clients_follow_an_interval_that_changes() {
    let (sender, pauses) = channel();
    let mut last: Option<(Instant, i32)> = None;
    let options = proxy::start(move |heartbeat| {
        let told = (heartbeat.arrived, heartbeat.answer.heartbeat_interval_ms);
        last.replace(told).is_none_or(|(before, told_ms)| {
            let pause = Pause {
                client_id: heartbeat.client_id,
                told_ms,
                taken: heartbeat.arrived - before,
            };
            sender.send(pause).is_ok()
        })
    });
    let options = options.set("group.consumer.min.heartbeat.interval.ms", 200);

    for_each_broker_with(&options, |broker| {
        create_topic(broker, "paced", PARTITIONS, &[]);
        let mut group = group_of(broker, "paced", PARTITIONS);
        pauses.try_iter().for_each(drop);
        for client in CLIENTS {
            let program = group.start(client);
            group.join(program, client.name(), Consumer);
        }
        let epoch = group.settle();
        if broker.is_highwater() {
            all_follow(&pauses, 100..=1000);
        }
        all_follow(&pauses, 5000..=5000);
        for interval_ms in [200, 2000] {
            pauses.try_iter().for_each(drop);
            set_heartbeat_interval(broker.address(), "paced", interval_ms).unwrap();
            all_follow(&pauses, interval_ms..=interval_ms);
        }
        assert_eq!(group.settle(), epoch);
    });
}

/// Waits until each client has once paused for about an interval of this range, as it was told. A busy machine only
/// makes that take longer.
#[track_caller]
fn all_follow(pauses: &Receiver<Pause>, intervals_ms: RangeInclusive<i32>) {
    let mut missing = BTreeMap::from(CLIENTS.map(|client| (client.name(), None)));
    poll(LIMIT, || {
        for pause in pauses.try_iter() {
            let told = Duration::from_millis(pause.told_ms.unsigned_abs().into());
            let about = told / 2..told + Duration::from_millis(500);
            if intervals_ms.contains(&pause.told_ms) && about.contains(&pause.taken) {
                missing.remove(pause.client_id.as_str());
            } else if let Some(last) = missing.get_mut(pause.client_id.as_str()) {
                *last = Some(pause);
            }
        }
        missing.is_empty().then_some(())
    });
    assert!(missing.is_empty(), "not {intervals_ms:?} ms: {missing:?}");
}
