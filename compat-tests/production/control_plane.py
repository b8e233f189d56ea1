"""Kubernetes' own API server, scheduler and controllers on 127.0.0.1, with nodes that exist only as objects."""

import base64
import json
import os
import secrets
import socket
import ssl
import subprocess
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

from commands import make_certificate, run
from nodes import until

Json = dict[str, Any]
ZONES = {"node-1": "a", "node-2": "a", "node-3": "b", "node-4": "c"}
# Without those that would find out that no kubelet runs.
CONTROLLERS = "statefulset,endpointslice,disruption,serviceaccount,persistentvolume-binder,pvc-protection"


class ControlPlane:
    """Sets KUBECONFIG, by which helm and kubectl find it."""

    def __init__(self, folder: Path) -> None:
        self._folder, self._token = folder, secrets.token_hex()
        self._processes: list[subprocess.Popen[bytes]] = []
        make_certificate(folder, "IP:127.0.0.1")
        context = ssl.create_default_context(cafile=folder / "tls.crt")
        handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        self._opener = urllib.request.build_opener(*handlers)
        # Sockets that are bound and do not listen keep the ports from other programs, but not from these servers.
        self._reserved = [socket.socket() for _ in range(3)]
        for it in self._reserved:
            it.bind(("127.0.0.1", 0))
            it.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._etcd, self._etcd_peer, self._api = (f"127.0.0.1:{it.getsockname()[1]}" for it in self._reserved)

    def start(self) -> None:
        key, certificate, tokens, config = (self._folder / it for it in ("tls.key", "tls.crt", "tokens", "config"))
        tokens.write_text(f"{self._token},admin,1,system:masters\n")
        config.touch(0o600)
        os.environ["KUBECONFIG"] = str(config)
        server = f"--server=https://{self._api}", f"--certificate-authority={certificate}"
        run("kubectl", "config", "set-cluster", "test", *server)
        run("kubectl", "config", "set-credentials", "test", f"--token={self._token}")
        run("kubectl", "config", "set-context", "test", "--cluster=test", "--user=test")
        run("kubectl", "config", "use-context", "test")
        self._spawn(
            "etcd",
            f"--data-dir={self._folder}/etcd",
            f"--listen-client-urls=http://{self._etcd}",
            f"--advertise-client-urls=http://{self._etcd}",
            f"--listen-peer-urls=http://{self._etcd_peer}",
        )
        self._spawn(
            "kube-apiserver",
            f"--etcd-servers=http://{self._etcd}",
            "--bind-address=127.0.0.1",
            f"--secure-port={self._api.split(':')[1]}",
            # It is only written into objects.
            "--advertise-address=192.0.2.1",
            "--endpoint-reconciler-type=none",
            "--service-cluster-ip-range=10.96.0.0/24",
            f"--tls-cert-file={certificate}",
            f"--tls-private-key-file={key}",
            f"--token-auth-file={tokens}",
            "--service-account-issuer=test",
            f"--service-account-key-file={certificate}",
            f"--service-account-signing-key-file={key}",
            "--disable-admission-plugins=TaintNodesByCondition",
            "--feature-gates=PodTopologyLabelsAdmission=true",
        )
        until("the API server is ready", self._is_ready)
        alone = f"--kubeconfig={config}", "--leader-elect=false", "--secure-port=0"
        self._spawn("kube-controller-manager", *alone, f"--controllers={CONTROLLERS}")
        self._spawn("kube-scheduler", *alone)
        for name, zone in ZONES.items():
            labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone}
            status = {"capacity": {"cpu": "8", "memory": "32Gi", "pods": "100"}}
            self.call("POST", "nodes", {"metadata": {"name": name, "labels": labels}, "status": status})

    def _spawn(self, *command: str) -> None:
        with (self._folder / f"{command[0]}.log").open("wb") as log:
            self._processes.append(subprocess.Popen(command, stdout=log, stderr=log))

    def _is_ready(self) -> bool:
        if ended := [process.args for process in self._processes if process.poll() is not None]:
            raise RuntimeError(f"{ended} has ended, and its log is in {self._folder}")
        return run("kubectl", "get", "--raw=/readyz", check=False).returncode == 0

    def call(self, method: str, path: str, body: Json | None = None) -> Json:
        """A request below /api/v1, or with a leading slash anywhere. A refusal raises HTTPError."""
        url = f"https://{self._api}{path if path.startswith('/') else '/api/v1/' + path}"
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": kind}
        data = None if body is None else json.dumps(body).encode()
        with self._opener.open(urllib.request.Request(url, data, headers, method=method), timeout=90) as response:
            answer: Json = json.load(response)
        return answer

    def items(self, path: str) -> list[Json]:
        return list(self.call("GET", path)["items"])

    def secret(self, namespace: str, name: str) -> dict[str, str]:
        data = self.call("GET", f"namespaces/{namespace}/secrets/{name}")["data"]
        return {key: base64.b64decode(text).decode() for key, text in data.items()}

    def refusal(self, method: str, path: str, body: Json) -> int | None:
        """The status with which a request is refused."""
        try:
            self.call(method, path, body)
        except urllib.error.HTTPError as error:
            error.close()
            return error.code
        return None

    def stop(self) -> None:
        for process in reversed(self._processes):
            process.kill()
            process.wait()
