"""What the chart makes of its values, as `helm template` renders it and the API server reads it."""

import json
import re
import tomllib
from pathlib import Path
from typing import Any

from chart_helm import CHART, RELEASED, ROOT, helm, parent_of
from commands import run, step
from control_plane import ControlPlane, Json

# It would be something else in YAML, in JSON or in a template, if it were not quoted.
TEXT = "yes: {{ no }} # \"a\"\n- 'b'\\"


def render(folder: Path, chart: Path = CHART, release: str = "kafka", **values: object) -> dict[str, Json]:
    """The objects by "kind/name", as the API server would store them."""
    done = helm("template", release, chart, **values)
    assert done.returncode == 0, done.stderr
    (folder / "rendered.yaml").write_text(done.stdout)
    options = "--dry-run=server", "--validate=strict", "--warnings-as-errors", "--output=json"
    printed = run("kubectl", "create", *options, "-f", folder / "rendered.yaml").stdout
    objects = [json.loads(it) for it in re.findall(r"(?ms)^\{$.*?^\}$", printed)]
    found = {f"{it['kind']}/{it['metadata']['name']}": it for it in objects}
    assert len(found) == len(objects) > 0
    return found


def pod_of(objects: dict[str, Json]) -> Json:
    [found] = (it for it in objects.values() if it["kind"] == "StatefulSet")
    return dict(found["spec"]["template"]["spec"])


def bad_values_are_refused() -> None:
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    assert f"\nversion: {version}\nappVersion: {version}\n" in (CHART / "Chart.yaml").read_text()
    run("helm", "lint", "--strict", CHART)
    constraint = "topologySpreadConstraints[0]"
    for value, named in [
        ("replicas=2", "replicas"),
        ("replicas=4,replicaCount=5", "replicaCount"),
        ("enabled=false", "condition"),
        ("fullnameOverride=a.b", "begin with a letter"),
        (r"podLabels.app\.kubernetes\.io/name=x", "podLabels"),
        ("service.type=NodePort", "external.type"),
        ("serviceAccount.annotations.a=b", "serviceAccount.create"),
        ("readinessProbe.httpGet.path=/", "httpGet"),
        ("tls.trust.secret=x", "tls.secret"),
        ("tls.secret=x,tls.trust.key=x", "tls.trust.configMap"),
        ("tls.secret=x,tls.trust.secret=x,tls.trust.configMap=x", "either"),
        ("networkPolicy.from[0].ipBlock.cidr=10.0.0.0/8", "networkPolicy.from"),
        (f"{constraint}.topologyKey=kubernetes.io/hostname,{constraint}.whenUnsatisfiable=DoNotSchedule", "spread"),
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


def the_usual_values_arrive(folder: Path) -> None:
    term = {"weight": 1, "podAffinityTerm": {"topologyKey": "rack", "labelSelector": {"matchLabels": {"a": "true"}}}}
    zones = {"topologyKey": "topology.kubernetes.io/zone", "whenUnsatisfiable": "ScheduleAnyway", "maxSkew": 2}
    same: Json = {"priorityClassName": "true", "schedulerName": "no", "runtimeClassName": "1"}
    objects = render(
        folder,
        fullnameOverride="events",
        replicaCount=4,
        image={
            "registry": "example.org",
            "tag": "1",
            "digest": "sha256:0f",
            "pullPolicy": "Never",
            "pullSecrets": ["a"],
        },
        imagePullSecrets=[{"name": "b"}],
        commonLabels={"team": "007"},
        commonAnnotations={"note": TEXT},
        podLabels={"tier": "no"},
        affinity={"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}},
        topologySpreadConstraints=[zones | {"labelSelector": {}}],
        terminationGracePeriodSeconds=1_000_000,
        securityContext={"readOnlyRootFilesystem": False},
        serviceAccount={"create": True, "automount": True, "annotations": {"role": TEXT}},
        service={"type": "ClusterIP", "port": 19092, "annotations": {"note": "own"}},
        pdb={"create": False},
        extraEnvVars=[{"name": "TEXT", "value": TEXT}],
        volumes=[{"name": "a", "emptyDir": {}}],
        extraVolumes=[{"name": "b", "emptyDir": {}}],
        volumeMounts=[{"name": "a", "mountPath": "/a"}],
        extraVolumeMounts=[{"name": "b", "mountPath": "/b"}],
        initContainers=[{"name": "first", "image": "first"}],
        sidecars=[{"name": "beside", "image": "beside"}],
        livenessProbe={"failureThreshold": 9},
        readinessProbe={"periodSeconds": 7},
        tls={"secret": "tls", "trust": {"secret": "authorities", "key": "all.pem"}},
        **same,
    )
    kinds = "ConfigMap", "Service", "ServiceAccount", "StatefulSet"
    assert objects.keys() == {"Service/events-nodes", *(f"{kind}/events" for kind in kinds)}
    for name, it in objects.items():
        assert it["metadata"]["labels"]["team"] == "007"
        assert it["metadata"]["annotations"]["note"] == ("own" if name == "Service/events" else TEXT)
    assert objects["Service/events"]["spec"]["ports"][0]["port"] == 19092
    assert objects["ServiceAccount/events"]["metadata"]["annotations"]["role"] == TEXT
    last = objects["ConfigMap/events"]["data"]["3.properties"]
    assert "CLIENT://events-3.events-nodes.default.svc" in last
    assert "\nssl.truststore.location=/secrets/trust/all.pem\n" in last
    labels = objects["StatefulSet/events"]["spec"]["template"]["metadata"]["labels"]
    assert (labels["team"], labels["tier"]) == ("007", "no")

    pod = pod_of(objects)
    assert pod.items() >= same.items()
    assert (pod["serviceAccountName"], pod["automountServiceAccountToken"]) == ("events", True)
    assert pod["terminationGracePeriodSeconds"] == 1_000_000
    assert pod["imagePullSecrets"] == [{"name": "a"}, {"name": "b"}]
    [given, _, _] = pod["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
    assert given == term
    assert [it["maxSkew"] for it in pod["topologySpreadConstraints"]] == [2]
    assert [it["name"] for it in pod["initContainers"] + pod["containers"]] == ["first", "highwater", "beside"]
    assert [it["secret"]["secretName"] for it in pod["volumes"] if it["name"] == "trust"] == ["authorities"]
    broker = pod["containers"][0]
    assert (broker["image"], broker["imagePullPolicy"]) == ("example.org/highwater:1@sha256:0f", "Never")
    assert broker["env"][-1] == {"name": "TEXT", "value": TEXT}
    assert [it["mountPath"] for it in broker["volumeMounts"][-3:]] == ["/secrets/trust", "/a", "/b"]
    context = broker["securityContext"]
    assert (context["readOnlyRootFilesystem"], context["capabilities"]) == (False, {"drop": ["ALL"]})
    assert broker["livenessProbe"]["failureThreshold"] == 9
    # Five periods of 7 s lie between six probes.
    assert broker["readinessProbe"]["successThreshold"] == 6


def the_pods_user_can_be_left_to_the_platform(folder: Path) -> None:
    for is_enabled in (True, False):
        context = pod_of(render(folder, podSecurityContext={"enabled": is_enabled}))["securityContext"]
        assert ("runAsUser" in context, "enabled" in context, context["runAsNonRoot"]) == (is_enabled, False, True)


def the_pause_is_in_the_readiness(folder: Path) -> None:
    for replicas, pause in [(3, 30), (1, 0)]:
        probe = pod_of(render(folder, replicas=replicas))["containers"][0]["readinessProbe"]
        assert (probe["successThreshold"] - 1) * probe["periodSeconds"] == pause


def only_the_controllers_port_is_closed(folder: Path) -> None:
    peers = [{"namespaceSelector": {"matchLabels": {"kafka": "true"}}}]
    for values, allowed in [({}, None), ({"from": peers}, peers)]:
        objects = render(folder, networkPolicy={"enabled": True, **values})
        policy, own = objects["NetworkPolicy/kafka"]["spec"], objects["StatefulSet/kafka"]["spec"]["selector"]
        assert (policy["podSelector"], policy["policyTypes"]) == (own, ["Ingress"])
        inside, *outside = policy["ingress"]
        assert inside == {"from": [{"podSelector": own}]}
        assert all(rule.get("from") == allowed for rule in outside)
        ranges = [it for rule in outside for it in rule["ports"] if it["protocol"] == "TCP"]
        ports = {port for it in ranges for port in range(it["port"], it.get("endPort", it["port"]) + 1)}
        assert set(range(1, 65536)) - ports == {9093}


def the_registry_has_a_port_only_when_it_is_enabled(folder: Path) -> None:
    assert "registry" not in json.dumps(render(folder, schemaRegistry=None))
    objects = render(folder, schemaRegistry={"enabled": True})
    port = objects["Service/kafka"]["spec"]["ports"][1]
    named = {it["name"]: it["containerPort"] for it in pod_of(objects)["containers"][0]["ports"]}
    assert port["port"] == named[port["targetPort"]] == 8081


def the_names_are_the_released_ones(folder: Path) -> None:
    """Without a look at what is installed, as Argo CD renders a chart."""

    def identity(objects: dict[str, Json]) -> object:
        [spec] = (it["spec"] for it in objects.values() if it["kind"] == "StatefulSet")
        fixed = [spec[key] for key in ("selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates")]
        files = [it["data"] for it in objects.values() if it["kind"] == "ConfigMap"]
        return fixed, files, pod_of(objects)["containers"][0]["env"]

    secured: Json = {"tls": {"secret": "tls"}, "sasl": {"secret": "sasl"}, "replicas": 4}
    secured["config"] = {"http.password": "own"}
    before, after = (render(folder, chart, **secured) for chart in (RELEASED, CHART))
    assert (identity(after), set(after)) == (identity(before), set(before))

    for parent, release, given_up in [
        ("kafka-cluster", "kafka-cluster", set()),
        ("platform", "events", set()),
        # Here a parent from `helm create` has these names itself.
        ("shop", "shop", {"Service/shop", "ConfigMap/shop", "PodDisruptionBudget/shop"}),
    ]:
        charts = (parent_of(chart, folder / chart.name / parent) for chart in (RELEASED, CHART))
        before, after = (render(folder, chart, release) for chart in charts)
        assert (identity(after), before.keys() - after.keys()) == (identity(before), given_up)
        assert f"Service/{release}-kafka" in after
    shop = folder / CHART.name / "shop"
    named = render(folder, shop, "shop", kafka={"enabled": True, "nameOverride": "log"})
    assert {name.split("/")[1] for name in named} == {"shop-log", "shop-log-nodes"}
    assert run("helm", "template", "shop", shop, "--set=kafka.enabled=false").stdout.strip() == ""


def the_other_objects_are_accepted(api: ControlPlane, folder: Path) -> None:
    """Of a PodMonitor the API server can check only the metadata, since the operator's definition is not at hand."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {
        "group": "monitoring.coreos.com",
        "scope": "Namespaced",
        "names": {"kind": "PodMonitor", "plural": "podmonitors"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    definition = {"metadata": {"name": "podmonitors.monitoring.coreos.com"}, "spec": spec}
    api.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    run("kubectl", "wait", "--for=condition=Established", "crd/podmonitors.monitoring.coreos.com", "--timeout=180s")
    values = {
        "external": {"type": "LoadBalancer", "host": "kafka-{id}.example.org", "annotations": {"name": "kafka-{id}"}},
        "podMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
        "podSecurityContext": None,
        "networkPolicy": {"enabled": True},
        "config": {"http.listeners": "https://0.0.0.0:9644"},
        "storage": {"className": "fast"},
        "env": [{"name": "HIGHWATER_LOG_FORMAT", "value": "json"}],
    }
    rendered = folder / "rendered.yaml"
    rendered.write_text(run("helm", "template", "other", CHART, "--set-json", json.dumps(values)).stdout)
    assert "EXTERNAL://[kafka-2.example.org]:9094" in rendered.read_text()
    assert '{"port":"http","scheme":"https"}' in rendered.read_text()
    assert "podTargetLabels: [app.kubernetes.io/instance]" in rendered.read_text()
    assert '{"name":"kafka-2"}' in rendered.read_text()
    run("kubectl", "create", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-f", rendered)


def sasl_gives_the_http_ports_logins(folder: Path) -> None:
    secured: Json = {"sasl": {"secret": "sasl"}, "schemaRegistry": {"enabled": True}, "podMonitor": {"enabled": True}}

    def logins(**values: Any) -> tuple[set[str], list[str], Json]:
        """The names of the Secrets, those that the broker's passwords come from, and how Prometheus logs in."""
        objects = render(folder, **secured | values)
        secrets = {it["metadata"]["name"] for it in objects.values() if it["kind"] == "Secret"}
        sources = (it.get("valueFrom", {}).get("secretKeyRef") for it in pod_of(objects)["containers"][0]["env"])
        [endpoint] = objects["PodMonitor/kafka"]["spec"]["podMetricsEndpoints"]
        login = {key: value for key, value in endpoint.items() if key not in ("port", "scheme")}
        return secrets, [it["name"] for it in sources if it], login

    http, registry = "kafka-http-login", "kafka-registry-login"
    token = {"authorization": {"type": "Bearer", "credentials": {"name": http, "key": "token"}}}
    assert logins() == ({http, registry}, [http, registry], token)
    assert logins(schemaRegistry=None) == ({http}, [http], token)
    assert logins(config={"schema.registry.password": "own"}) == ({http}, [http], token)
    basic = {"basicAuth": {"password": {"name": http, "key": "password"}}}
    assert logins(podMonitor={"enabled": True, "endpoint": basic})[2] == basic
    without: list[Json] = [
        {"sasl": {"secret": ""}},
        {"config": {"http.password": "${env:OWN}"}},
        {"config": {"http.bearer.token.file": "/own"}},
        {"env": [{"name": "KAFKA_HTTP_PASSWORD", "value": "own"}]},
        {"extraEnvVars": [{"name": "KAFKA_CFG_HTTP_PASSWORD", "value": "own"}]},
    ]
    for values in without:
        assert logins(**values) == (set(), [], {}), values

    first, second = (render(folder, **secured, config={"security.downgrade.enable": True}) for _ in range(2))
    drawn = (it[f"Secret/{name}"]["data"] for it in (first, second) for name in (http, registry))
    assert len({text for data in drawn for text in data.values()}) == 6
    assert first[f"Secret/{registry}"]["immutable"]
    assert "\nsecurity.downgrade.enable=true\n" in first["ConfigMap/kafka"]["data"]["0.properties"]
    for probe in ("livenessProbe", "readinessProbe"):
        assert pod_of(first)["containers"][0][probe] == pod_of(render(folder))["containers"][0][probe]


def the_default_placement_warns_in_the_manifest() -> None:
    def warns(**values: object) -> bool:
        done = helm("template", "kafka", CHART, **values)
        assert done.returncode == 0, done.stderr
        return "The controllers may share a machine" in done.stdout

    assert warns()
    assert not warns(replicas=1)
    assert not any(warns(spread={"nodes": rule}) for rule in ("Strict", "DoNotSchedule", "ScheduleAnyway"))


def the_manuals_command_prints_what_it_shows() -> None:
    page = (ROOT / "docs/kubernetes.md").read_text()
    command, shown = re.findall(r"(?s)```sh\n(helm install .*?)\n```\s*```text\n(.*?)```", page)[0]
    arguments = [CHART if word == "docker/chart" else word for word in command.replace("$IMAGE", "highwater").split()]
    printed = run(*arguments, "--dry-run=client").stdout
    assert set(shown.splitlines()) - {"…"} <= set(printed.splitlines()), printed


def check_values(api: ControlPlane, folder: Path) -> None:
    step("the values")
    folder.mkdir()
    bad_values_are_refused()
    the_default_placement_warns_in_the_manifest()
    the_manuals_command_prints_what_it_shows()
    the_usual_values_arrive(folder)
    the_pods_user_can_be_left_to_the_platform(folder)
    the_pause_is_in_the_readiness(folder)
    only_the_controllers_port_is_closed(folder)
    the_registry_has_a_port_only_when_it_is_enabled(folder)
    the_names_are_the_released_ones(folder)
    the_other_objects_are_accepted(api, folder)
    sasl_gives_the_http_ports_logins(folder)
