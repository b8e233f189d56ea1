//! An authorizer that is set up wrongly lets nothing pass, and the log says what is missing.

use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_highwater_cluster};
use compat_tests::process::{eventually, free_port};
use compat_tests::raw::{code, create_topic_request, s};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::{CreateAclsRequest, CreateTopicsRequest};

use crate::metrics::page::get;
use crate::registration::small;
use crate::support::{LONG, one, produce};

const CLASS: &str = "authorizer.class.name";
const STANDARD: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const CONTROLLER: i32 = 3001;

fn create_topic(cluster: &Cluster, name: &str, replication_factor: i16) -> i16 {
    let request = create_topic_request(name, 2, replication_factor);
    cluster
        .connect(1)
        .unwrap()
        .call(7, &request)
        .unwrap()
        .topics[0]
        .error_code
}

fn wait_for_line(cluster: &Cluster, node: i32, words: &[&str]) {
    eventually(LONG, &format!("node {node} logs {words:?}"), || {
        let log = cluster.node(node).unwrap().log();
        log.lines()
            .any(|line| words.iter().all(|word| line.contains(word)))
            .then_some(())
    });
}

#[test]
fn only_a_super_user_gets_through_to_a_controller_without_an_authorizer() {
    for_highwater_cluster(&small().set_on(1, CLASS, STANDARD), |cluster| {
        assert_eq!(create_topic(cluster, "orders", 1), 31);
        wait_for_line(
            cluster,
            1,
            &["ERROR", "controller has no authorizer", CLASS],
        );
        cluster.stop(1).unwrap();
        cluster
            .set_property(1, "super.users", "User:ANONYMOUS")
            .unwrap();
        cluster.start_again(1).unwrap();
        assert_eq!(create_topic(cluster, "orders", 1), code::NONE);
    });
}

#[test]
fn requests_that_wait_for_a_controller_are_refused_if_it_returns_without_its_authorizer() {
    let options = small()
        .set(CLASS, STANDARD)
        .set_on(CONTROLLER, "super.users", "User:ANONYMOUS");
    for_highwater_cluster(&options, |cluster| {
        assert_eq!(create_topic(cluster, "judged", 1), code::NONE);
        cluster.kill(CONTROLLER).unwrap();
        let waiting = ["a", "b", "c"].map(|name| {
            let request = create_topic_request(name, 1, 1);
            let mut connection = cluster.connect(1).unwrap();
            connection.send(7, &request).unwrap();
            connection
        });
        cluster.set_property(CONTROLLER, CLASS, "").unwrap();
        cluster
            .set_property(CONTROLLER, "security.downgrade.enable", "true")
            .unwrap();
        cluster.start_again(CONTROLLER).unwrap();
        for mut connection in waiting {
            let reply = connection.receive::<CreateTopicsRequest>(7).unwrap();
            assert_eq!(
                reply.topics[0].error_code,
                code::CLUSTER_AUTHORIZATION_FAILED
            );
        }
    });
}

#[test]
fn followers_without_cluster_action_say_so_and_catch_up_once_they_have_it() {
    let port = free_port().unwrap();
    let options = ClusterOptions::new()
        .shape(Shape::Separate {
            controllers: 1,
            brokers: 2,
        })
        .set(CLASS, STANDARD)
        .set_on(CONTROLLER, "super.users", "User:ANONYMOUS")
        .set_on(1, "http.listeners", format!("127.0.0.1:{port}"));
    for_highwater_cluster(&options, |cluster| {
        let allow_all = |resource_type, name| {
            let acl = AclCreation::default()
                .with_resource_type(resource_type)
                .with_resource_name(s(name))
                .with_principal(s("User:ANONYMOUS"))
                .with_host(s("*"))
                .with_operation(2)
                .with_permission_type(3);
            let request = CreateAclsRequest::default().with_creations(vec![acl]);
            let reply = cluster.connect(1).unwrap().call(3, &request).unwrap();
            assert_eq!(reply.results[0].error_code, code::NONE);
        };
        allow_all(2, "orders");
        assert_eq!(create_topic(cluster, "orders", 2), code::NONE);
        wait_for_line(cluster, 2, &["ERROR", "lacks ClusterAction", "super.users"]);
        wait_for_line(
            cluster,
            1,
            &["Denied operation = CLUSTER_ACTION", "request = Fetch"],
        );
        let page = get(port, "/metrics").unwrap();
        let name = "highwater_authorizer_denials_total{resource_type=\"Cluster\"} ";
        let count = page.lines().find_map(|line| line.strip_prefix(name));
        assert!(count.is_some_and(|count| count != "0"), "{page}");

        let wait_for_isr = |size| {
            eventually(LONG, &format!("{size} in sync"), || {
                (cluster.partition(1, "orders", 0).ok()?.isr.len() == size).then_some(())
            })
        };
        // A broker denies a Fetch before it looks for the topic, so it may not know of it yet.
        let view = cluster.wait_for_partition("orders", 0, "all know it", |_| true);
        produce(
            &mut cluster.connect(view.leader).unwrap(),
            "orders",
            1,
            LONG,
            one("unreplicated"),
        );
        wait_for_isr(1);
        allow_all(4, "kafka-cluster");
        wait_for_isr(2);
    });
}

#[test]
fn a_controller_that_does_not_take_the_others_for_super_users_tells_them() {
    let options = ClusterOptions::new()
        .shape(Shape::Separate {
            controllers: 3,
            brokers: 1,
        })
        .set(CLASS, STANDARD)
        .set("super.users", "User:ANONYMOUS");
    for_highwater_cluster(&options, |cluster| {
        cluster.stop(CONTROLLER).unwrap();
        cluster
            .set_property(CONTROLLER, "super.users", "User:other")
            .unwrap();
        cluster.spawn(CONTROLLER).unwrap();
        wait_for_line(
            cluster,
            CONTROLLER,
            &["User:ANONYMOUS is Denied", "QuorumMessage"],
        );
        eventually(LONG, "another controller names the missing right", || {
            let mut logs = [1, 2]
                .into_iter()
                .map(|next| cluster.node(CONTROLLER + next).unwrap().log());
            logs.any(|log| log.contains("User:ANONYMOUS lacks ClusterAction"))
                .then_some(())
        });
    });
}
