"""Installs the Helm chart into a real control plane, and runs its pods.

The suite `docker` calls this with the name of an image, in the network of its daemon and with mounts of its own.
"""

import base64
import json
import operator
import socket
import ssl
import sys
import tempfile
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from chart_decisions import check_decisions
from chart_helm import CHART
from chart_values import check_values
from commands import make_certificate, run, step
from control_plane import ZONES, ControlPlane, Json
from nodes import PATIENCE_S, get, until
from pod_runner import PodRunner
from records import Writer, in_sync, read

JAAS = """KafkaServer {
  org.apache.kafka.common.security.scram.ScramLoginModule required
    username="admin" password="secret" user_admin="secret" user_app="other";
};
"""


class Release:
    """The chart as `kafka`, in a namespace that enforces the restricted policy."""

    def __init__(self, api: ControlPlane, runner: PodRunner, namespace: str, image: str) -> None:
        self.api, self.runner, self.namespace = api, runner, namespace
        repository, tag = image.split(":")
        self.values: Json = {"image": {"repository": repository, "tag": tag}, "minReadySeconds": 0}
        self.client: Json = {"bootstrap.servers": f"kafka.{namespace}.svc.cluster.local:9092", "log_level": 2}
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
        api.call("POST", "namespaces", {"metadata": {"name": namespace, "labels": labels}})

    def apply(self, **values: object) -> None:
        self.values |= values
        options = f"--namespace={self.namespace}", "--set-json", json.dumps(self.values)
        warnings = run("helm", "upgrade", "--install", "kafka", CHART, *options).stderr
        assert warnings == "", warnings

    def kubectl(self, *arguments: object) -> str:
        return run("kubectl", f"--namespace={self.namespace}", *arguments).stdout

    def pods(self) -> dict[str, Json]:
        return {pod["metadata"]["name"]: pod for pod in self.api.items(f"namespaces/{self.namespace}/pods")}

    def until(self, what: str, holds: Callable[[], object]) -> None:
        until(what, lambda: self.runner.faults or holds(), 2 * PATIENCE_S)
        assert not self.runner.faults, "\n".join(self.runner.faults)

    def until_settled(self, starts: int) -> None:
        """Waits until there have been so many starts of pods in all, and the StatefulSet has what it wants."""

        def is_settled() -> bool:
            found = self.api.call("GET", f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets/kafka")
            counts = {found["status"].get(key) for key in ("replicas", "readyReplicas", "updatedReplicas")}
            is_current = found["status"].get("observedGeneration") == found["metadata"]["generation"]
            return len(self.runner.starts) >= starts and is_current and counts == {found["spec"]["replicas"]}

        self.until("all pods are ready", is_settled)
        assert len(self.runner.starts) == starts, self.runner.starts

    def tool(self, line: str, after_the_server: str = "") -> str:
        """As `kubectl exec kafka-0 -- highwater …`."""
        container = self.pods()["kafka-0"]["metadata"]["uid"]
        words = f"{line} --bootstrap-server=localhost:9092 {after_the_server}".split()
        return run("docker", "exec", container, "highwater", *words).stdout

    def store(self, volume: str, kind: str, files: dict[str, str]) -> None:
        """Writes the Secret or ConfigMap that is named like a volume, and like a kubelet its files in the pods."""
        path = f"namespaces/{self.namespace}/{kind}s"
        content = {"metadata": {"name": volume}, "stringData" if kind == "secret" else "data": files}
        if self.api.refusal("POST", path, content):
            self.api.call("PATCH", f"{path}/{volume}", content)
        for pod in self.pods().values():
            [container] = json.loads(run("docker", "inspect", pod["metadata"]["uid"]).stdout)
            [folder] = (Path(it["Source"]) for it in container["Mounts"] if it["Destination"] == f"/secrets/{volume}")
            for name, text in files.items():
                (folder / "next").write_text(text)
                (folder / "next").chmod(0o440)
                (folder / "next").replace(folder / name)

    def eviction_refusal(self, pod: str) -> int | None:
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        return self.api.refusal("POST", f"namespaces/{self.namespace}/pods/{pod}/eviction", eviction)

    def stop(self) -> None:
        self.kubectl("scale", "statefulset/kafka", "--replicas=0")
        self.until("the pods are gone", lambda: not self.pods())

    def cluster(self) -> tuple[str, dict[int, str | None]]:
        """Its id, and the rack of each broker."""
        admin = AdminClient(self.client)
        cluster = admin.describe_cluster(request_timeout=PATIENCE_S).result()
        return cluster.cluster_id, {node.id: node.rack for node in cluster.nodes}


def first_start(release: Release) -> None:
    step("a first start, with one pod late")
    lax = {"metadata": {"name": "lax"}, "spec": {"containers": [{"name": "lax", "image": "lax"}]}}
    release.until("pods can be made", lambda: release.kubectl("get", "serviceaccounts"))
    assert release.api.refusal("POST", f"namespaces/{release.namespace}/pods", lax) == 403
    release.runner.held.add("kafka-2")
    release.apply()

    def probe(path: str) -> tuple[int, str]:
        address = release.pods().get("kafka-0", {}).get("status", {}).get("podIP")
        return get(f"http://{address}:9644{path}") if address else (0, "")

    release.until("the first pod waits", lambda: "waiting for an active controller" in probe("/ready")[1])
    assert (probe("/health")[0], probe("/metrics")[0], probe("/caught-up")[0]) == (200, 200, 503)
    release.runner.held.clear()
    release.until_settled(starts=3)
    zones = {int(name[-1]): ZONES[pod["spec"]["nodeName"]] for name, pod in release.pods().items()}
    assert release.cluster()[1] == zones
    assert sorted(zones.values()) == ["a", "b", "c"]


def life_of_a_cluster(release: Release) -> None:
    first_start(release)
    cluster_id = release.cluster()[0]
    release.tool("topics --create --topic t --partitions 12")
    writer = Writer(release.client, "t")

    def has_two_more_in_sync(pod: Json) -> None:
        """A producer would hide NOT_ENOUGH_REPLICAS by its retries, so its cause is looked for too."""
        isrs = in_sync(release.client, "t")
        assert all(len(isr - {int(pod["metadata"]["name"][-1])}) >= 2 for isr in isrs), (pod["metadata"]["name"], isrs)

    release.runner.before_stop = has_two_more_in_sync
    writer.until_more_are_acknowledged()

    step("a rolling update")
    release.apply(config={"num.partitions": 2})
    release.until_settled(starts=6)
    assert release.runner.starts[3:] == ["kafka-2", "kafka-1", "kafka-0"]
    assert release.cluster()[0] == cluster_id
    assert "PartitionCount: 2\tReplicationFactor: 3" in (
        release.tool("topics --create --topic u") + release.tool("topics --describe --topic u")
    )

    step("a lost volume, and the disruption budget meanwhile")
    release.runner.held.add("kafka-1")
    release.kubectl("delete", "persistentvolumeclaim", "data-kafka-1", "--wait=false")
    release.until("a pod may be evicted", lambda: release.eviction_refusal("kafka-1") is None)
    assert release.eviction_refusal("kafka-2") == 429
    writer.until_more_are_acknowledged()
    release.runner.held.clear()
    release.until_settled(starts=7)
    # Without the next pod, the quorum and acks=all both need the emptied one.
    release.until("a pod may be evicted", lambda: release.eviction_refusal("kafka-2") is None)
    release.until_settled(starts=8)

    step("from three brokers to four")
    release.apply(replicas=4)
    release.until_settled(starts=9)
    release.tool("rebalance --execute")
    release.until("broker 3 has replicas", lambda: any(3 in isr for isr in in_sync(release.client, "t")))

    step("and back")
    release.tool("configs --alter --broker 3 --add-config cordoned.log.dirs=*")
    release.tool("rebalance --drain 3 --execute")
    release.apply(replicas=3)
    release.until_settled(starts=9)
    release.tool("cluster-tool unregister --id 3")
    release.until("three brokers have all replicas", lambda: in_sync(release.client, "t") == [{0, 1, 2}] * 12)
    writer.until_more_are_acknowledged()
    writer.check()
    release.runner.before_stop = lambda _: None
    release.stop()


def from_one_broker_to_three(release: Release) -> None:
    step("one broker, and then three")
    before = len(release.runner.starts)
    release.apply(replicas=1, config={"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1})
    release.until_settled(starts=before + 1)
    release.tool("topics --create --topic t")
    # A transaction with offsets needs both internal topics.
    producer = Producer(release.client | {"transactional.id": "one"})
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    producer.produce("t", b"first")
    with closing(Consumer(release.client | {"group.id": "g"})) as consumer:
        producer.send_offsets_to_transaction(
            [TopicPartition("t", 0, 0)], consumer.consumer_group_metadata(), PATIENCE_S
        )
    producer.commit_transaction(PATIENCE_S)

    release.apply(replicas=3, schemaRegistry={"enabled": True})
    release.until_settled(starts=before + 4)
    for pod in release.pods().values():
        assert get(f"http://{pod['status']['podIP']}:8081/subjects") == (200, "[]")

    def voters() -> int:
        lines = release.tool("metadata-quorum", "describe --status").splitlines()
        return next(line for line in lines if line.startswith("CurrentVoters")).count('"id"')

    release.until("three controllers vote", lambda: voters() == 3)
    release.tool("rebalance --topic t,__consumer_offsets,__transaction_state --replication-factor 3 --execute")
    release.until(
        "the committed offsets have three replicas",
        lambda: "ReplicationFactor: 3" in release.tool("topics --describe --topic __consumer_offsets"),
    )
    assert [message.value() for message in read(release.client, "t")] == [b"first"]
    release.stop()


def until_refused(release: Release, settings: Json) -> None:
    errors: list[int] = []
    stranger = AdminClient(settings | {"error_cb": lambda error: errors.append(error.code())})
    release.until("the login is refused", lambda: (stranger.poll(0), KafkaError._AUTHENTICATION in errors)[1])


def issue(folder: Path, namespace: str) -> dict[str, str]:
    """A Secret as cert-manager makes it, from an authority with a new key and the same name as ever."""
    make_certificate(folder, "DNS:authority")
    names = f"subjectAltName=IP:127.0.0.1,DNS:*.kafka-nodes.{namespace}.svc.cluster.local"
    run(
        *("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", 2, "-subj", "/CN=kafka"),
        *("-CA", folder / "tls.crt", "-CAkey", folder / "tls.key", "-keyout", folder / "key", "-out", folder / "crt"),
        *("-addext", names, "-addext", "basicConstraints=critical,CA:FALSE"),
    )
    key, certificate, authority = ((folder / name).read_text() for name in ("key", "crt", "tls.crt"))
    return {"tls.key": key, "tls.crt": certificate, "both.pem": key + certificate, "ca.crt": authority}


def all_brokers_are_signed_by(secret: dict[str, str]) -> bool:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=secret["ca.crt"])
    try:
        for port in (30094, 30095, 30096):
            with socket.create_connection(("127.0.0.1", port), PATIENCE_S) as connection:
                context.wrap_socket(connection, server_hostname="127.0.0.1").close()
    except ssl.SSLCertVerificationError:
        return False
    return True


def each_login_opens_its_own_port(host: str, http: dict[str, str], registry: dict[str, str]) -> None:
    def basic(user: str, password: str) -> str:
        return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()

    for login, statuses in [
        ("", [401, 401]),
        (basic("admin", "secret"), [401, 401]),
        (f"Bearer {http['token']}", [200, 401]),
        (basic("registry", registry["password"]), [401, 200]),
        (basic("admin", http["password"]), [200, 200]),
    ]:
        found = [get(f"http://{host}:{place}", login)[0] for place in ("9644/metrics", "8081/subjects")]
        assert found == statuses, (login, found)


def secured_from_outside(release: Release, folder: Path) -> None:
    step("TLS and SASL from Secrets, through NodePorts")
    folder.mkdir()
    first, second, third = secrets = [issue(folder / name, release.namespace) for name in ("first", "second", "third")]
    (folder / "ca.crt").write_text("".join(secret["ca.crt"] for secret in secrets))

    def readings() -> list[int]:
        logs = (run("docker", "logs", pod["metadata"]["uid"]) for pod in release.pods().values())
        return [(log.stdout + log.stderr).count("trust store were read again") for log in logs]

    def trust(*secrets: dict[str, str]) -> None:
        """Each broker has three listeners."""
        wanted = [count + 3 for count in readings()]
        release.store("trust", "configmap", {"ca.crt": "".join(secret["ca.crt"] for secret in secrets)})
        release.until(
            "the brokers have read the bundle", lambda: all(map(operator.ge, readings(), wanted, strict=False))
        )

    trust(first)
    release.store("tls", "secret", first)
    release.kubectl("create", "secret", "generic", "sasl", f"--from-literal=jaas.conf={JAAS}")
    before = len(release.runner.starts)
    release.apply(
        tls=(tls := {"secret": "tls", "trust": {"configMap": "trust"}}),
        sasl={"secret": "sasl"},
        schemaRegistry={"enabled": True},
        external={"type": "NodePort"},
        config={"create.topics": "t:3:3", "ssl.reload.interval.ms": 200},
        racks=["x", "y", "z"],
    )
    release.until_settled(starts=before + 3)
    release.client |= {
        "bootstrap.servers": "127.0.0.1:30094,127.0.0.1:30095",
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": str(folder / "ca.crt"),
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "app",
        "sasl.password": "other",
    }
    assert release.cluster()[1] == {0: "x", 1: "y", 2: "z"}
    until_refused(release, release.client | {"sasl.password": "wrong"})
    logins = (release.api.secret(release.namespace, f"kafka-{port}-login") for port in ("http", "registry"))
    each_login_opens_its_own_port(release.pods()["kafka-0"]["status"]["podIP"], *logins)
    writer = Writer(release.client, "t")
    writer.until_more_are_acknowledged()

    step("a new authority, by a rolling update")
    trust(first, second)
    release.store("tls", "secret", second)
    release.apply(tls=tls | {"combined": "both.pem"})
    release.until_settled(starts=before + 6)
    assert all_brokers_are_signed_by(second)
    writer.until_more_are_acknowledged()

    step("and another, while the brokers run")
    trust(second, third)
    release.store("tls", "secret", third)
    release.until("the brokers show the new certificate", lambda: all_brokers_are_signed_by(third))
    trust(third)
    release.until("a pod may be evicted", lambda: release.eviction_refusal("kafka-1") is None)
    release.until_settled(starts=before + 7)
    writer.until_more_are_acknowledged()
    writer.check()


def main(image: str, folder: Path) -> None:
    api = ControlPlane(folder / "control-plane")
    try:
        api.start()
        check_values(api, folder / "values")
        check_decisions(api, folder / "decisions")
        runner = PodRunner(api, folder)
        try:
            # The clients of this process find the pods as the pods find each other.
            run("mount", "--bind", runner.hosts, "/etc/hosts")
            life_of_a_cluster(Release(api, runner, "plain", image))
            from_one_broker_to_three(Release(api, runner, "single", image))
            secured_from_outside(Release(api, runner, "secured", image), folder / "tls")
        finally:
            runner.stop()
            for log in sorted(folder.glob("*.log")) if sys.exc_info()[0] else []:
                print(f"== {log.name}", *log.read_text().splitlines()[-25:], sep="\n")
        assert not runner.faults, "\n".join(runner.faults)
    finally:
        api.stop()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="highwater-chart-") as scratch:
        main(sys.argv[1], Path(scratch))
