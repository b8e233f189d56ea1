"""A release whose pods are scheduled and called ready, but run nowhere."""

import subprocess
from collections.abc import Callable
from pathlib import Path

from chart_helm import CHART, helm
from control_plane import ControlPlane, Json
from nodes import until


class IdleRelease:
    """It has a namespace and machines of its own, without zones. Its pods change only while it waits for something."""

    def __init__(self, api: ControlPlane, namespace: str, machines: int, name: str = "kafka") -> None:
        self.api, self.namespace, self.name = api, namespace, name
        # The ids of the pods that are not ready.
        self.down: set[int] = set()
        self.pool: Json = {"nodeSelector": {"pool": namespace}}
        self._path = f"namespaces/{namespace}"
        api.call("POST", "namespaces", {"metadata": {"name": namespace}})
        until("pods can be made", lambda: api.items(f"{self._path}/serviceaccounts"))
        for number in range(machines):
            self.add_machine(f"{namespace}-{number}")

    def add_machine(self, name: str, *taints: str) -> None:
        labels = {"kubernetes.io/hostname": name, "pool": self.namespace}
        status = {"capacity": {"cpu": "8", "memory": "32Gi", "pods": "100"}}
        spec = {"taints": [{"key": key, "effect": "NoSchedule"} for key in taints]}
        self.api.call("POST", "nodes", {"metadata": {"name": name, "labels": labels}, "spec": spec, "status": status})

    def cordon(self, machine: str, is_cordoned: bool = True) -> None:
        """With the taint, whose controller does not run here."""
        taints = [{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}] if is_cordoned else []
        self.api.call("PATCH", f"nodes/{machine}", {"spec": {"unschedulable": is_cordoned, "taints": taints}})

    def _upgrade(self, chart: Path, *options: str, **values: object) -> subprocess.CompletedProcess[str]:
        place = "--install", "--reuse-values", f"--namespace={self.namespace}"
        return helm("upgrade", self.name, chart, *place, *options, **values)

    def apply(self, *options: str, chart: Path = CHART, **values: object) -> str:
        """Installs or upgrades with the earlier values and these, and returns the notes."""
        done = self._upgrade(chart, *options, **values)
        assert (done.returncode, done.stderr) == (0, ""), done.stderr
        return done.stdout

    def refusal(self, **values: object) -> str:
        done = self._upgrade(CHART, **values)
        assert done.returncode != 0, values
        return done.stderr

    def stateful_set(self) -> Json:
        return self.api.call("GET", f"/apis/apps/v1/{self._path}/statefulsets/{self.name}")

    def pods(self) -> dict[int, Json]:
        return {int(pod["metadata"]["name"].split("-")[-1]): pod for pod in self.api.items(f"{self._path}/pods")}

    def machines(self) -> list[str]:
        """Where each pod is, by id."""
        return [pod["spec"]["nodeName"] for _, pod in sorted(self.pods().items())]

    def uids(self) -> set[str]:
        return {pod["metadata"]["uid"] for pod in self.pods().values()}

    def delete(self, pod: int) -> None:
        self.api.refusal("DELETE", f"{self._path}/pods/{self.name}-{pod}", {"gracePeriodSeconds": 0})

    def make_the_volumes_local(self) -> None:
        """From now on each pod can run only where it is."""
        for pod, machine in enumerate(self.machines()):
            here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [machine]}
            spec = {"nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [here]}]}}}
            self.api.call("PATCH", f"persistentvolumes/{self.namespace}-data-{self.name}-{pod}", {"spec": spec})

    def _act_as_kubelet(self) -> None:
        for claim in self.api.items(f"{self._path}/persistentvolumeclaims"):
            if "volumeName" not in claim["spec"]:
                spec = {
                    "claimRef": {key: claim["metadata"][key] for key in ("name", "namespace", "uid")},
                    "accessModes": claim["spec"]["accessModes"],
                    "capacity": claim["spec"]["resources"]["requests"],
                    "hostPath": {"path": "/unused"},
                }
                volume = {"metadata": {"name": f"{self.namespace}-{claim['metadata']['name']}"}, "spec": spec}
                assert self.api.refusal("POST", "persistentvolumes", volume) in (None, 409)
        for index, pod in self.pods().items():
            is_ready = str(index not in self.down)
            if "deletionTimestamp" in pod["metadata"]:
                self.delete(index)
            elif "nodeName" in pod["spec"] and _condition(pod, "Ready").get("status") != is_ready:
                condition = {"type": "Ready", "status": is_ready, "lastTransitionTime": "2020-01-01T00:00:00Z"}
                status = {"phase": "Running", "conditions": [condition]}
                self.api.refusal("PATCH", f"{self._path}/pods/{self.name}-{index}/status", {"status": status})

    def _until(self, what: str, holds: Callable[[], object]) -> None:
        def holds_after_a_step() -> object:
            self._act_as_kubelet()
            return holds()

        until(f"{what} in {self.namespace}", holds_after_a_step)

    def until_settled(self) -> None:
        """Waits until each pod has a machine, is ready unless it is down, and is up to date unless under OnDelete."""

        def is_settled() -> bool:
            found, pods = self.stateful_set(), self.pods()
            spec, status = found["spec"], found["status"]
            revisions = {pod["metadata"]["labels"]["controller-revision-hash"] for pod in pods.values()}
            return (
                status.get("observedGeneration") == found["metadata"]["generation"]
                and (spec["updateStrategy"]["type"] == "OnDelete" or revisions == {status["updateRevision"]})
                and {index: _condition(pod, "Ready").get("status") for index, pod in pods.items()}
                == {index: str(index not in self.down) for index in range(spec["replicas"])}
            )

        self._until("the pods have settled", is_settled)

    def until_kept_off_the_others(self, pod: int) -> None:
        def reason() -> str:
            return str(_condition(self.pods().get(pod, {}), "PodScheduled").get("message"))

        self._until(f"pod {pod} finds no machine", lambda: "didn't match pod topology spread constraints" in reason())

    def remove(self) -> None:
        """Leaves no pod that anything could run."""
        self.api.call("DELETE", f"/apis/apps/v1/{self._path}/statefulsets/{self.name}")

        def are_gone() -> bool:
            pods = self.pods()
            for pod in pods:
                self.delete(pod)
            return not pods

        until("the pods are gone", are_gone)
        self.api.call("DELETE", f"nodes?labelSelector=pool%3D{self.namespace}")


def _condition(pod: Json, kind: str) -> Json:
    return next((it for it in pod.get("status", {}).get("conditions", []) if it["type"] == kind), {})
