//! A whole broker in this process: version negotiation, refused input, stopping and starting again.

mod fetch_sessions;
mod follower_turns;
mod idle_partitions;
mod leaders;
mod limits;
mod repairs;
mod stored_settings;

use crate::client::{Client, PATIENCE_MS, text};
use crate::node::Node;
use bytes::BufMut;
use highwater::EmbeddedBroker;
use highwater_broker::api::{CloseReason, apis};
use highwater_network::ListenerKind;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::{Decodable, StrBytes};
use test_kit::wait::until;

fn client_software(name: &str) -> ApiVersionsRequest {
    ApiVersionsRequest::default()
        .with_client_software_name(StrBytes::from_string(name.to_owned()))
        .with_client_software_version(StrBytes::from_static_str("1.0"))
}

#[test]
fn an_unknown_version_of_api_versions_is_answered_in_version_0_and_the_connection_goes_on() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    for version in [6, 99, i16::MAX, -1] {
        let mut frame = client.header(18, version, version > 0);
        frame.put_slice(&[0xff; 30]);
        client.send_frame(&frame);
        let mut body = client.receive_frame().slice(4..);
        let response = ApiVersionsResponse::decode(&mut body, 0).unwrap();
        assert!(body.is_empty());
        assert_eq!(response.error_code, 35, "version {version}");
        let listed = &response.api_keys;
        assert_eq!(
            (listed.len(), listed[0].api_key, listed[0].min_version),
            (1, 18, 0)
        );
        assert_eq!(listed[0].max_version, 5);
    }
    let response = client.call(&client_software("test"), 3);
    assert_eq!(response.error_code, 0);
    node.stop();
}

#[test]
fn api_versions_has_a_response_header_without_tags_and_tells_what_is_served() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    for version in 0..=4 {
        let response = client.call(&client_software("test"), version);
        assert_eq!(response.error_code, 0, "version {version}");
        let listed: Vec<_> = response
            .api_keys
            .iter()
            .map(|key| (key.api_key, key.max_version))
            .collect();
        let served: Vec<_> = apis(ListenerKind::Broker)
            .map(|entry| (entry.key, entry.max_version))
            .collect();
        assert_eq!(listed, served);
        let produce = response
            .api_keys
            .iter()
            .find(|key| key.api_key == 0)
            .unwrap();
        assert_eq!(
            produce.min_version, 0,
            "older librdkafka turns compression off otherwise"
        );
        assert_eq!(response.finalized_features.is_empty(), version < 3);
    }
    node.stop();
}

#[test]
fn an_illegal_client_software_name_is_an_error_and_the_connection_goes_on() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    assert_eq!(client.call(&client_software("no spaces"), 3).error_code, 42);
    assert_eq!(client.call(&client_software("legal"), 3).error_code, 0);
    node.stop();
}

#[test]
fn unknown_apis_and_versions_and_broken_requests_close_the_connection() {
    let node = Node::start(&[]);
    // Produce 0 to 2 is advertised and not served; the others are not even advertised.
    let versions = [(0, 0), (0, 1), (0, 2), (1, 3), (2, 0), (3, 99), (3, -1)];
    for (api_key, version) in versions {
        let mut client = node.connect();
        let mut frame = client.header(api_key, version, false);
        frame.put_slice(&[0; 30]);
        client.send_frame(&frame);
        assert!(client.is_closed(), "api {api_key} version {version}");
    }
    assert_eq!(
        node.refused(CloseReason::UnsupportedVersion),
        versions.len() as u64
    );
    for api_key in [-1, 4, 127, 128, i16::MAX, i16::MIN] {
        let mut client = node.connect();
        let frame = client.header(api_key, 0, false);
        client.send_frame(&frame);
        assert!(client.is_closed(), "api {api_key}");
    }
    assert_eq!(node.refused(CloseReason::UnknownApi), 6);
    let mut client = node.connect();
    client.send_frame(&[0, 3, 0, 1, 0, 0]);
    assert!(client.is_closed());
    let mut client = node.connect();
    client.send_frame(&[0, 3, 0, 1, 0, 0, 0, 1, 0x7f, 0xff, b'x']);
    assert!(client.is_closed());
    assert_eq!(node.refused(CloseReason::MalformedHeader), 2);
    node.stop();
}

#[test]
fn a_request_that_claims_2_to_the_31_elements_closes_its_connection_and_nothing_else() {
    let node = Node::start(&[]);
    let mut bystander = node.connect();
    let mut sent = 0;
    for entry in apis(ListenerKind::Broker) {
        let api = highwater_wire::Api::of(entry.key).unwrap();
        for version in entry.min_version..=entry.max_version {
            let is_flexible = api.is_flexible(version);
            let count: &[u8] = if is_flexible {
                &[0xff, 0xff, 0xff, 0xff, 0x0f]
            } else {
                &[0x7f, 0xff, 0xff, 0xff]
            };
            let mut client = node.connect();
            let mut frame = client.header(entry.key, version, is_flexible);
            // Wherever the first array is, or a length in front of it, it is read from here.
            frame.extend(count.repeat(12));
            client.send_frame(&frame);
            sent += 1;
            // Closed, but for the few requests that hold no array at all.
            if !client.is_closed() {
                client = node.connect();
                assert_eq!(client.call(&client_software("test"), 3).error_code, 0);
            }
        }
    }
    assert!(sent > 100, "sent {sent}");
    assert!(node.refused(CloseReason::MalformedRequest) > sent / 2);
    assert_eq!(node.refused(CloseReason::Internal), 0);
    assert_eq!(bystander.call(&client_software("test"), 3).error_code, 0);
    node.stop();
}

#[test]
fn a_broker_that_was_stopped_starts_again_with_its_cluster_id() {
    let dir = tempfile::tempdir().unwrap();
    let describe = |node: &Node| {
        let response = node.connect().call(&DescribeClusterRequest::default(), 0);
        assert_eq!(response.error_code, 0);
        response.cluster_id
    };
    let node = Node::start_in(dir.path(), &[]);
    let cluster_id = describe(&node);
    node.stop();
    let node = Node::start_in(dir.path(), &[]);
    assert_eq!(describe(&node), cluster_id);
    node.stop();
}
