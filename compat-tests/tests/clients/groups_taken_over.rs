//! Groups of every kind pass from Apache Kafka to Highwater and back in one log directory, and their members go on.

use std::cell::RefCell;

use bytes::Bytes;
use compat_tests::broker::{Broker, BrokerKind};
use compat_tests::each_broker::{selected_brokers, turn};
use compat_tests::raw::{Connection, GroupScript};

use crate::support::until_seen;

const IN_APACHE_KAFKA: &str = "
    topic t 4
    topic u 2
    topic logs-1 1

    group stable
    set consumer.heartbeat.interval.ms=7000 consumer.session.timeout.ms=500000
    a join topics=t,u assignor=uniform rack=r1
    b join topics=t,u
    settle
    a commit t:0+u:1 offset=5 => t:0 ok, u:1 ok

    group revoking
    a join topics=u
    b join topics=u
    a beat => epoch=2 interval=5000 assigned=[u:0]

    group static
    a join topics=u instance=i1
    b join topics=u instance=i2
    settle
    b leave epoch=-2 => ok

    group regex
    a join topics=null regex=logs-.*
    a beat ~> assigned=[logs-1:0]

    group mixed
    n join topics=t
    c JoinGroup topics=u id=c rack=r2
    c SyncGroup => [u:0,1]
    settle

    group classic
    c JoinGroup topics=u
    c SyncGroup c@u:0,1 => ok
    c commit u:0 offset=6 v=8 => ok

    group empty
    a join topics=u
    a commit u:0 offset=7 => ok
    a leave => ok

    group doomed
    a join topics=u
    a commit u:0 => ok
    a leave => ok

    group share
    queue 2
    produce 10,10
    a share-join rack=r3
    a ShareFetch records=10 => acquired=[0-9x1]
    a ShareAcknowledge 0-2:accept 4-5:release 6:accept 7:reject => share:0 ok

    group share-doomed
    queue 1
";

/// The first heartbeat after loading compares the stored hash of the topics with the broker's own.
const UNCHANGED_IN_HIGHWATER: &str = "
    group stable
    a beat => interval=7000 assigned=null
    group revoking
    b beat => ok id=b epoch=3 interval=5000 assigned=null
    a beat => ok id=a epoch=2 interval=5000 assigned=null
    group static
    a beat => assigned=null
    group regex
    a beat => assigned=null
    group mixed
    n beat => assigned=null
    c Heartbeat => ok
    group classic
    c Heartbeat => ok

    group share
    a share-beat => epoch=5 interval=5000 assigned=null
    n join topics=t => GroupIdNotFound
    c JoinGroup topics=t => InconsistentGroupProtocol
    group streams
    a join topics=t => GroupIdNotFound
";

const IN_HIGHWATER: &str = "
    group stable
    c join topics=t,u => epoch=4
    settle => sizes=2,2,2 given-up=2
    set consumer.heartbeat.interval.ms=8000

    group revoking
    a ack => epoch=3
    a commit u:0 epoch=2 => u:0 ok
    a commit u:1 epoch=2 => StaleMemberEpoch
    b beat => assigned=[u:1]
    # Amid the next revocation.
    a beat topics=t,u => epoch=4
    c join topics=t => epoch=5
    a beat => epoch=4 interval=5000 assigned=[t:0,1+u:0]

    group static
    b2 join topics=u instance=i2 => epoch=3 interval=5000 assigned=[u:1]
    a leave epoch=-2 => ok

    group regex
    topic logs-2 1
    a beat ~> assigned=[logs-1:0+logs-2:0]

    group mixed
    n leave => ok
    c Heartbeat => RebalanceInProgress
    c JoinGroup => leader=c
    c SyncGroup c@u:0,1 => ok

    group classic
    n join topics=t => assigned=[t:0,1,2,3]
    c JoinGroup => ok
    c SyncGroup => [u:0,1]

    group doomed
    delete => doomed ok

    group share
    a ShareFetch epoch=0 => acquired=[3x1,4-5x2,8-19x1]
    a ShareAcknowledge 3:accept 4:release 8-14:accept 15-16:release 17:reject => share:0 ok
    topic share 3
    produce 2 at=share:2
    a share-beat ~> assigned=[share:0,1,2]
    b share-join topics=u
    b share-beat ~> assigned=[u:0,1]
    a share-beat => ok

    group share-doomed
    delete => share-doomed ok
";

const UNCHANGED_IN_APACHE_KAFKA: &str = "
    group stable
    a beat => interval=8000 assigned=null
    group revoking
    a beat => ok id=a epoch=4 interval=5000 assigned=null
    group static
    b2 beat => assigned=null
    group regex
    a beat => assigned=null
    group mixed
    c Heartbeat => ok
    group classic
    n beat => assigned=null
    c Heartbeat => ok
    group share
    a share-beat => assigned=null
    b share-beat => assigned=null
";

const BACK_IN_APACHE_KAFKA: &str = "
    group revoking
    a ack => epoch=5
    a commit t:0 epoch=4 => t:0 ok
    a commit t:0 epoch=3 => StaleMemberEpoch
    a commit u:0 epoch=2 => u:0 ok
    c beat => assigned=[t:2,3]
    group static
    a2 join topics=u instance=i1 => epoch=3 interval=5000 assigned=[u:0]
    group regex
    topic logs-3 1
    a beat ~> logs-3:0
    group empty
    a join => assigned=[u:0,1]
    group share
    set => share.auto.offset.reset=earliest
    a ShareFetch epoch=0 => acquired=[4x3,5x2,15-16x2,18-19x1]
    a ShareFetch from=share:2 => acquired=[0-1x1]
    list types=share => share type=share state=Stable
    list types=streams => streams type=streams
";

const GROUPS: [&str; 8] = [
    "stable", "revoking", "static", "regex", "mixed", "classic", "empty", "doomed",
];

const SHARE_GROUPS: &str = "
    group share
    share-describe groups=share,share-doomed
    share-offsets groups=share,share-doomed
    set
";

/// All that can be asked about the groups but those of Streams.
fn description(script: &mut GroupScript) -> String {
    let each = GROUPS
        .map(|group| format!("group {group}\ndescribe\nDescribeGroups\nadmin fetch all\nset\n"));
    run(
        script,
        &format!(
            "list types=consumer,classic,share\n{}{SHARE_GROUPS}",
            each.concat()
        ),
    )
}

#[track_caller]
fn run(script: &mut GroupScript, steps: &str) -> String {
    script
        .run(steps)
        .unwrap_or_else(|error| panic!("{error:#}"))
}

/// The codec has no requests of Streams groups. Gives the answer after its header and throttle time.
fn call_by_hand(connection: &mut Connection, key: i16, fields: &[&[u8]]) -> Bytes {
    let header: &[&[u8]] = &[
        &key.to_be_bytes(),
        b"\0\0",
        b"\0\0\0\x01",
        b"\0\x03raw",
        b"\0",
    ];
    let frame = [header, fields].concat().concat();
    let length = i32::try_from(frame.len()).unwrap().to_be_bytes();
    connection.write(&[&length, &frame[..]].concat()).unwrap();
    connection
        .read_frame()
        .unwrap()
        .expect("an answer")
        .0
        .slice(9..)
}

fn join_streams_group(broker: &Broker) {
    const STREAMS_GROUP_HEARTBEAT: i16 = 88;
    let mut connection = Connection::open(broker.address()).unwrap();
    let join: [&[u8]; 8] = [
        b"\x08streams\x09streamer",
        // Both epochs are 0; no instance id, no rack.
        &[0; 10],
        &600_000_i32.to_be_bytes(),
        // A topology at epoch 0, whose one subtopology "0" reads "t".
        b"\x01\0\0\0\0\x02\x020\x02\x02t\x01\x01\x01\x01\x01\0\0",
        // No tasks.
        b"\x01\x01\x01",
        b"\x08process",
        // No endpoint, tags or offsets; no shutdown.
        b"\xff\0\0\0\0",
        b"\0",
    ];
    let answer = call_by_hand(&mut connection, STREAMS_GROUP_HEARTBEAT, &join);
    assert!(answer.starts_with(&[0, 0]), "{answer:?}");
}

fn describe_streams_group(broker: &Broker) -> String {
    const STREAMS_GROUP_DESCRIBE: i16 = 89;
    let mut connection = Connection::open(broker.address()).unwrap();
    let streams = call_by_hand(
        &mut connection,
        STREAMS_GROUP_DESCRIBE,
        &[b"\x02\x08streams\0\0"],
    );
    format!("{streams:?}")
}

#[test]
fn groups_pass_from_apache_kafka_to_highwater_and_back() {
    for kind in selected_brokers() {
        pass_through(*kind);
    }
}

/// With Apache Kafka in Highwater's place, this shows that the expectations are right.
fn pass_through(middle: BrokerKind) {
    let _turn = turn(BrokerKind::ApacheKafka);
    let folder = tempfile::tempdir().unwrap();
    let options = GroupScript::share_broker_options()
        .log_dir(folder.path())
        // Racks are part of the hash.
        .set("broker.rack", "rack-a");
    let of_kafka = options
        .clone()
        .set("group.streams.initial.rebalance.delay.ms", 0)
        .set("group.streams.session.timeout.ms", 600_000)
        .set("group.streams.max.session.timeout.ms", 600_000);

    let mut kafka = Broker::start(BrokerKind::ApacheKafka, of_kafka.clone()).unwrap();
    let mut script = GroupScript::new(kafka.address()).unwrap();
    run(&mut script, IN_APACHE_KAFKA);
    join_streams_group(&kafka);
    let streams = describe_streams_group(&kafka);
    assert!(streams.contains("streamer"), "{streams}");
    let described = description(&mut script);
    kafka.stop().unwrap();

    let options = match middle {
        BrokerKind::Highwater => options,
        BrokerKind::ApacheKafka => of_kafka,
    };
    let mut highwater = Broker::start(middle, options).unwrap();
    go_on(&mut script, &highwater, &described, UNCHANGED_IN_HIGHWATER);
    run(&mut script, IN_HIGHWATER);
    let described = description(&mut script);
    highwater.stop().unwrap();

    kafka.start_again().unwrap();
    go_on(&mut script, &kafka, &described, UNCHANGED_IN_APACHE_KAFKA);
    // Highwater has turned off the feature that it does not serve.
    run(&mut script, "feature streams.version 1 => ok");
    until_seen(|| describe_streams_group(&kafka), streams);
    run(&mut script, BACK_IN_APACHE_KAFKA);
}

/// The groups are as they were described, before and after heartbeats that change nothing.
fn go_on(script: &mut GroupScript, broker: &Broker, described: &str, heartbeats: &str) {
    script.move_to(broker.address()).unwrap();
    if !broker.is_highwater() {
        // Just after its start, Apache Kafka may say that a group is not found which it describes a moment later.
        let script = RefCell::new(&mut *script);
        until_seen(|| description(&mut script.borrow_mut()), described);
    }
    for steps in ["", heartbeats] {
        run(script, steps);
        let now = description(script);
        assert!(
            now == described,
            "{} has\n{now}\nin place of\n{described}",
            broker.kind()
        );
    }
}
