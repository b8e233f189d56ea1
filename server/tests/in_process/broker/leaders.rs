//! What Metadata says while the broker applies a change.

use std::sync::mpsc;

use highwater_controller::Decision;
use highwater_replication::cluster::broker_changes::fence_broker;
use highwater_replication::cluster::{ElectionContext, ReplicationDefaults};
use highwater_storage::BrokerId;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use parking_lot::Mutex;

use super::*;

/// Returns a Metadata response from each moment at which the replicas have applied a change that is not published yet:
/// the broker's fencing, and its return.
fn responses_during_fencing() -> [MetadataResponse; 2] {
    let node = Node::start(&[("broker.heartbeat.interval.ms", "50")]);
    let mut client = node.connect();
    let topic = MetadataRequestTopic::default().with_name(Some(text("t").into()));
    let request = MetadataRequest::default().with_topics(Some(vec![topic]));
    until("the topic has a leader", || {
        client.call(&request, 12).topics[0].error_code == 0
    });

    let controller = &node.broker().controller;
    let ((arrive, arrived), (release, released)) = (mpsc::channel(), mpsc::channel::<()>());
    let released = Mutex::new(released);
    let last_subscriber = Box::new(
        move |_: &_, delta: &highwater_replication::cluster::ClusterDelta| {
            if !delta.changed_partitions.is_empty() && arrive.send(()).is_ok() {
                let _ = released.lock().recv();
            }
        },
    );
    controller
        .publisher()
        .join(&controller.image(), vec![last_subscriber]);
    let fenced = controller.submit(|image, _| Decision {
        records: fence_broker(
            ElectionContext::without_reports(image, &ReplicationDefaults::default()),
            BrokerId(1),
        )
        .unwrap(),
        response: (),
    });
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let responses = std::thread::scope(|scope| {
        scope.spawn(|| runtime.block_on(fenced).unwrap());
        [(); 2].map(|()| {
            arrived.recv_timeout(test_kit::wait::PATIENCE).unwrap();
            let response = client.call(&request, 12);
            release.send(()).unwrap();
            response
        })
    });
    drop((arrived, release));
    node.stop();
    responses
}

#[test]
fn metadata_has_the_leader_that_the_replica_knows() {
    let leaders = responses_during_fencing().map(|response| {
        let partition = &response.topics[0].partitions[0];
        (partition.leader_id.0, partition.leader_epoch)
    });
    assert_eq!(leaders, [(-1, 1), (1, 2)]);
}

#[test]
fn metadata_lists_a_fenced_broker_rather_than_none() {
    let node = Node::start(&[
        ("broker.heartbeat.interval.ms", "3600000"),
        ("broker.session.timeout.ms", "7200000"),
    ]);
    let controller = &node.broker().controller;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let mut client = node.connect();
    // A heartbeat that was already due may unfence it again.
    until("the broker is asked while it is fenced", || {
        let fenced = controller.submit(|image, _| Decision {
            records: fence_broker(
                ElectionContext::without_reports(image, &ReplicationDefaults::default()),
                BrokerId(1),
            )
            .unwrap(),
            response: (),
        });
        runtime.block_on(fenced).unwrap();
        assert_eq!(
            client.call(&MetadataRequest::default(), 12).brokers.len(),
            1
        );
        !controller.image().is_active(BrokerId(1))
    });
    node.stop();
}
