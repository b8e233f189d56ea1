//! What the examples need besides their page. An entry names a page and the beginning of one or more of its commands;
//! with a line end it is the whole command.

use Note::{After, As, FailsWith, With};

/// The examples that are not run, and why.
#[rustfmt::skip]
pub(crate) const NOT_RUN: &[(&str, &str, &str)] = &[
    ("README.md", "cargo test", "`.ci/run` runs it, as an ordinary user"),
    ("README.md", "python3 -m venv ", "it downloads packages; the transcript runs with the confluent-kafka of the `clients` suite"),
    ("docs/benchmarks.md", "cargo run --release -p compat-tests ", "a build and a measurement of minutes"),
    ("docs/docker.md", "docker build ", "a build of minutes; `images` of the `docker` suite builds the image"),
    ("docs/docker.md", "docker run -p ", "it needs a Docker daemon; `images` of the `docker` suite runs the image"),
    ("docs/docker.md", "docker compose up ", "the same; `demonstrations` of the `docker` suite starts this cluster"),
    ("docs/docker.md", "docker run -d --name secured ", "the same; `images` of the `docker` suite gives a container these variables"),
    ("docs/docker.md", "docker exec secured ", "the same; that test runs this tool in the container"),
    ("docs/drill.md", "", "it needs an application; `relay_drills` of the `clients` suite runs the example, `--id` and `--check`"),
    ("docs/from-apache-kafka.md", "for id in ", "it needs a cluster of Apache Kafka; `mixed::migration` of the `cluster` suite follows these steps in one"),
    ("docs/from-apache-kafka.md", "highwater rebalance ", "the same"),
    ("docs/groups.md", "highwater consumer-groups $group ", "it needs a Streams application; the `clients` suite follows these steps with one"),
    ("docs/groups.md", "highwater streams-groups $group ", "the same"),
    ("docs/kubernetes.md", "helm install ", "it needs Kubernetes; `chart` of the `docker` suite installs the chart"),
    ("docs/monitoring.md", "docker compose ", "it needs a Docker daemon; `demonstrations` of the `docker` suite runs it as it stands"),
    ("docs/production.md", "", "it needs several machines; `hosts` of the `docker` suite runs all its commands on some"),
    ("docs/recovery.md", "systemctl ", "backup and restore need several machines; `hosts` of the `docker` suite runs them on some"),
    ("docs/recovery.md", "(umask ", "the same"),
    ("docs/recovery.md", "until highwater health ", "the same"),
    ("docs/recovery.md", "tar ", "the same"),
    ("docs/recovery.md", "last=", "the same"),
    ("docs/recovery.md", "highwater recover-metadata --from $last", "the same"),
    ("docs/recovery.md", "rm -r $last", "the same"),
    ("docs/recovery.md", "highwater replicas --bootstrap-server 127.0.0.1:9092 orders --give-up", "it needs a damaged batch; `damage` of the `cluster` suite runs it on one"),
    ("docs/start.md", "cargo build", "a build of minutes, which `.ci/run` makes with `cargo run`"),
    ("docs/test-cluster.md", "python3 -m ", "a build of the wheel, which `python/check` makes and installs"),
    ("docs/test-cluster.md", "highwater test-cluster ", "the block needs one shell; `python/check` runs it as it stands"),
    ("docs/test-cluster.md", "until api=", "the same"),
    ("docs/test-cluster.md", "curl ", "the same"),
    ("docs/test-cluster.md", "kill $!", "the same"),
    ("docs/upgrades.md", "", "it needs several machines; `hosts` of the `docker` suite runs all its commands on some"),
];

/// How an example is run where the page's text says more than the command.
pub(crate) enum Note {
    /// After this script, which makes what the page takes for granted. `^C` stops the nodes.
    After(&'static str),
    /// With further arguments.
    With(&'static str),
    /// As another command that does the same.
    As(&'static str),
    /// It ends with this error.
    FailsWith(&'static str),
}

const BROKER_WITH_ORDERS: &str = "
    highwater
    highwater topics --bootstrap-server 127.0.0.1:9092 --create --topic orders --partitions 3
    echo hello | kcat -b 127.0.0.1:9092 -t orders -p 0 -P";

/// A single node's file, as Apache Kafka ships one.
const SERVER_PROPERTIES: &str = "
    mkdir -p config
    printf '%s\\n' process.roles=broker,controller node.id=1 controller.quorum.bootstrap.servers=127.0.0.1:9093 \\
      listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093 controller.listener.names=CONTROLLER \\
      log.dirs=kafka-logs | tee server.properties >config/server.properties";

const SECURED_BROKER: &str = "
    highwater --sasl admin:secret --override log.dirs=secured --override delegation.token.secret.key=example \\
      --override authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const AS_ADMIN: &str =
    "--bootstrap-server 127.0.0.1:9092 --command-config secured/client.properties";

/// The file that the page of security links to, for three hosts on loopback. Nodes 2 and 3 run already.
const SECURED_CLUSTER: &str = r#"
    ^C
    highwater certs three $(for n in 1 2 3; do echo --host kafka$n.example.org,127.0.0.$n; done)
    sed -E 's|/etc/highwater/certs/|three/|; s/:964[4]/:9644/
      s/kafka(.)\.example\.org:/127.0.0.\1:/g; s/:909[2]/:9092/g; s/:909[3]/:9093/g; s/:909[4]/:9094/g
      s|://:|://127.0.0.1:|g; s/^log.dirs=.*/log.dirs=node1/' "$DOCS/../examples/secure-node.properties" >server.properties
    echo 'SCRAM-SHA-256=[name=admin,password=secret]' >first-users
    ID=$(highwater storage random-uuid)
    for n in 2 3; do \
      sed -E "/^(node.id|log.dirs)/s/1/$n/; /^ssl.keystore/s/kafka1/kafka$n/; /listeners=/s/0\.1:/0.$n:/g" \
        server.properties >$n.properties; \
      highwater storage format -t $ID -c $n.properties --add-scram $(cat first-users); \
      highwater server-start -daemon $n.properties; \
    done"#;

/// The short forms of the tools go to this address by themselves, but a test has other ports.
const DEFAULT_BROKER: &str = "--bootstrap-server 127.0.0.1:9092";
const DEFAULT_BROKER_FOR_ALL: &str = "export HIGHWATER_BOOTSTRAP_SERVER=127.0.0.1:9092";
pub(crate) const IN_CLONE: &str = r#"ln -sfn "$DOCS/../examples" examples"#;
const NO_BROWSER: &str = "--no-open";

/// The notes of the examples that are run.
#[rustfmt::skip]
pub(crate) const PREPARED: &[(&str, &str, Note)] = &[
    ("README.md", "cargo run\n", As("highwater")),

    ("docs/compatibility.md", "highwater broker-api-versions ", After("highwater")),

    ("docs/configuration.md", "highwater start server.properties", After(SERVER_PROPERTIES)),

    ("docs/console.md", "highwater --console\n", As("highwater --console=9644")),

    // A node without a container stands in for the one that is not run.
    ("docs/docker.md", "docker cp ", After("HIGHWATER_TLS=true HIGHWATER_SASL=alice:secret highwater --override log.dirs=/var/lib/highwater")),
    ("docs/docker.md", "docker cp ", As("cp /var/lib/highwater/ca.pem .")),
    // On a busy machine, the login can take longer than kcat's 5 s.
    ("docs/docker.md", "kcat ", With("-m 60")),

    ("docs/from-apache-kafka.md", "mv bin ", After(SERVER_PROPERTIES)),
    ("docs/from-apache-kafka.md", "mv bin ", After("mkdir bin")),

    ("docs/groups.md", "highwater console-consumer ", After("
        highwater
        echo hello | kcat -b 127.0.0.1:9092 -t orders -P")),

    ("docs/operations.md", "highwater configs --bootstrap-server 127.0.0.1:9092 --alter --topic orders --add-config ", After("
        highwater cluster --brokers 3 --override offsets.topic.replication.factor=1
        echo hello | kcat -b 127.0.0.1:9092 -t orders -P
        kcat -b 127.0.0.1:9092 -G billing orders -o beginning -e")),
    ("docs/operations.md", "echo '{", After("
        highwater --override log.dirs=data,/disk2
        echo hello | kcat -b 127.0.0.1:9092 -t orders -P")),
    ("docs/operations.md", "highwater storage format ", After(SERVER_PROPERTIES)),
    ("docs/operations.md", "highwater storage format ", After("
        CLUSTER_ID=$(highwater storage random-uuid)
        highwater storage format --standalone -t $CLUSTER_ID -c server.properties
        highwater start server.properties
        printf '%s\\n' process.roles=controller node.id=4 controller.quorum.bootstrap.servers=127.0.0.1:9093 \\
          listeners=CONTROLLER://127.0.0.1:9095 controller.listener.names=CONTROLLER log.dirs=four >four.properties")),

    ("docs/recovery.md", "highwater leader-election ", After("
        highwater
        seq 703 | kcat -b 127.0.0.1:9092 -t orders -P")),
    ("docs/recovery.md", "highwater dump-log ", After("
        mkdir orders-0
        cp */orders-0/00000000000000000000.log orders-0/00000000000000000020.log.1767225600000.truncated")),
    ("docs/recovery.md", "mv orders-0 ", After("mkdir orders-0.0123456789abcdef-stray")),
    ("docs/recovery.md", "highwater recover-metadata data/1 ", After("
        highwater cluster --brokers 3
        ^C
        mkdir -p data/2 data/3 /var/lib/highwater copy-of-1
        mv highwater-cluster/broker-1 data/1
        cp -r data/1/meta.properties data/1/__cluster_metadata-0 copy-of-1")),

    ("docs/replication.md", "highwater playground", With(NO_BROWSER)),

    ("docs/rights.md", "highwater acls ",
        After("highwater --sasl admin:secret --override authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")),

    // The page shows the refusal first, and then the same command after the ACLs.
    ("docs/security.md", "echo hello | kcat $alice -t orders -P\n", FailsWith("Topic authorization failed")),
    ("docs/security.md", "CLUSTER_ID=$ID ", After(SECURED_CLUSTER)),

    ("docs/start.md", "highwater --topic ", With("--override http.listeners=127.0.0.1:9644")),
    ("docs/start.md", "echo hello ", After(DEFAULT_BROKER_FOR_ALL)),
    // The offsets that the page shows are those of a partition that was empty, which a random one need not be.
    ("docs/start.md", "echo hello ", With("-p $(highwater consume orders -e | wc -l)")),
    ("docs/start.md", "highwater --console ", After(IN_CLONE)),
    ("docs/start.md", "highwater --console ", With("--schema-registry")),
    ("docs/start.md", "highwater schemas check ", FailsWith("incompatible")),

    ("docs/files.md", "echo '{\"id", After("highwater")),
    ("docs/files.md", "echo '{", With(DEFAULT_BROKER)),
    ("docs/files.md", "highwater consume ", With(DEFAULT_BROKER)),
    ("docs/files.md", "highwater topics ", With(DEFAULT_BROKER)),
    ("docs/files.md", "highwater produce ", With(DEFAULT_BROKER)),
    ("docs/files.md", "highwater --schemas ", After(IN_CLONE)),
    ("docs/files.md", "highwater --schemas ", With("--schema-registry")),

    ("docs/schema-registry.md", "highwater schemas ", With(DEFAULT_BROKER)),
    ("docs/schema-registry.md", "echo '{", With(DEFAULT_BROKER)),
    ("docs/schema-registry.md", "highwater consume ", With(DEFAULT_BROKER)),
    ("docs/tools.md", "highwater topics create payments ", After("highwater")),
    ("docs/tools.md", "highwater topics create ", With(DEFAULT_BROKER)),
    ("docs/tools.md", "highwater topics alter ", With(DEFAULT_BROKER)),
    ("docs/tools.md", "highwater topics describe ", With(DEFAULT_BROKER)),
    ("docs/tools.md", "highwater topics delete ", With(DEFAULT_BROKER)),
    ("docs/tools.md", "echo '", With(DEFAULT_BROKER)),
    ("docs/tools.md", "highwater consume ", With(DEFAULT_BROKER)),
    ("docs/tools.md", "highwater groups ", With(DEFAULT_BROKER)),
    ("docs/tools.md", "highwater configs ", After(SECURED_BROKER)),
    ("docs/tools.md", "highwater configs ", With(AS_ADMIN)),
    ("docs/tools.md", "highwater acls ", With(AS_ADMIN)),
    ("docs/tools.md", "highwater delegation-tokens ", With(AS_ADMIN)),

    ("docs/troubleshooting.md", "highwater doctor\n", After(BROKER_WITH_ORDERS)),
    ("docs/troubleshooting.md", "highwater doctor\n", After("kcat -b 127.0.0.1:9092 -G billing orders -e")),
    ("docs/troubleshooting.md", "highwater doctor\n", FailsWith("found 1 note")),
    ("docs/troubleshooting.md", "highwater doctor", With(DEFAULT_BROKER)),
    ("docs/troubleshooting.md", "$transactions list",
        After("echo order | kcat -b 127.0.0.1:9092 -t orders -P -m 60 -X transactional.id=orders-1")),
    // No transaction hangs on a healthy broker. The `tools` suite aborts one that does.
    ("docs/troubleshooting.md", "$transactions abort ", FailsWith("Could not find any open transactions")),
];
