//! A rolling change from the classic protocol and back, under load and with the brokers' default settings.

use compat_tests::clients::Client;
use compat_tests::each_broker::for_each_broker;
use compat_tests::groups::Protocol;

use super::under_load;

with_each_client!(from_eager_and_back, from_cooperative_and_back);

fn from_eager_and_back(client: Client) {
    roll(client, Protocol::Eager);
}

fn from_cooperative_and_back(client: Client) {
    roll(client, Protocol::Cooperative);
}

fn roll(client: Client, classic: Protocol) {
    const MEMBERS: usize = 3;
    for_each_broker(|broker| {
        let (_, load, mut group) = under_load(broker);
        let program = group.start(client);
        // A group is not converted while its assignments have user data, as those of librdkafka's sticky assignor do.
        // So another client leads, and is the last to be replaced.
        let is_led_by_another =
            client == Client::ConfluentKafka && classic == Protocol::Cooperative;
        let leader = if is_led_by_another {
            group.start(Client::FranzGo)
        } else {
            program
        };
        group.join(leader, &format!("old-{}", MEMBERS - 1), classic);
        group.settle();
        for number in 0..MEMBERS - 1 {
            group.join(program, &format!("old-{number}"), classic);
        }
        group.settle_and_work();
        for (from, to, protocol) in [("old", "new", Protocol::Consumer), ("new", "back", classic)] {
            for number in 0..MEMBERS {
                group.leave(&format!("{from}-{number}"));
                // Apache Kafka may give a partition two owners if it converts a group amid a rebalance.
                if !broker.is_highwater() {
                    group.settle();
                }
                group.join(program, &format!("{to}-{number}"), protocol);
                group.settle_and_work();
            }
        }
        group.read_all(&load.stop());
    });
}
