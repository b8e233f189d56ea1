//! Consume, transform, produce: offsets are committed in transactions, with the member's epoch.

use compat_tests::clients::Client;
use compat_tests::each_broker::for_each_broker_with;
use compat_tests::groups::Protocol::Consumer;
use compat_tests::groups::{Group, Load};

use super::{group_of, short_sessions, under_load};
use crate::support::create_topic;

with_each_client!(each_record_is_copied_once);

fn each_record_is_copied_once(client: Client) {
    let options = short_sessions().set("transaction.state.log.num.partitions", 1);
    for_each_broker_with(&options, |broker| {
        create_topic(broker, "copies", 1, &[]);
        let (_, load, mut group) = under_load(broker);
        let [program, killed] = [(); 2].map(|()| group.start(client));
        let join = |group: &mut Group, program, name, id| {
            let settings = format!("copy-to=copies transactional-id={id}");
            group.join_with(program, name, Consumer, &settings);
            group.settle_and_work();
        };
        join(&mut group, program, "first", "one");
        join(&mut group, killed, "killed", "two");
        join(&mut group, program, "third", "three");
        group.kill("killed");
        join(&mut group, program, "successor", "two");
        group.leave("first");
        group.settle_and_work();
        let records = load.stop();
        group.commit_all(&records);
        group.leave("third");
        group.leave("successor");

        let mut readers = group_of(broker, "copies", 1);
        let program = readers.start(Client::FranzGo);
        readers.join(program, "reader", Consumer);
        // Who has read a record behind the copies has read them all.
        readers.read_all(&Load::start(&[broker.address()], "copies", 1).stop());
        let mut copies = readers.values();
        copies.retain(|value| *value != Load::VALUE);
        let mut unique = copies.clone();
        unique.sort_unstable();
        unique.dedup();
        assert_eq!(unique.len(), copies.len(), "copied twice: {copies:?}");
        for ((_, partition), offset) in &records {
            let value = format!("{partition}:{offset}");
            let found = unique.binary_search(&value.as_str());
            assert!(found.is_ok(), "{value} is not copied");
        }
    });
}
