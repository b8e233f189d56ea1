"""Installs the Helm chart into a real control plane, and runs its pods.

The suite `docker` calls this with the name of an image, in the network of its daemon and with mounts of its own.
"""

import json
import sys
import tempfile
import tomllib
from collections.abc import Callable
from pathlib import Path

from confluent_kafka import KafkaError
from confluent_kafka.admin import AdminClient

from commands import make_certificate, run, step
from control_plane import ZONES, ControlPlane, Json
from nodes import PATIENCE_S, get, until
from pod_runner import PodRunner
from records import Writer, in_sync

ROOT = Path(__file__).parents[2]
CHART = ROOT / "docker/chart"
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

    def tool(self, line: str) -> str:
        """As `kubectl exec kafka-0 -- highwater …`."""
        container = self.pods()["kafka-0"]["metadata"]["uid"]
        return run("docker", "exec", container, "highwater", *line.split(), "--bootstrap-server=localhost:9092").stdout

    def eviction_refusal(self, pod: str) -> int | None:
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        return self.api.refusal("POST", f"namespaces/{self.namespace}/pods/{pod}/eviction", eviction)

    def cluster(self) -> tuple[str, dict[int, str | None]]:
        """Its id, and the rack of each broker."""
        admin = AdminClient(self.client)
        cluster = admin.describe_cluster(request_timeout=PATIENCE_S).result()
        return cluster.cluster_id, {node.id: node.rack for node in cluster.nodes}


def check_values() -> None:
    step("the values")
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    assert f"\nversion: {version}\nappVersion: {version}\n" in (CHART / "Chart.yaml").read_text()
    run("helm", "lint", "--strict", CHART)
    for value, named in [
        ("replicas=2", "replicas"),
        ("replica=4", "replica"),
        ("storage.size=null", "size"),
        ("tls.secretName=x", "secretName"),
        ("tls.combined=x", "tls.secret"),
        ("clusterId=short", "clusterId"),
        ("external.type=LoadBalancer", "external.host"),
        ("racks={a,b}", "broker 2 has no entry"),
        (r"config.node\.id=1", "node.id"),
    ]:
        done = run("helm", "template", "kafka", CHART, "--set", value, check=False)
        assert done.returncode != 0, value
        assert named in done.stderr, done.stderr
    assert "begin with a letter" in run("helm", "template", "1kafka", CHART, check=False).stderr
    run("helm", "template", "yes", CHART, "--set", "config=null,podAnnotations=null,resources=null")
    config = json.dumps({"config": {"log.retention.ms": 1e9, "a": "b\\c\nd=e"}})
    assert "    a=b\\\\c\\nd=e\n" in (text := run("helm", "template", "kafka", CHART, "--set-json", config).stdout)
    assert "    log.retention.ms=1000000000\n" in text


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
    release.kubectl("scale", "statefulset/kafka", "--replicas=0")
    release.until("the pods are gone", lambda: not release.pods())


def until_refused(release: Release, settings: Json) -> None:
    errors: list[int] = []
    stranger = AdminClient(settings | {"error_cb": lambda error: errors.append(error.code())})
    release.until("the login is refused", lambda: (stranger.poll(0), KafkaError._AUTHENTICATION in errors)[1])


def secured_from_outside(release: Release, folder: Path) -> None:
    step("TLS and SASL from Secrets, through NodePorts")
    make_certificate(folder, "IP:127.0.0.1", f"DNS:*.kafka-nodes.{release.namespace}.svc.cluster.local")
    (folder / "ca.crt").write_text((folder / "tls.crt").read_text())
    (folder / "both.pem").write_text((folder / "tls.key").read_text() + (folder / "tls.crt").read_text())
    release.kubectl("create", "secret", "generic", "tls", f"--from-file={folder}")
    release.kubectl("create", "secret", "generic", "sasl", f"--from-literal=jaas.conf={JAAS}")
    before = len(release.runner.starts)
    release.apply(
        tls={"secret": "tls"},
        sasl={"secret": "sasl"},
        external={"type": "NodePort"},
        config={"create.topics": "t:3:3"},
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
    writer = Writer(release.client, "t")
    writer.until_more_are_acknowledged()
    release.apply(tls={"secret": "tls", "combined": "both.pem"})
    release.until_settled(starts=before + 6)
    writer.until_more_are_acknowledged()
    writer.check()


def the_other_objects_are_accepted(release: Release, folder: Path) -> None:
    """Of a PodMonitor the API server can check only the metadata, since the operator's definition is not at hand."""
    step("load balancers and a PodMonitor")
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {
        "group": "monitoring.coreos.com",
        "scope": "Namespaced",
        "names": {"kind": "PodMonitor", "plural": "podmonitors"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    definition = {"metadata": {"name": "podmonitors.monitoring.coreos.com"}, "spec": spec}
    release.api.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    release.kubectl("wait", "--for=condition=Established", "crd/podmonitors.monitoring.coreos.com", "--timeout=180s")
    values = {
        "external": {"type": "LoadBalancer", "host": "kafka-{id}.example.org", "annotations": {"name": "kafka-{id}"}},
        "podMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
        "podSecurityContext": None,
        "config": {"http.listeners": "https://0.0.0.0:9644"},
        "storage": {"className": "fast"},
        "env": [{"name": "HIGHWATER_LOG_FORMAT", "value": "json"}],
    }
    rendered = folder / "rendered.yaml"
    rendered.write_text(run("helm", "template", "other", CHART, "--set-json", json.dumps(values)).stdout)
    assert "EXTERNAL://[kafka-2.example.org]:9094" in rendered.read_text()
    assert '{"port":"http","scheme":"https"}' in rendered.read_text()
    assert '{"name":"kafka-2"}' in rendered.read_text()
    release.kubectl("create", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-f", rendered)


def main(image: str, folder: Path) -> None:
    check_values()
    api = ControlPlane(folder / "control-plane")
    try:
        api.start()
        runner = PodRunner(api, folder)
        try:
            # The clients of this process find the pods as the pods find each other.
            run("mount", "--bind", runner.hosts, "/etc/hosts")
            plain = Release(api, runner, "plain", image)
            life_of_a_cluster(plain)
            secured_from_outside(Release(api, runner, "secured", image), folder / "tls")
            the_other_objects_are_accepted(plain, folder)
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
