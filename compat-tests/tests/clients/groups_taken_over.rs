//! Groups of every kind pass from Apache Kafka to Highwater and back in one log directory, and their members go on.

use std::cell::RefCell;

use compat_tests::broker::{Broker, BrokerKind};
use compat_tests::each_broker::{selected_brokers, turn};
use compat_tests::raw::GroupScript;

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

    group streams-doomed
    application 1
    a streams-join
    a commit streams-doomed:0 => ok
    a streams-leave => ok

    group streams
    set streams.num.standby.replicas=1
    topic streams 1
    topic streams-counts-repartition 1
    topic streams-counts-changelog 1
    topology counting
    a streams-join instance=i1 rack=r1 tags=zone:z1 endpoint=one:1 => epoch=2 status=[] active=[0:0+1:0]
    a commit streams:0 offset=8 => streams:0 ok
    b streams-join => epoch=3
    # Amid the step from active to standby.
    a streams-beat => epoch=2 status=[] active=[0:0] standby=[1:0]
";

/// Only Highwater answers a member's first heartbeat after loading with its assignment.
const REPEATED_BY_HIGHWATER: &str = "
    group stable
    a beat => ok id=a epoch=3 interval=7000 assigned=[t:
    group revoking
    b beat => ok id=b epoch=3 interval=5000 assigned=[]
    group static
    a beat => assigned=[u:0]
    group regex
    a beat => assigned=[logs-1:0]
    group mixed
    n beat => assigned=[t:0,1,2,3]
";

/// The first heartbeat after loading compares the stored hash of the topics with the broker's own.
const UNCHANGED_IN_HIGHWATER: &str = "
    group stable
    a beat => interval=7000 assigned=null
    group revoking
    b beat => ok id=b epoch=3 interval=5000 assigned=null
    a beat => ok id=a epoch=2 interval=5000 assigned=REVOKING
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
    n join topics=t => GroupIdNotFound
    b streams-beat => ok epoch=3 status=[]
    a streams-beat => ok epoch=2 status=[]
    streams-describe whole => instance=i1 rack=r1 client=a/127.0.0.1 topology=0 process=a endpoint=one:1 tags=zone:z1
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

    group streams-doomed
    delete => streams-doomed ok

    group streams
    a streams-ack => ok epoch=3
    b streams-beat => active=[1:0]
    a commit streams:0 epoch=2 offset=9 => streams:0 ok
    a streams-leave epoch=-2 => ok
    a2 streams-join instance=i1 process=a rack=r1 tags=zone:z1 endpoint=one:2 => epoch=3 status=[] active=[0:0] standby=[1:0]

    group streams-new
    application 2 streams.num.standby.replicas=1
    a streams-join tags=zone:z2 endpoint=two:2
    b streams-join
    a streams-beat => epoch=2 status=[] active=[0:0] standby=[0:1]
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
    group streams
    a2 streams-beat => ok epoch=3 status=[]
    b streams-beat => ok epoch=3 status=[]
    group streams-new
    b streams-beat => ok epoch=3 status=[]
    streams-describe whole => process=a endpoint=two:2 tags=zone:z2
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
    group streams
    b commit streams-counts-repartition:0 epoch=2 => StaleMemberEpoch
    group streams-new
    a streams-ack => ok epoch=3
    a commit streams-new:0 epoch=2 => streams-new:0 ok
    b streams-beat => active=[0:1] standby=[0:0]
    # The topology is the one that was stored.
    c streams-join => ok epoch=4
";

const GROUPS: [&str; 8] = [
    "stable", "revoking", "static", "regex", "mixed", "classic", "empty", "doomed",
];

const OTHER_GROUPS: &str = "
    group share
    share-describe groups=share,share-doomed
    share-offsets groups=share,share-doomed
    set
    group streams
    streams-describe groups=streams,streams-new,streams-doomed
    admin fetch all
    set
";

/// All that can be asked about the groups.
fn description(script: &mut GroupScript) -> String {
    let each = GROUPS
        .map(|group| format!("group {group}\ndescribe\nDescribeGroups\nadmin fetch all\nset\n"));
    run(script, &format!("list\n{}{OTHER_GROUPS}", each.concat()))
}

#[track_caller]
fn run(script: &mut GroupScript, steps: &str) -> String {
    script
        .run(steps)
        .unwrap_or_else(|error| panic!("{error:#}"))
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
    let options = GroupScript::streams_broker_options()
        .log_dir(folder.path())
        // Racks are part of the hash.
        .set("broker.rack", "rack-a");

    let mut kafka = Broker::start(BrokerKind::ApacheKafka, options.clone()).unwrap();
    let mut script = GroupScript::new(kafka.address()).unwrap();
    run(&mut script, IN_APACHE_KAFKA);
    let described = description(&mut script);
    kafka.stop().unwrap();

    let mut highwater = Broker::start(middle, options).unwrap();
    // Highwater also repeats a revocation until it is acknowledged.
    let (repeated, revoking) = match middle {
        BrokerKind::Highwater => (REPEATED_BY_HIGHWATER, "[u:0]"),
        BrokerKind::ApacheKafka => ("", "null"),
    };
    let heartbeats = repeated.to_owned() + &UNCHANGED_IN_HIGHWATER.replace("REVOKING", revoking);
    go_on(&mut script, &highwater, &described, &heartbeats);
    run(&mut script, IN_HIGHWATER);
    let described = description(&mut script);
    highwater.stop().unwrap();

    kafka.start_again().unwrap();
    go_on(&mut script, &kafka, &described, UNCHANGED_IN_APACHE_KAFKA);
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
