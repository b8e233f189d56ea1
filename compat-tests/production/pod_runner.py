"""Stands in for kubelet, DNS, NodePorts and a provisioner of volumes: runs the scheduled pods in Docker."""

import datetime
import itertools
import os
import re
import threading
import time
import traceback
from collections.abc import Callable
from pathlib import Path

from commands import run
from control_plane import ControlPlane, Json
from nodes import get

NETWORK = "pods"
# A container with any other field would not be run as it asks.
KNOWN_FIELDS = {
    *("name", "image", "imagePullPolicy", "args", "env", "ports", "resources", "securityContext", "volumeMounts"),
    *("livenessProbe", "readinessProbe", "terminationMessagePath", "terminationMessagePolicy"),
}


class PodRunner:
    """Each pod gets an address that none had before. A pod that ends or fails its liveness probe is a fault."""

    def __init__(self, api: ControlPlane, folder: Path) -> None:
        self.faults: list[str] = []
        # The names of pods that are not started for now.
        self.held: set[str] = set()
        # The name of each pod that was started, in order.
        self.starts: list[str] = []
        self.before_stop: Callable[[Json], None] = lambda _: None
        self.hosts = folder / "hosts"
        self._api, self._folder = api, folder
        self._host_numbers = itertools.count(2)
        self._ending = threading.Event()
        self._pods: dict[str, threading.Thread] = {}
        self.hosts.write_text("127.0.0.1 localhost\n")
        self.hosts.chmod(0o644)
        run("docker", "network", "create", "--subnet=10.244.0.0/24", NETWORK)
        self._watching = self._in_thread(self._watch)

    def _in_thread(self, work: Callable[..., None], *arguments: object) -> threading.Thread:
        def noting_faults() -> None:
            try:
                work(*arguments)
            except Exception:
                self.faults.append(traceback.format_exc())

        thread = threading.Thread(target=noting_faults)
        thread.start()
        return thread

    def _watch(self) -> None:
        while not self._ending.wait(0.3):
            self._provision()
            self._write_hosts()
            for pod in self._api.items("pods"):
                name, uid = pod["metadata"]["name"], pod["metadata"]["uid"]
                if "nodeName" in pod["spec"] and uid not in self._pods and name not in self.held:
                    self._pods[uid] = self._in_thread(self._live, pod)

    def _provision(self) -> None:
        known = {volume["metadata"]["name"] for volume in self._api.items("persistentvolumes")}
        for claim in self._api.items("persistentvolumeclaims"):
            reference = {key: claim["metadata"][key] for key in ("name", "namespace", "uid")}
            if reference["uid"] not in known:
                folder = self._folder / reference["uid"]
                (folder / "lost+found").mkdir(0o700, parents=True)
                spec = {
                    "claimRef": reference,
                    "accessModes": claim["spec"]["accessModes"],
                    "capacity": claim["spec"]["resources"]["requests"],
                    "hostPath": {"path": str(folder)},
                }
                self._api.call("POST", "persistentvolumes", {"metadata": {"name": reference["uid"]}, "spec": spec})

    def _write_hosts(self) -> None:
        """The name of a Service stands for its endpoints, where a real one has an address of its own."""
        lines = ["127.0.0.1 localhost"]
        for part in self._api.items("/apis/discovery.k8s.io/v1/endpointslices"):
            metadata = part["metadata"]
            service = f"{metadata['labels']['kubernetes.io/service-name']}.{metadata['namespace']}.svc.cluster.local"
            for endpoint in part["endpoints"] or []:
                if endpoint["conditions"]["ready"]:
                    name = f"{endpoint['hostname']}.{service}" if "hostname" in endpoint else service
                    lines.append(f"{endpoint['addresses'][0]} {name}")
        # The file is mounted, so it cannot be replaced. One write of a fixed size never shows it empty.
        with self.hosts.open("r+b", buffering=0) as file:
            file.write("\n".join(lines).ljust(4096, "\n").encode())

    def _live(self, pod: Json) -> None:
        name, uid = pod["metadata"]["name"], pod["metadata"]["uid"]
        path = f"namespaces/{pod['metadata']['namespace']}/pods/{name}"
        [container] = pod["spec"]["containers"]
        address = f"10.244.0.{next(self._host_numbers)}"
        pod["status"] = {"phase": "Running", "podIP": address, "podIPs": [{"ip": address}], "hostIP": "127.0.0.1"}
        self._api.call("PATCH", f"{path}/status", {"status": pod["status"]})
        self.starts.append(name)
        try:
            run("docker", "run", "--detach", f"--name={uid}", f"--ip={address}", *self._arguments(pod, container))
            liveness, readiness = (_Probe(container, kind, address) for kind in ("livenessProbe", "readinessProbe"))
            was_ready = False
            while "deletionTimestamp" not in self._api.call("GET", path)["metadata"]:
                if self._ending.wait(0.3):
                    return
                if not liveness.holds(at_first=True):
                    raise RuntimeError(f"{name} would be killed by its liveness probe")
                if readiness.holds(at_first=False) != was_ready:
                    was_ready = not was_ready
                    now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
                    condition = {"type": "Ready", "status": str(was_ready), "lastTransitionTime": now}
                    self._api.call("PATCH", f"{path}/status", {"status": {"conditions": [condition]}})
            self.before_stop(pod)
            run("docker", "stop", "-t", pod["spec"]["terminationGracePeriodSeconds"], uid)
            if (code := run("docker", "wait", uid).stdout.strip()) != "0":
                raise RuntimeError(f"{name} has ended with {code}")
        finally:
            log = run("docker", "logs", uid, check=False)
            (self._folder / f"{name}-{address}.log").write_text(log.stdout + log.stderr)
            run("docker", "rm", "--force", "--volumes", uid, check=False)
        self._api.call("DELETE", path, {"gracePeriodSeconds": 0})

    def _arguments(self, pod: Json, container: Json) -> list[str]:
        assert container.keys() <= KNOWN_FIELDS, container.keys() - KNOWN_FIELDS
        assert pod["spec"]["enableServiceLinks"] is False
        context = pod["spec"]["securityContext"] | container["securityContext"]
        assert context["allowPrivilegeEscalation"] is False
        variables = {variable["name"]: self._value(variable, pod) for variable in container["env"]}
        volumes = {volume["name"]: self._volume(volume, pod, context["fsGroup"]) for volume in pod["spec"]["volumes"]}
        return [
            f"--network={NETWORK}",
            # No name server answers, so an unknown name fails at once.
            "--volume=/dev/null:/etc/resolv.conf:ro",
            f"--volume={self.hosts}:/etc/hosts:ro",
            f"--hostname={pod['spec']['hostname']}",
            "--no-healthcheck",
            "--security-opt=no-new-privileges",
            f"--user={context['runAsUser']}:{context['runAsGroup']}",
            f"--group-add={context['fsGroup']}",
            f"--read-only={context['readOnlyRootFilesystem']}",
            f"--memory={container['resources']['limits']['memory'].removesuffix('i')}",
            *(f"--cap-drop={name}" for name in context["capabilities"]["drop"]),
            *(f"--env={name}={value}" for name, value in variables.items()),
            *(
                f"--volume={volumes[mount['name']]}:{mount['mountPath']}:{'ro' if mount.get('readOnly') else 'rw'}"
                for mount in container["volumeMounts"]
            ),
            *(
                f"--publish=127.0.0.1:{port['nodePort']}:{_port(container, port['targetPort'])}"
                for service in self._api.items(f"namespaces/{pod['metadata']['namespace']}/services")
                for port in service["spec"]["ports"]
                if "nodePort" in port and service["spec"]["selector"].items() <= pod["metadata"]["labels"].items()
            ),
            container["image"],
            *(re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], it) for it in container["args"]),
        ]

    def _value(self, variable: Json, pod: Json) -> str:
        if "valueFrom" not in variable:
            return str(variable["value"])
        if source := variable["valueFrom"].get("secretKeyRef"):
            return self._api.secret(pod["metadata"]["namespace"], source["name"])[source["key"]]
        field = variable["valueFrom"]["fieldRef"]["fieldPath"]
        if label := re.fullmatch(r"metadata\.labels\['(.*)'\]", field):
            return str(pod["metadata"]["labels"].get(label[1], ""))
        part, key = field.split(".")
        return str(pod[part][key])

    def _volume(self, volume: Json, pod: Json, group: int) -> Path:
        """As in a real pod, a volume belongs to root, and only `fsGroup` lets the broker in."""
        namespace = f"namespaces/{pod['metadata']['namespace']}"
        if claim := volume.get("persistentVolumeClaim"):
            found = self._api.call("GET", f"{namespace}/persistentvolumeclaims/{claim['claimName']}")
            folder = self._folder / str(found["spec"]["volumeName"])
        else:
            folder = self._folder / f"{pod['metadata']['uid']}-{volume['name']}"
            folder.mkdir()
            if source := volume.get("secret"):
                files = self._api.secret(pod["metadata"]["namespace"], source["secretName"])
            else:
                source = volume["configMap"]
                files = self._api.call("GET", f"{namespace}/configmaps/{source['name']}")["data"]
            for name, text in files.items():
                (folder / name).write_text(text)
                (folder / name).chmod(source["defaultMode"])
                os.chown(folder / name, 0, group)
        os.chown(folder, 0, group)
        folder.chmod(0o2770)
        return folder

    def stop(self) -> None:
        self._ending.set()
        self._watching.join()
        for thread in self._pods.values():
            thread.join()
        run("docker", "network", "rm", NETWORK)


def _port(container: Json, name: str) -> int:
    return next(int(port["containerPort"]) for port in container["ports"] if port["name"] == name)


class _Probe:
    """One of a container's probes, with its period and its threshold."""

    def __init__(self, container: Json, kind: str, address: str) -> None:
        self._spec = container[kind]
        request = self._spec["httpGet"]
        self._url = f"{request['scheme'].lower()}://{address}:{_port(container, request['port'])}{request['path']}"
        self._due, self._failures, self._has_held = 0.0, 0, False

    def holds(self, at_first: bool) -> bool:
        if time.monotonic() >= self._due:
            self._due = time.monotonic() + self._spec["periodSeconds"]
            self._failures = 0 if get(self._url)[0] == 200 else self._failures + 1
            self._has_held |= self._failures == 0
        return (at_first or self._has_held) and self._failures < int(self._spec["failureThreshold"])
