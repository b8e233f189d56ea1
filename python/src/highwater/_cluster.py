"""A cluster, and the HTTP requests to its control API."""

import http.client
import json
import os
import sys
import traceback
import warnings
import weakref
from collections.abc import Iterable, Mapping
from contextlib import closing
from pathlib import Path
from typing import Any, Self
from urllib.parse import urlsplit

from ._binary import find_binary
from ._calls import Calls
from ._errors import CallError, HighwaterError, HighwaterWarning
from ._process import Process
from ._types import Settings, as_text

# The cluster itself gives up on a call after 25 s.
_CALL_TIMEOUT_S = 90.0

_Path = str | os.PathLike[str]


def _warn(text: str) -> None:
    """Warns at the line of the test, which is the first one outside this package."""
    places = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_stack(sys._getframe())]
    at = next((at for at, (file, _) in enumerate(places) if Path(file).parent != Path(__file__).parent), 0)
    try:
        warnings.warn(text, HighwaterWarning, stacklevel=at + 1)
    except HighwaterWarning as warning:
        # Only strict mode makes a mistake fail a test, also where all warnings are errors.
        warnings.showwarning(warning, HighwaterWarning, *places[at])


def _topic_specs(topics: Iterable[str] | Mapping[str, int | str | None]) -> list[str]:
    if isinstance(topics, str):
        raise TypeError(f"topics must be a list, such as [{topics!r}]")
    if not isinstance(topics, Mapping):
        return list(topics)
    for name, shape in topics.items():
        if shape is not None and (isinstance(shape, bool) or not isinstance(shape, (int, str))):
            raise TypeError(f"topics[{name!r}] must be a number of partitions, or a string such as '3:1:compact'")
    return [name if shape is None else f"{name}:{shape}" for name, shape in topics.items()]


def _paths(given: _Path | Iterable[_Path]) -> list[Path]:
    """Absolute, so that an equals sign in a name does not read as TOPIC=PATH."""
    return [Path(path).absolute() for path in ([given] if isinstance(given, (str, os.PathLike)) else given)]


class Cluster(Calls):
    """Brokers on free ports of 127.0.0.1, with their data in a temporary folder.

    The brokers are ready when the constructor returns. They stop when you call `close`, when the `with` block ends,
    when this object is garbage-collected, or when this process exits. Each method returns once it has taken effect,
    and raises CallError if the cluster rejects the call. The methods can be called from any thread.

    Args:
        brokers: The number of brokers, from 1 to 5. Broker ids start at 1.
        topics: Topics to create, as `name[:partitions[:replicas]][:cleanup.policy][:key=value]...`. A mapping
            has the names as keys, and as values the partition count or the part of that format after the name.
        settings: Broker settings, such as `{"auto.create.topics.enable": False}`.
        log_filter: The log level for the output that `log` returns, such as `warn` or `debug`.
        strict: Raise an exception instead of a HighwaterWarning for an untriggered request fault, a misspelt setting
            or an unknown error code. HIGHWATER_STRICT=true enables strict mode for every cluster.
        tls: The brokers serve TLS, with generated certificates.
        sasl: Require SASL authentication, with this mapping from user names to passwords.
        console: Each broker serves the web console, on free ports or on consecutive ports from the given one.
        schema_registry: Each broker serves the schema registry, on ports that are chosen as for `console`.
        port: The brokers listen for clients on consecutive ports from this one, instead of on free ports.
        racks: Names of racks, which the brokers get in turn. A consumer with `client.rack` then reads from the
            replica in its rack.
        kafka_timing: Failovers and rebalances take as long as in Apache Kafka, and `kill_broker` does not wait for
            the failover. HIGHWATER_KAFKA_TIMING=true enables that for every cluster.
        schemas: A folder or file of schemas to register, several, or a mapping from topics to files.
            This turns the schema registry on.
        records: A file TOPIC.jsonl or a folder of such files, several of them, or a mapping from topics to files.
            The format is that of `highwater produce --json`. `reset` loads the schemas and the records again.

    Attributes:
        bootstrap_servers: The value of `bootstrap.servers` for clients.
        client_settings: The connection settings for librdkafka, as the first SASL user if there are any.
        java_client_settings: The same for Java's clients and Kafka's tools.
        admin_settings: As `client_settings`, for a client that is a super user and is exempt from request faults.
        console_urls: The console of each broker, with `console`.
        schema_registry_urls: The schema registry of each broker, with `schema_registry`.
        control_url: The address of the control API.
        cluster_id: The cluster id that the brokers report to clients.
        data_dir: The temporary folder.
        pid: The process that runs all brokers.

    Raises:
        StartError: An argument is refused, or the cluster does not start for another reason.
    """

    def __init__(
        self,
        brokers: int = 1,
        *,
        topics: Iterable[str] | Mapping[str, int | str | None] = (),
        settings: Settings | None = None,
        log_filter: str = "info",
        strict: bool = False,
        tls: bool = False,
        sasl: Mapping[str, str] | None = None,
        console: bool | int = False,
        schema_registry: bool | int = False,
        kafka_timing: bool = False,
        schemas: _Path | Iterable[_Path] | Mapping[str, _Path] = (),
        records: _Path | Iterable[_Path] | Mapping[str, _Path] = (),
        port: int | None = None,
        racks: Iterable[str] = (),
    ) -> None:
        arguments = [f"--brokers={brokers}", f"--log={log_filter}"]
        flags = {"--strict": strict, "--tls": tls, "--kafka-timing": kafka_timing}
        arguments += [flag for flag, is_on in flags.items() if is_on]
        for flag, first in (("--console", console), ("--schema-registry", schema_registry), ("--port", port)):
            if first:
                arguments.append(flag if first is True else f"{flag}={first}")
        if any(":" in user for user in sasl or {}):
            raise ValueError("sasl: a user name must not contain a colon")
        arguments += [f"--sasl={user}:{password}" for user, password in (sasl or {}).items()]
        arguments += [f"--topic={topic}" for topic in _topic_specs(topics)]
        if isinstance(racks, (str, int)):
            raise TypeError("racks must be a list of names, such as ['a', 'b']")
        arguments += [f"--racks={rack}" for rack in racks]
        for flag, files in (("--schemas", schemas), ("--records", records)):
            if isinstance(files, Mapping):
                arguments += [f"{flag}={topic}={os.fspath(path)}" for topic, path in files.items()]
            else:
                arguments += [f"{flag}={path}" for path in _paths(files)]
        arguments += [f"--override={key}={value}" for key, value in as_text(settings or {}).items()]
        self._process = Process(find_binary(), arguments)
        self._stop = weakref.finalize(self, self._process.stop)
        ready = self._process.ready
        self.bootstrap_servers: str = ready.bootstrap_servers
        self.control_url: str = ready.control_url
        self.cluster_id: str = ready.cluster_id
        self.data_dir: Path = Path(ready.data_dir)
        self.pid: int = self._process.pid
        security, servers = ready.others.get("client_settings", {}), {"bootstrap.servers": ready.bootstrap_servers}
        self.client_settings: dict[str, str] = {**servers, **security.get("librdkafka", {})}
        self.java_client_settings: dict[str, str] = {**servers, **security.get("java", {})}
        admin_servers = ready.others.get("admin_servers", ready.bootstrap_servers)
        self.admin_settings: dict[str, str] = {**self.client_settings, "bootstrap.servers": admin_servers}
        self.console_urls: list[str] = ready.others.get("console_urls", [])
        self.schema_registry_urls: list[str] = ready.others.get("schema_registry_urls", [])
        self._has_faults = False
        if "warning" in ready.others:
            _warn(ready.others["warning"])

    @property
    def schema_registry_url(self) -> str:
        """The `url` for a SchemaRegistryClient: those of all brokers with commas between, so that it can fail over."""
        if not self.schema_registry_urls:
            raise HighwaterError("the schema registry is off: pass schema_registry=True to the marker or to Cluster")
        return ",".join(self.schema_registry_urls)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self._close(has_failed=any(part is not None for part in exception))

    def __repr__(self) -> str:
        return f"<highwater.Cluster {self.bootstrap_servers}>"

    def close(self) -> None:
        """Ends the cluster and removes its folder. Does nothing the second time, or in a forked child.

        Raises:
            CallError: In strict mode, a request fault has met no request.
            HighwaterError: The cluster had crashed, or had to be killed.
        """
        self._close(has_failed=False)

    def _close(self, has_failed: bool) -> None:
        try:
            self._end_test(has_failed)
        finally:
            self._stop()

    def _end_test(self, has_failed: bool, is_strict: bool = False) -> None:
        """Reports the unused faults. If the test has failed or was skipped, they must not take the place of that."""
        if not (self._has_faults and self._stop.alive and self._process.is_ours_to_end()):
            return
        self._has_faults = False
        try:
            self._request("POST", "check_request_faults", {}, is_strict)
        except CallError as error:
            if not has_failed:
                raise
            _warn(error.message)

    def log(self) -> str:
        """What the brokers and the controller have logged so far. It can still be read after `close`."""
        return self._process.log()

    def _request(self, method: str, call: str, body: dict[str, object] | None, is_strict: bool = False) -> Any:
        if not self._stop.alive:
            raise HighwaterError(f"{call}: the cluster is closed")
        self._has_faults |= call in ("fail_requests", "delay_requests", "disconnect_requests", "hold_requests")
        url = urlsplit(self.control_url)
        content = None if body is None else json.dumps(body, ensure_ascii=False).encode(errors="surrogatepass")
        try:
            # Unlike urllib, http.client ignores the variables that name a proxy.
            with closing(http.client.HTTPConnection(url.netloc, timeout=_CALL_TIMEOUT_S)) as connection:
                connection.request(method, f"{url.path}/{call}", content, {"Content-Type": "application/json"})
                with connection.getresponse() as response:
                    status, answer = response.status, json.load(response)
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise HighwaterError(self._process.explain(f"{call}: no answer from the cluster: {error}")) from error
        if status != http.client.OK:
            raise CallError(call, status, answer["error"], answer["field"])
        if "warning" in answer:
            if is_strict:
                raise CallError(call, http.client.CONFLICT, answer["warning"], None)
            _warn(answer["warning"])
        return answer
