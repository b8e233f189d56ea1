//! One broker is killed amid transactions, and the other starts on its directory and port. The clients keep running.

use compat_tests::broker::{Broker, BrokerKind, BrokerOptions};
use compat_tests::clients::Client;
use compat_tests::each_broker::turn;
use compat_tests::process::free_port;

use crate::support::{create_topic, unique, until_seen};
use crate::transact::{COMMITTED, GroupOffset, Program, group_offset};

/// One client's transactions in a topic of its own.
struct Transactions {
    program: Program,
    /// Also the name of the group and the transactional id of `idle`.
    topic: String,
    /// A producer whose transactions are finished.
    idle: String,
    /// A producer whose open transaction has a record and an offset.
    open: String,
}

impl Transactions {
    fn begin(client: Client, broker: &Broker) -> Self {
        let mut program = Program::of(client, &broker.bootstrap());
        let topic = unique(client.name());
        create_topic(broker, &topic, 1, &[]);
        let idle = program.producer(&topic);
        program.commit(&idle, &[&topic], "committed");
        program.write(&idle, &[&topic], "aborted");
        program.step(&["abort", &idle]);
        let open = program.member(&topic, &topic, COMMITTED);
        program.init(&open, &unique("open"));
        program.reads(&open, &["committed"]);
        program.write(&open, &[&topic], "open");
        program.step(&["offsets", &open]);
        program.step(&["leave", &open]);
        Self {
            program,
            topic,
            idle,
            open,
        }
    }

    fn finish(&mut self, broker: &Broker, abandoned: &str) {
        let Self {
            program,
            topic,
            idle,
            open,
        } = self;
        let offset = || group_offset(&broker.bootstrap(), topic, topic);
        until_seen(offset, GroupOffset::Pending);
        program.step(&["send", open, topic, "continued"]);
        program.step(&["commit", open]);
        until_seen(|| matches!(offset(), GroupOffset::Stable(1..)), true);

        program.commit(idle, &[topic], "resumed");
        program.write(idle, &[topic], "fenced");
        let successor = program.producer(topic);
        program.commit(&successor, &[topic], "last");
        program.fenced(&["commit", idle]);

        // All from the third on lie behind the abandoned transaction.
        let reader = program.reader(topic, COMMITTED);
        program.reads(
            &reader,
            &["committed", "open", "continued", "resumed", "last"],
        );
        program.commits_too_late(abandoned);
    }
}

fn take_over(from: BrokerKind, to: BrokerKind) {
    let _turn = turn(BrokerKind::ApacheKafka);
    let folder = tempfile::tempdir().unwrap();
    let options = BrokerOptions::new()
        .log_dir(folder.path())
        .set(
            "listeners",
            format!("PLAINTEXT://127.0.0.1:{}", free_port().unwrap()),
        )
        // Apache Kafka waits for the session of the killed broker to expire.
        .set("broker.session.timeout.ms", 4000)
        .set("broker.heartbeat.interval.ms", 500)
        .set("offsets.topic.num.partitions", 3)
        .set("transaction.state.log.num.partitions", 3)
        // Not before the start is over: Apache Kafka completes an abort without its marker if it began that abort
        // in the leadership of the killed broker.
        .set(
            "transaction.abort.timed.out.transaction.cleanup.interval.ms",
            15_000,
        );
    let mut broker = Broker::start(from, options.clone()).unwrap();
    // Java speaks version 2 of the transaction protocol, librdkafka version 1.
    let mut clients =
        [Client::Java, Client::ConfluentKafka].map(|client| Transactions::begin(client, &broker));
    let abandoned = clients
        .each_mut()
        .map(|client| client.program.abandon(&unique("abandoned"), &client.topic));
    broker.kill().unwrap();

    let broker = Broker::start(to, options).unwrap();
    for (client, abandoned) in clients.iter_mut().zip(abandoned) {
        client.finish(&broker, &abandoned);
    }
}

#[test]
fn highwater_finishes_the_transactions_of_apache_kafka() {
    take_over(BrokerKind::ApacheKafka, BrokerKind::Highwater);
}

#[test]
fn apache_kafka_finishes_the_transactions_of_highwater() {
    take_over(BrokerKind::Highwater, BrokerKind::ApacheKafka);
}
