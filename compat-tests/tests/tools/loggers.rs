//! The log levels of a node, through kafka-configs.sh and the requests behind it.

use compat_tests::cluster::{
    Cluster, ClusterOptions, Shape, for_each_cluster, for_each_shared_cluster,
    for_highwater_cluster,
};
use compat_tests::process::eventually;
use compat_tests::raw::{Connection, code, s};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};

use super::frame::{both, both_plain, ours};

const BROKER_LOGGER: i8 = 8;
const SET: i8 = 0;
const DELETE: i8 = 1;

fn change(node: i32, operations: &[(&str, i8, &str)]) -> IncrementalAlterConfigsRequest {
    let configs = operations.iter().map(|(logger, operation, level)| {
        AlterableConfig::default()
            .with_name(s(logger))
            .with_config_operation(*operation)
            .with_value(Some(s(level)))
    });
    let resource = AlterConfigsResource::default()
        .with_resource_type(BROKER_LOGGER)
        .with_resource_name(s(&node.to_string()))
        .with_configs(configs.collect());
    IncrementalAlterConfigsRequest::default().with_resources(vec![resource])
}

fn send(to: &mut Connection, request: &IncrementalAlterConfigsRequest) -> (i16, String) {
    let answer = to.call(1, request).unwrap().responses.remove(0);
    let message = answer.error_message.unwrap_or_default();
    (answer.error_code, message.to_string())
}

fn level(on: &mut Connection, node: i32, logger: &str) -> String {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(BROKER_LOGGER)
        .with_resource_name(s(&node.to_string()))
        .with_configuration_keys(Some(vec![s(logger)]));
    let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
    let result = on.call(4, &request).unwrap().results.remove(0);
    let [entry] = &result.configs[..] else {
        panic!("{result:?}");
    };
    assert_eq!((entry.config_source, entry.read_only), (6, false));
    entry.value.clone().unwrap().to_string()
}

#[test]
fn a_refused_or_only_validated_change_changes_nothing() {
    for_each_shared_cluster(|cluster| {
        let broker = &mut cluster.connect(2).unwrap();
        let before = level(broker, 2, "root");
        let (config, request) = (code::INVALID_CONFIG, code::INVALID_REQUEST);
        let levels = "Cannot set the log level of root to debug as it is not a supported log level. Valid log levels \
                      are DEBUG, ERROR, FATAL, INFO, TRACE, WARN";
        let not_allowed = |what| format!("{what} is not allowed for the BROKER_LOGGER resource");
        let no_root = "Removing the log level of the root logger is not allowed";
        let unknown = "Logger none does not exist!";
        let fatal = ("root", SET, "FATAL");
        for (operations, code, message) in [
            (&[fatal, ("none", SET, "INFO")][..], config, unknown),
            (&[("none", DELETE, "")], config, unknown),
            (&[("root", SET, "debug")], config, levels),
            (&[("root", DELETE, "")], request, no_root),
            (
                &[("root", 2, "INFO")],
                request,
                &not_allowed("APPEND operation"),
            ),
            (
                &[("root", 3, "INFO")],
                request,
                &not_allowed("SUBTRACT operation"),
            ),
            (
                &[("root", 9, "INFO")],
                request,
                &not_allowed("Unknown operation type 9"),
            ),
        ] {
            let refusal = send(broker, &change(2, operations));
            assert_eq!(refusal, (code, message.to_owned()));
        }
        let other = "Unexpected node id. Expected 2, but received 3".to_owned();
        assert_eq!(send(broker, &change(3, &[fatal])), (request, other));
        let validated = change(2, &[fatal]).with_validate_only(true);
        assert_eq!(send(broker, &validated).0, code::NONE);
        assert_eq!(level(broker, 2, "root"), before);
    });
}

#[test]
fn a_level_is_set_on_one_node_and_taken_away() {
    for_each_shared_cluster(|cluster| {
        // One that has nothing to say in these tests.
        let logger = if cluster.is_highwater() {
            "highwater_web"
        } else {
            "kafka.server.KafkaRaftServer"
        };
        let on = |node| level(&mut cluster.connect(node).unwrap(), node, logger);
        let inherited = level(&mut cluster.connect(1).unwrap(), 1, "root");
        // One of them leads the quorum, and the others would forward any other change.
        for node in [1, 2, 3] {
            let id = node.to_string();
            let alter = |change: [&str; 2]| {
                let args = [["--alter", "--broker-logger", &id].as_slice(), &change].concat();
                both(cluster, "configs", &args).same();
            };
            alter(["--add-config", &format!("{logger}=TRACE")]);
            assert_eq!(on(node), "TRACE");
            assert_eq!(on(node % 3 + 1), inherited);
            alter(["--delete-config", logger]);
            assert_eq!(on(node), inherited);
        }
    });
}

#[test]
fn levels_decide_what_is_logged_until_the_node_stops() {
    const MODULE: &str = "highwater_broker.api.dispatch";
    let options = ClusterOptions::new().shape(Shape::Separate {
        controllers: 1,
        brokers: 1,
    });
    for_highwater_cluster(&options, |cluster| {
        // A request with an unknown key is logged as a warning before its connection is closed.
        let is_logged = |cluster: &Cluster, key: i16| {
            let mut connection = cluster.connect(1).unwrap();
            connection.send_body(key, 0, &[]).unwrap();
            assert!(!matches!(connection.read_frame(), Ok(Some(_))));
            let log = cluster.node(1).unwrap().log();
            log.contains(&format!("api_key={key}"))
        };
        let set = |cluster: &Cluster, operation| {
            let answer = send(&mut cluster.connect(1).unwrap(), &change(1, &[operation]));
            assert_eq!(answer.0, code::NONE, "{answer:?}");
        };
        assert!(is_logged(cluster, 1001));

        let controllers = cluster.bootstrap_controllers();
        let configs = |args: &[&str]| {
            let to = [
                "--bootstrap-controller",
                &controllers,
                "--broker-logger",
                "3001",
            ];
            both_plain("configs", &[&to, args].concat(), b"")
        };
        configs(&["--alter", "--add-config", "openraft=DEBUG"]).same();
        let only_openraft = |text: &str| {
            let mut lines = text.lines();
            lines
                .find(|line| line.contains(" openraft="))
                .unwrap()
                .to_owned()
        };
        let described = configs(&["--describe"]).same_after(only_openraft);
        assert!(described.contains("openraft=DEBUG"), "{described}");
        cluster.create_topic("agreed", &[&[1]], &[]);
        assert!(cluster.node(3001).unwrap().log().contains("DEBUG openraft"));

        // No controller is needed.
        cluster.kill(3001).unwrap();
        set(cluster, ("highwater_broker", SET, "ERROR"));
        assert!(!is_logged(cluster, 1002));
        let own_line = r#"logger="highwater_broker" to="ERROR" principal="User:ANONYMOUS""#;
        assert!(cluster.node(1).unwrap().log().contains(own_line));
        set(cluster, (MODULE, SET, "WARN"));
        assert!(is_logged(cluster, 1003));
        set(cluster, (MODULE, DELETE, ""));
        assert!(!is_logged(cluster, 1004));

        cluster.start_again(3001).unwrap();
        cluster.stop(1).unwrap();
        cluster.start_again(1).unwrap();
        assert!(is_logged(cluster, 1005));
    });
}

#[test]
fn a_broker_asks_for_alter_configs_and_a_controller_for_cluster_action() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let options = ClusterOptions::new()
        .shape(Shape::Combined(1))
        .set("authorizer.class.name", authorizer)
        .set("allow.everyone.if.no.acl.found", true);
    for_each_cluster(&options, |cluster| {
        for acl in [
            "--allow-principal User:* --operation All",
            "--deny-principal User:* --operation AlterConfigs",
        ] {
            let line = format!("--add --cluster {acl}");
            ours(cluster, "acls", &Vec::from_iter(line.split(' ')));
        }
        let request = change(1, &[("root", SET, "WARN")]);
        let broker = &mut cluster.connect(1).unwrap();
        eventually(Cluster::PATIENCE, "it is denied", || {
            (send(broker, &request).0 == code::CLUSTER_AUTHORIZATION_FAILED).then_some(())
        });
        let controller = &mut Connection::open(cluster.controller_address(1).unwrap()).unwrap();
        let request = change(1, &[("root", SET, "ERROR")]);
        assert_eq!(send(controller, &request).0, code::NONE);
        assert_eq!(level(broker, 1, "root"), "ERROR");
    });
}
