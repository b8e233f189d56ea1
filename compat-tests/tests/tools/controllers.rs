//! Controllers are unregistered (KIP-1312), and added without waiting for the commit.

use std::time::Duration;

use compat_tests::cluster::{
    Cluster, ClusterOptions, Link, Shape, for_each_cluster, for_highwater_cluster,
};
use compat_tests::java_tools::{self, ToolRun};
use compat_tests::own_tools;
use compat_tests::process::eventually;
use compat_tests::raw::messages::latest::{
    AddRaftVoterRequest, Listener, UnregisterControllerRequest,
};
use compat_tests::raw::{code, topic_name};
use kafka_protocol::messages::DescribeQuorumRequest;
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};

use super::frame::{both, ours};

/// The directory id with which a voter of a list is named.
const ANY_DIRECTORY: &str = "AAAAAAAAAAAAAAAAAAAAAA";

fn options() -> ClusterOptions {
    ClusterOptions::new().shape(Shape::Separate {
        controllers: 3,
        brokers: 1,
    })
}

/// The active controller, and the two others, once those have registered.
fn roles(cluster: &Cluster) -> (i32, Vec<i32>) {
    cluster.wait_for_registered_controllers();
    let active = cluster.quorum(1).unwrap().leader;
    let others = cluster.shape().controllers().into_iter();
    (active, others.filter(|id| *id != active).collect())
}

fn try_unregister(cluster: &Cluster, controller_id: i32) -> Option<()> {
    let request = UnregisterControllerRequest { controller_id };
    let answer = cluster.connect(1).ok()?.call(0, &request).ok()?;
    (answer.error_code == code::NONE).then_some(())
}

/// Waits for a registration of the controller, and removes it.
fn unregister_once_registered(cluster: &Cluster, controller_id: i32) {
    eventually(Cluster::PATIENCE, "it is registered", || {
        try_unregister(cluster, controller_id)
    });
}

/// Apache Kafka's tool and Highwater's, which has another name, must both fail and print `reason`.
#[track_caller]
fn assert_refused(via: [&str; 2], id: i32, reason: &str) {
    let args = [
        "unregister-controller",
        via[0],
        via[1],
        "--id",
        &id.to_string(),
    ];
    let java = java_tools::run("cluster", &args, b"").unwrap();
    for run in [java, own_tools::run("cluster-tool", &args, b"").unwrap()] {
        assert!(run.status == 1 && run.err.contains(reason), "{run:?}");
    }
}

#[test]
fn only_a_controller_that_is_gone_stays_unregistered() {
    for_each_cluster(&options(), |cluster| {
        let (active, others) = roles(cluster);
        let (brokers, controllers) = (cluster.bootstrap(), cluster.bootstrap_controllers());
        let via_broker = ["--bootstrap-server", &brokers];
        for via in [via_broker, ["--bootstrap-controller", &controllers]] {
            let is_active = "Controller cannot unregister itself while it is active.";
            assert_refused(via, active, is_active);
            assert_refused(via, 77, "Controller ID 77 is not currently registered.");
        }
        // The second time, it has registered again.
        unregister_once_registered(cluster, others[0]);
        unregister_once_registered(cluster, others[0]);

        cluster.kill(others[1]).unwrap();
        let id = others[1].to_string();
        let args = ["unregister-controller", "-b", &brokers, "-i", &id];
        let done = own_tools::run("cluster-tool", &args, b"").unwrap();
        assert_eq!(
            done.out,
            format!("Controller {id} is no longer registered.\n")
        );
        assert_refused(via_broker, others[1], "ControllerIdNotRegisteredException");
    });
}

/// A voter that lags applies its registration and the removal in one step, so its metadata never show it as registered.
#[test]
fn a_distant_controller_renews_a_registration_that_it_never_saw() {
    for_highwater_cluster(&options().with_network(), |cluster| {
        let (active, others) = roles(cluster);
        let slow = Link {
            delay: Duration::from_millis(150),
            ..Link::default()
        };
        cluster.network().unwrap().set_link(active, others[0], slow);
        for _ in 0..3 {
            eventually(Cluster::PATIENCE, "the distant one is registered", || {
                // These records keep the slow link busy, so that later ones are sent together.
                unregister_once_registered(cluster, others[1]);
                try_unregister(cluster, others[0])
            });
        }
        cluster.wait_for_registered_controllers();
    });
}

#[test]
fn a_voter_is_removed_and_unregistered_with_one_command() {
    type Tools = fn(&str, &[&str], &[u8]) -> anyhow::Result<ToolRun>;
    for_highwater_cluster(&options(), |cluster| {
        let (brokers, (_, others)) = (cluster.bootstrap(), roles(cluster));
        for (id, tools) in others
            .into_iter()
            .zip([java_tools::run as Tools, own_tools::run])
        {
            let id = id.to_string();
            let remove = [
                "remove-controller",
                "--unregister",
                "-i",
                &id,
                "-d",
                ANY_DIRECTORY,
            ];
            let tried = both(
                cluster,
                "metadata-quorum",
                &[&remove[..], &["--dry-run"]].concat(),
            );
            assert!(
                tried
                    .same()
                    .ends_with(&format!("unregistering KRaft controller {id}\n"))
            );
            let args = [&["--bootstrap-server", &brokers][..], &remove].concat();
            let done = tools("metadata-quorum", &args, b"").unwrap();
            let expected = format!(
                "Removed KRaft controller {id} with directory id {ANY_DIRECTORY}\nUnregistered KRaft controller {id}\n"
            );
            assert_eq!(done.out, expected, "{done:?}");
            let again = both(cluster, "metadata-quorum", &remove).refused();
            assert!(again.starts_with(&format!("Failed to remove KRaft voter {id}: ")));
        }
    });
}

/// That the answer comes before the commit is shown in the tests of the quorum, which can hold the commit up.
#[test]
fn a_voter_is_added_by_a_request_that_waits_for_no_commit() {
    for_highwater_cluster(&options(), |cluster| {
        let voter_id = roles(cluster).1[0];
        let id = voter_id.to_string();
        let remove = ["remove-controller", "-i", &id, "-d", ANY_DIRECTORY];
        ours(cluster, "metadata-quorum", &remove);
        let broker = &mut cluster.connect(1).unwrap();
        let topic = TopicData::default()
            .with_topic_name(topic_name("__cluster_metadata"))
            .with_partitions(vec![PartitionData::default()]);
        let describe = DescribeQuorumRequest::default().with_topics(vec![topic]);
        let voter_directory_id = eventually(Cluster::PATIENCE, "it observes", || {
            let answer = broker.call(2, &describe).ok()?;
            let mut observers = answer.topics.first()?.partitions.first()?.observers.iter();
            let observer = observers.find(|each| each.replica_id.0 == voter_id)?;
            Some(observer.replica_directory_id).filter(|id| !id.is_nil())
        });
        let listener = Listener {
            name: "CONTROLLER".to_owned(),
            host: "127.0.0.1".to_owned(),
            port: cluster.controller_address(voter_id).unwrap().port(),
        };
        let add = AddRaftVoterRequest {
            cluster_id: None,
            timeout_ms: 20_000,
            voter_id,
            voter_directory_id,
            listeners: vec![listener],
            ack_when_committed: false,
        };
        let answer = broker.call(1, &add).unwrap();
        assert_eq!(answer.error_code, code::NONE, "{answer:?}");
        eventually(Cluster::PATIENCE, "it votes", || {
            let voters = cluster.quorum(1).ok()?.voters;
            voters.contains_key(&voter_id).then_some(())
        });
    });
}
