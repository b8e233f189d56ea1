use bytes::{Buf as _, Bytes};
use highwater_broker::api::apis;
use highwater_network::ListenerKind;
use highwater_wire::schema::{Api, Field, Kind, Role};
use kafka_protocol::messages::*;
use kafka_protocol::protocol::{Decodable, HeaderVersion};

use super::message::{Struct, Value};
use super::refusal::{Target, merge};
use super::request::Request;

const ERROR: i16 = 7;

/// Two elements in each array. The second topic is `t1`, with an id of ones, and the second partition is 1.
fn sample(fields: &'static [Field], version: i16, place: u8) -> Struct {
    let one = |field: &'static Field, place: u8| match field.kind {
        Kind::Struct => Value::Struct(sample(field.fields, version, place)),
        Kind::String | Kind::Bytes => Value::Plain(format!("t{place}").into()),
        Kind::Uuid => Value::Plain(vec![place; 16].into()),
        kind if field.role == Role::Partition => Value::number(place.into(), kind.width().unwrap()),
        kind => Value::number(1, kind.width().unwrap()),
    };
    let value = |field: &'static Field| {
        if field.is_array {
            Value::Array(vec![one(field, 0), one(field, 1)])
        } else {
            one(field, place)
        }
    };
    let fields = fields.iter().filter(|field| field.is_mandatory_in(version));
    Struct {
        fields: fields.map(|field| (field, value(field))).collect(),
        tags: Bytes::new(),
    }
}

fn request(key: ApiKey, version: i16) -> Request {
    request_of(key as i16, version)
}

fn request_of(key: i16, version: i16) -> Request {
    let api = Api::of(key).unwrap();
    let encoding = api.encoding(version);
    let mut frame = [
        &key.to_be_bytes()[..],
        &version.to_be_bytes(),
        &[0, 0, 0, 9, 0, 1, b'c'],
    ]
    .concat();
    frame.extend(encoding.is_flexible.then_some(0));
    sample(api.request(), version, 0).encode(encoding, &mut frame);
    let read = Request::read(&frame.clone().into());
    let read = read.unwrap_or_else(|| panic!("the broker refuses {key:?} {version}"));
    assert_eq!(read.with_body(&read.body), frame, "{key:?} {version}");
    read
}

fn all_served() -> impl Iterator<Item = (i16, i16)> {
    apis(ListenerKind::Broker)
        .flat_map(|api| (api.min_version..=api.max_version).map(|version| (api.key, version)))
}

fn values(message: &Struct, role: Role) -> Vec<u8> {
    let mut found = Vec::new();
    message.for_each(role, &mut |_, bytes| found.push(bytes.last().unwrap() % 16));
    found
}

/// As kafka-protocol reads the response.
fn typed<R: Decodable + HeaderVersion>(request: &Request, response: &Struct, version: i16) -> R {
    let mut frame = Bytes::from(request.exchange.encode(response).to_vec());
    frame.advance(4);
    let header = ResponseHeader::decode(&mut frame, R::header_version(version));
    assert_eq!(header.unwrap().correlation_id, 9);
    let response = R::decode(&mut frame, version).unwrap();
    assert!(frame.is_empty());
    response
}

fn refused<R: Decodable + HeaderVersion>(key: ApiKey, version: i16) -> R {
    let request = request(key, version);
    typed(
        &request,
        &request.fail(None, ERROR).unwrap().refused,
        version,
    )
}

const SECOND: Target<'_> = Target {
    name: "t1",
    id: Some([1; 16]),
    partition: Some(1),
};

#[test]
fn every_version_of_every_api_can_be_failed() {
    for (key, version) in all_served() {
        let request = request_of(key, version);
        let failure = request.fail(None, ERROR);
        let failure = failure.unwrap_or_else(|| panic!("{key:?} {version} has no error"));
        let response = request
            .exchange
            .decode(&request.exchange.encode(&failure.refused));
        assert_eq!(
            response.unwrap().first_error(),
            Some(ERROR),
            "{key:?} {version}"
        );
    }
}

#[test]
fn a_refused_partition_and_the_rest_make_up_the_request() {
    use ApiKey::*;
    let by_partition = [
        Produce,
        Fetch,
        ListOffsets,
        OffsetCommit,
        TxnOffsetCommit,
        DeleteRecords,
        OffsetForLeaderEpoch,
        OffsetDelete,
        DescribeProducers,
        ElectLeaders,
    ]
    .map(|key| key as i16);
    for (key, version) in all_served().filter(|(key, _)| by_partition.contains(key)) {
        let mut request = request_of(key, version);
        request
            .body
            .set("ForgottenTopicsData", Value::Array(Vec::new()));
        let failure = request.fail(Some(&SECOND), ERROR).unwrap();
        let keys = |it: &Struct| (values(it, Role::Topic), values(it, Role::Partition));
        assert_eq!(
            keys(&failure.refused),
            (vec![1], vec![1]),
            "{key:?} {version}"
        );
        let rest = Request::read(&request.with_body(&failure.rest.unwrap())).unwrap();
        assert_eq!(
            keys(&rest.body),
            (vec![0, 1], vec![0, 1, 0]),
            "{key:?} {version}"
        );

        // Another error stands for the broker's answer to the rest.
        let mut response = rest.fail(None, 3).unwrap().refused;
        merge(&mut response, failure.refused);
        assert_eq!(
            keys(&response),
            (vec![0, 1], vec![0, 1, 0, 1]),
            "{key:?} {version}"
        );
        assert!(
            values(&response, Role::ErrorCode).ends_with(&[3, 3, 3, 7]),
            "{key:?} {version}"
        );
    }
}

#[test]
fn a_request_without_the_target_does_not_fail() {
    let other_topic = Target {
        name: "t2",
        id: None,
        partition: None,
    };
    let other_partition = Target {
        partition: Some(2),
        ..SECOND
    };
    for (key, version) in all_served() {
        for target in [other_topic, other_partition] {
            assert!(
                request_of(key, version)
                    .fail(Some(&target), ERROR)
                    .is_none(),
                "{key:?} {version}"
            );
        }
    }
}

#[test]
fn the_error_is_where_clients_look_for_it() {
    let fetch: FetchResponse = refused(ApiKey::Fetch, 12);
    let partition = &fetch.responses[1].partitions[1];
    assert_eq!((fetch.error_code, &**fetch.responses[1].topic), (0, "t1"));
    assert_eq!(
        (
            partition.partition_index,
            partition.error_code,
            partition.high_watermark
        ),
        (1, ERROR, -1)
    );
    assert_eq!(partition.preferred_read_replica.0, -1);

    let found: FindCoordinatorResponse = refused(ApiKey::FindCoordinator, 6);
    assert_eq!(
        (
            &*found.coordinators[1].key,
            found.coordinators[1].error_code
        ),
        ("t1", ERROR)
    );
    let offsets: OffsetFetchResponse = refused(ApiKey::OffsetFetch, 9);
    assert_eq!(
        (&**offsets.groups[1].group_id, offsets.groups[1].error_code),
        ("t1", ERROR)
    );
    let beat: ConsumerGroupHeartbeatResponse = refused(ApiKey::ConsumerGroupHeartbeat, 1);
    assert_eq!((beat.error_code, beat.assignment), (ERROR, None));
    let joined: JoinGroupResponse = refused(ApiKey::JoinGroup, 9);
    assert_eq!(
        (
            joined.error_code,
            joined.generation_id,
            joined.members.len()
        ),
        (ERROR, -1, 0)
    );
    let created: CreateTopicsResponse = refused(ApiKey::CreateTopics, 7);
    assert_eq!(
        (&**created.topics[1].name, created.topics[1].error_code),
        ("t1", ERROR)
    );
    let moved: AlterReplicaLogDirsResponse = refused(ApiKey::AlterReplicaLogDirs, 2);
    assert_eq!(&**moved.results[1].topic_name, "t1");
    let users: AlterUserScramCredentialsResponse = refused(ApiKey::AlterUserScramCredentials, 0);
    assert_eq!(
        Vec::from_iter(users.results.iter().map(|it| &*it.user)),
        ["t0", "t1"]
    );
    let quotas: AlterClientQuotasResponse = refused(ApiKey::AlterClientQuotas, 1);
    assert_eq!(&*quotas.entries[0].entity[1].entity_type, "t1");
    let versions: ApiVersionsResponse = refused(ApiKey::ApiVersions, 3);
    assert_eq!(versions.error_code, ERROR);
}

#[test]
fn metadata_keeps_its_brokers_and_fails_only_for_topics_that_it_names() {
    let mut request = request(ApiKey::Metadata, 13);
    let failure = request.fail(None, ERROR).unwrap();
    let response: MetadataResponse = typed(&request, &failure.refused, 13);
    assert_eq!(
        (response.error_code, response.topics[0].error_code),
        (0, ERROR)
    );
    assert!(values(&failure.rest.unwrap(), Role::Topic).is_empty());
    request.body.set("Topics", Value::Null);
    assert!(request.fail(None, ERROR).is_none());
}
