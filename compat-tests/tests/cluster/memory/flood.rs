//! Clients that add one kind of state until they are refused. Each returns how much was admitted.

use bytes::Bytes;
use compat_tests::cluster::Cluster;
use compat_tests::groups::coordinator::{self, COMMIT_VERSION, HEARTBEAT_VERSION};
use compat_tests::process::eventually;
use compat_tests::raw::{
    Batch, Connection, ShareMember, ShareSession, TxnProducer, code, create_topic_request,
    fetch_partition, fetch_request, produce_request,
};
use kafka_protocol::messages::OffsetCommitRequest;
use kafka_protocol::protocol::Request;

use super::TOPIC;

const IN_FLIGHT: usize = 64;

/// Sends `requests` until one has the error `refusal`, and counts those without an error. A request for another
/// coordinator, or for one that is loading, is left out.
fn until_refused<R: Request>(
    connection: &mut Connection,
    (version, refusal): (i16, i16),
    mut requests: impl Iterator<Item = R>,
    error_code: impl Fn(&R::Response) -> i16,
) -> usize {
    let mut admitted = 0;
    loop {
        let sent = requests
            .by_ref()
            .take(IN_FLIGHT)
            .map(|it| connection.send(version, &it).unwrap());
        let codes = Vec::from_iter(
            (0..sent.count()).map(|_| error_code(&connection.receive::<R>(version).unwrap())),
        );
        let expected = [
            code::NONE,
            code::NOT_COORDINATOR,
            code::COORDINATOR_LOAD_IN_PROGRESS,
            refusal,
        ];
        assert!(codes.iter().all(|it| expected.contains(it)), "{codes:?}");
        admitted += codes.iter().filter(|it| **it == code::NONE).count();
        if codes.is_empty() || codes.contains(&refusal) {
            return admitted;
        }
    }
}

fn group_name(number: usize) -> String {
    format!("tool-{number:016}")
}

fn commit(group: &str, partitions: i32) -> OffsetCommitRequest {
    let outsider = coordinator::heartbeat(group, "", -1);
    coordinator::commit(&outsider, TOPIC, &Vec::from_iter(0..partitions), 0)
}

/// Makes `group` a known one that is idle.
pub(super) fn commit_once(cluster: &Cluster, group: &str, partitions: i32) {
    eventually(Cluster::PATIENCE, "a commit", || {
        let mut connection = coordinator::connect(cluster.address(1).unwrap(), group).ok()?;
        let reply = connection
            .call(COMMIT_VERSION, &commit(group, partitions))
            .unwrap();
        (reply.topics[0].partitions.iter())
            .all(|it| it.error_code == code::NONE)
            .then_some(())
    });
}

/// Groups that each commit an offset in so many partitions.
pub(super) fn groups(
    connection: &mut Connection,
    partitions: i32,
    numbers: impl Iterator<Item = usize>,
) -> usize {
    let requests = numbers.map(|number| commit(&group_name(number), partitions));
    let kind = (COMMIT_VERSION, code::COORDINATOR_NOT_AVAILABLE);
    until_refused(connection, kind, requests, |it| {
        it.topics[0].partitions[0].error_code
    })
}

/// Members of the consumer protocol. `group_of` gives the number of each one's group.
pub(super) fn members(connection: &mut Connection, group_of: impl Fn(usize) -> usize) -> usize {
    let requests = (0..).map(|number: usize| {
        let group = group_name(group_of(number));
        coordinator::join(&group, &format!("member-{number}"), TOPIC)
    });
    let kind = (HEARTBEAT_VERSION, code::COORDINATOR_NOT_AVAILABLE);
    until_refused(connection, kind, requests, |it| it.error_code)
}

pub(super) fn transactional_ids(connection: &mut Connection) -> usize {
    let requests = (0..).map(|number| TxnProducer::new(&format!("flood-{number}")).init());
    until_refused(
        connection,
        (4, code::COORDINATOR_NOT_AVAILABLE),
        requests,
        |it| it.error_code,
    )
}

/// Writes each of `batches` to so many partitions.
pub(super) fn producers(
    connection: &mut Connection,
    partitions: i32,
    batches: impl Iterator<Item = Bytes>,
) -> usize {
    let to_all = |batch: Bytes| Vec::from_iter((0..partitions).map(|index| (index, batch.clone())));
    let requests = batches.map(|batch| produce_request(TOPIC, to_all(batch)));
    until_refused(connection, (9, code::NOT_ENOUGH_REPLICAS), requests, |it| {
        it.responses[0].partition_responses[0].error_code
    })
}

/// The one batch of each of an endless row of producers.
pub(super) fn short_lived() -> impl Iterator<Item = Bytes> {
    (1 << 40..).map(|id| Batch::small(1).from_producer(id, 0, 0).encode())
}

/// Topics of 100 partitions.
pub(super) fn topics(connection: &mut Connection) -> usize {
    let requests = (0..).map(|number| create_topic_request(&format!("flood-{number}"), 100, 1));
    until_refused(connection, (7, code::POLICY_VIOLATION), requests, |it| {
        it.topics[0].error_code
    })
}

pub(super) fn fetch_sessions(connection: &mut Connection, partitions: i32) -> usize {
    let all = Vec::from_iter((0..partitions).map(|index| fetch_partition(index, 0)));
    let request = fetch_request(TOPIC, all)
        .with_session_epoch(0)
        .with_max_bytes(1);
    std::iter::repeat_with(|| connection.call(12, &request).unwrap())
        .take_while(|it| it.session_id != 0)
        .count()
}

/// Share groups that fetch from all partitions. Their sessions last as long as the connections that are returned.
pub(super) fn share_groups(cluster: &Cluster, partitions: usize) -> Vec<Connection> {
    let mut connections = Vec::new();
    loop {
        let (group, mut connection) = (
            format!("share-{}", connections.len()),
            cluster.connect(1).unwrap(),
        );
        let mut member = ShareMember::new(&group, "member", &[TOPIC]);
        let is_assigned = compat_tests::process::poll(std::time::Duration::from_secs(10), || {
            member.heartbeat(&mut connection).unwrap();
            (member.assigned.len() == partitions).then_some(())
        });
        if is_assigned.is_none() {
            return connections;
        }
        let session = ShareSession::new(&group, "member");
        let request = session
            .fetch_request(&member.assigned, &[])
            .with_max_wait_ms(0)
            .with_max_records(1);
        let reply = connection.call(1, &request).unwrap();
        let mut results = reply.responses.iter().flat_map(|topic| &topic.partitions);
        if reply.error_code != code::NONE
            || results.any(|it| it.error_code == code::UNKNOWN_SERVER_ERROR)
        {
            return connections;
        }
        connections.push(connection);
    }
}
