//! Prometheus scrapes three brokers: the dashboard has data, and each alert fires when its condition is caused.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use compat_tests::cluster::{ClusterOptions, SmallDisk, for_highwater_cluster};
use compat_tests::own_tools;
use compat_tests::raw::{Acknowledgement, Batch, code};
use serde_json::Value;

use super::prometheus::{Prometheus, shipped};
use super::{commit, outsider, with_http};
use crate::damage::segment;
use crate::scrub::{flip, set_interval};
use crate::share_consumer::Consumer;
use crate::support::{LONG, elect, fetch, one, produce, produce_all};

/// It has all that needs escaping in a label, and more.
const GROUP: &str = "a \"group\"\\\n\0ü}";
const UNCLEAN: i8 = 1;

/// The alerts that are still to be seen firing.
struct Unseen<'a>(&'a Prometheus, BTreeSet<String>);

impl Unseen<'_> {
    /// Waits until an alert fires with these labels.
    #[track_caller]
    fn fires(&mut self, name: &str, labels: &str) {
        self.0.wait_for(&format!(
            r#"ALERTS{{alertname="{name}", alertstate="firing", {labels}}}"#
        ));
        assert!(self.1.remove(name));
    }
}

fn promtool(arguments: [&str; 2], file: &Path) {
    let output = Command::new("promtool")
        .args(arguments)
        .arg(file)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn the_shipped_configuration_is_valid() {
    promtool(["check", "config"], &shipped("prometheus.yml"));
}

/// promtool's exit code when a page parses and its linter has remarks.
const REMARKS: i32 = 3;
/// The remarks on names, which are those of Kafka's exporters and must stay.
const ON_NAMES: [&str; 4] = [
    "not 'camelCase'",
    "abbreviated units",
    "\" suffix",
    "\"quantile\" label",
];

#[test]
fn promtool_reads_the_text_format_through_gzip() {
    let options = ClusterOptions::new().set("metrics.confluent.names.enable", true);
    let (options, ports) = with_http(options, &[1]);
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("orders", &[&[1]], &[]);
        commit(cluster, &outsider(GROUP), "orders", &[0], 0);
        let script = format!(
            "curl -sSf -m 120 -H 'Accept: text/plain;version=0.0.4' -H 'Accept-Encoding: gzip' 127.0.0.1:{}/metrics \
             | gunzip | tee /dev/fd/3 | promtool check metrics",
            ports[&1]
        );
        let output = Command::new("sh")
            .args(["-c", &format!("exec 3>&1; {script}")])
            .output()
            .unwrap();
        let [page, remarks] =
            [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
        assert!(
            page.contains("# TYPE kafka_consumergroup_lag gauge\n"),
            "{remarks}"
        );
        assert!(
            matches!(output.status.code(), Some(0 | REMARKS)),
            "{remarks}"
        );
        for remark in remarks.lines() {
            assert!(
                ON_NAMES.iter().any(|words| remark.contains(words)),
                "{remark}"
            );
        }
    });
}

#[test]
fn alerts_begin_and_end_after_their_shipped_waits() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/metrics/alerts_test.yml");
    promtool(["test", "rules"], &file);
}

#[test]
fn the_dashboard_has_data_and_each_alert_fires() {
    let folder = tempfile::Builder::new()
        .prefix("compat-alerts-")
        .tempdir()
        .unwrap();
    let [first, second, small] = ["first", "second", "small"].map(|name| folder.path().join(name));
    let may_mount = SmallDisk::may_be_mounted() || !compat_tests::may_skip();
    let disk = may_mount.then(|| SmallDisk::mount(&small, 64).unwrap());
    let log_dirs = [&first, &second, &small.join("logs")].map(|dir| dir.display().to_string());
    let options = ClusterOptions::new()
        .with_sync_delays()
        .set_on(3, "log.dirs", log_dirs.join(","))
        .set_on(1, "producer.state.max.bytes", 8000)
        .set_on(1, "schema.registry.listeners", "127.0.0.1:0")
        .set_on(2, "metrics.confluent.names.enable", true);
    let (options, ports) = with_http(options, &[1, 2, 3]);
    let on = |id: i32| format!(r#"instance="127.0.0.1:{}""#, ports[&id]);
    for_highwater_cluster(&options, |cluster| {
        let prometheus = Prometheus::start(ports.values().copied());
        let mut unseen = Unseen(&prometheus, prometheus.alerts());
        cluster.create_topic("orders", &[&[1, 2, 3]], &[("min.insync.replicas", "3")]);
        cluster.create_topic("risky", &[&[3, 2]], &[("min.insync.replicas", "1")]);
        cluster.create_topic("small", &[&[1]], &[("min.insync.replicas", "1")]);
        let mut connection = cluster.connect(1).unwrap();
        produce_all(&mut connection, "orders", "first");
        assert_eq!(
            fetch(&mut connection, "orders", 9).error_code,
            code::OFFSET_OUT_OF_RANGE
        );
        commit(cluster, &outsider(GROUP), "orders", &[0], 0);
        prometheus.wait_for("count(up == 1) == 3");
        dashboard_has_data(&prometheus);
        prometheus.wait_for(&format!("({}) == 0", tile("Nodes down")));
        let lag = prometheus.wait_for("kafka_consumergroup_lag == 1");
        assert_eq!(lag[0]["metric"]["consumergroup"], GROUP);
        // The disk of this machine may be nearly full.
        prometheus.wait_for(r#"absent(ALERTS{alertname!="LogDirectoryAlmostFull"})"#);

        cluster.delay_syncs(2, Duration::from_millis(300)).unwrap();
        cluster.create_topic("slow", &[&[2]], &[("min.insync.replicas", "1")]);
        produce_all(&mut cluster.connect(2).unwrap(), "slow", "waits");
        unseen.fires("LogDirectorySlow", &on(2));
        let syncs = |bound| {
            format!(
                r#"highwater_log_dir_sync_seconds_bucket{{{}, le="{bound}"}}"#,
                on(2)
            )
        };
        prometheus.wait_for(&format!(
            "{} > ignoring (le) {}",
            syncs("+Inf"),
            syncs("0.25")
        ));
        cluster.delay_syncs(2, Duration::ZERO).unwrap();
        prometheus.wait_for("max(highwater_log_dir_slow) == 0");
        cluster.wait_for_leader_and_isr("orders", 0, 1, &[1, 2, 3]);
        cluster.wait_for_leader_and_isr("risky", 0, 3, &[2, 3]);

        // One copy can be repaired, and the other cannot.
        for (id, topic, value) in [(2, "orders", "first"), (2, "slow", "waits")] {
            flip(&segment(cluster, id, topic), value);
        }
        // No pass ends within two of these intervals.
        set_interval(cluster, 1);
        unseen.fires("DamagedDataRepaired", &on(2));
        unseen.fires("DamagedData", &on(2));
        unseen.fires("ScrubOverdue", &on(2));
        set_interval(cluster, 0);

        // Each counts 400 bytes.
        for id in 0..16 {
            let batch = Batch::small(1).from_producer(id, 0, 0).encode();
            assert_eq!(
                produce(&mut connection, "small", -1, LONG, batch).error_code,
                code::NONE
            );
        }
        let budget = format!(r#"{}, budget="producer.state.max.bytes""#, on(1));
        unseen.fires("MemoryAlmostFull", &budget);

        // The registry refuses a topic that is not compacted.
        cluster.create_topic("_schemas", &[&[1]], &[("min.insync.replicas", "1")]);
        unseen.fires("SchemaRegistryFailing", &on(1));

        let nowhere = "errors.deadletterqueue.topic.name=dlq.missing";
        let mut consumer = Consumer::start(cluster, "shared", "orders", nowhere);
        consumer.acknowledge(0, 0, Acknowledgement::REJECT);
        unseen.fires("DeadLettersWaiting", &on(1));

        let many = produce(
            &mut connection,
            "orders",
            -1,
            LONG,
            Batch::small(10_000).encode(),
        );
        assert_eq!(many.error_code, code::NONE);
        unseen.fires(
            "ConsumerGroupLag",
            r#"consumergroup="shared", topic="orders""#,
        );
        let address = cluster.address(1).unwrap();
        let give_up = format!(
            "--bootstrap-server {address} --group shared --alter --delete-config errors.deadletterqueue.topic.name"
        );
        let ran = own_tools::run("configs", &Vec::from_iter(give_up.split(' ')), b"").unwrap();
        assert_eq!(ran.status, 0, "{}", ran.err);
        consumer.acquire();
        unseen.fires("DeadLettersLost", &on(1));
        drop(consumer);
        commit(
            cluster,
            &outsider(&"too long ".repeat(30)),
            "orders",
            &[0],
            0,
        );
        unseen.fires("ConsumerGroupLagUnknown", "");

        cluster.stop(2).unwrap();
        cluster.wait_for_leader_and_isr("orders", 0, 1, &[1, 3]);
        // A rate needs two samples.
        for count in [1, 2] {
            let refused = produce(&mut connection, "orders", -1, LONG, one("refused"));
            assert_eq!(refused.error_code, code::NOT_ENOUGH_REPLICAS);
            prometheus.wait_for(&format!(r#"kafka_network_requestmetrics_errors_total{{request="Produce", error="NOT_ENOUGH_REPLICAS"}} >= {count}"#));
        }
        unseen.fires("NodeDown", &on(2));
        unseen.fires("UnderReplicatedPartitions", &on(1));
        unseen.fires("UnderMinIsrPartitions", &on(1));
        unseen.fires("WritesRefused", r#"error="NOT_ENOUGH_REPLICAS""#);
        prometheus.wait_for(r#"kafka_cluster_partition_underminisr{topic="orders"} == 1"#);

        cluster.wait_for_leader_and_isr("risky", 0, 3, &[3]);
        cluster.kill(3).unwrap();
        unseen.fires("NoActiveController", "");
        prometheus.wait_for(&format!("({}) == 2", tile("Nodes down")));
        // Without data a tile says "unknown", and is not green.
        for title in ["Offline", "Under min ISR", "Under-replicated"] {
            prometheus.wait_for(&format!("absent({})", tile(title)));
        }
        cluster.start_again(2).unwrap();
        unseen.fires("OfflinePartitions", "");
        prometheus.wait_for(r#"count(kafka_topic_partition_leader{topic="risky"} == -1) == 1"#);
        assert_eq!(elect(cluster, "risky", UNCLEAN), code::NONE);
        unseen.fires("UncleanLeaderElection", "");
        prometheus
            .wait_for("sum(kafka_controller_controllerstats_uncleanleaderelections_total) == 1");

        fs::remove_dir_all(&second).unwrap();
        fs::write(&second, "no directory").unwrap();
        cluster.start_again(3).unwrap();
        unseen.fires("OfflineLogDirectory", &on(3));
        if let Some(disk) = &disk {
            disk.fill().unwrap();
            unseen.fires(
                "LogDirectoryAlmostFull",
                &format!("log_dir={:?}", log_dirs[2]),
            );
            prometheus.wait_for("sum(highwater_log_dir_full) == 1");
        } else {
            compat_tests::report_skipped(
                "LogDirectoryAlmostFull: only root may mount a small disk",
            );
            unseen.1.remove("LogDirectoryAlmostFull");
        }
        // These nodes have no TLS. `alerts_test.yml` covers it.
        unseen.1.remove("CertificateExpiresSoon");
        assert_eq!(unseen.1, BTreeSet::new());
        for name in [
            "append_records_rate",
            "fetch_records_rate",
            "commit_latency_avg",
        ] {
            prometheus.wait_for(&format!(
                "max_over_time(kafka_server_raftmetrics_{name}[1h]) > 0"
            ));
        }
        prometheus.wait_for(
            r#"count(kafka_server_raftmetrics_current_state{current_state="follower"}) == 2"#,
        );
    });
}

fn dashboard() -> Value {
    serde_json::from_slice(&fs::read(shipped("dashboard.json")).unwrap()).unwrap()
}

/// The query of a tile.
fn tile(title: &str) -> String {
    let dashboard = dashboard();
    let mut panels = dashboard["panels"].as_array().unwrap().iter();
    let panel = panels.find(|panel| panel["title"] == title).unwrap();
    panel["targets"][0]["expr"]
        .as_str()
        .unwrap()
        .replace("$job", "highwater")
}

/// Evaluates the queries of the panels and of the variables, as Grafana does with all values chosen.
fn dashboard_has_data(prometheus: &Prometheus) {
    let dashboard = dashboard();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let targets = panels
        .filter_map(|panel| panel["targets"].as_array())
        .flatten();
    let mut queries =
        Vec::from_iter(targets.map(|target| target["expr"].as_str().unwrap().to_owned()));
    assert!(queries.len() > 30);
    for variable in dashboard["templating"]["list"].as_array().unwrap() {
        if let Some(arguments) = variable["query"]
            .as_str()
            .unwrap()
            .strip_prefix("label_values(")
        {
            let (series, label) = arguments.trim_end_matches(')').rsplit_once(", ").unwrap();
            queries.push(format!(r#"{series} and on ({label}) {{{label}!=""}}"#));
        }
    }
    let variables = [
        ("$job", "highwater"),
        ("$instance", ".*"),
        ("$topic", ".*"),
        // The id of the group has a line end.
        ("$group", "(?s).*"),
        ("$__rate_interval", "1m"),
        ("$__range", "1h"),
    ];
    for query in queries {
        prometheus.wait_for(
            &variables
                .iter()
                .fold(query, |query, (name, value)| query.replace(name, value)),
        );
    }
}
