"""What Helm, the scheduler and the controllers decide for the chart. No broker runs."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from chart_helm import CHART, RELEASED, parent_of
from chart_idle import IdleRelease
from commands import step
from control_plane import ControlPlane, Json

BINDING = {"nodes": "DoNotSchedule"}
DEFAULT = {"nodes": "Auto"}


def a_drain_does_not_put_two_voters_together(release: IdleRelease) -> None:
    assert "only while Kubernetes has fewer than three" in release.apply(replicas=6, spread=BINDING, **release.pool)
    release.until_settled()
    machines = release.machines()
    assert len(set(machines[:3])) == 3, machines
    release.cordon(machines[0])
    release.delete(0)
    release.until_kept_off_the_others(0)
    # Neither does an upgrade meanwhile, even to the default.
    for spread in (BINDING, DEFAULT):
        assert "only while Kubernetes has fewer than three" in release.apply(spread=spread)
    release.cordon(machines[0], is_cordoned=False)
    release.until_settled()
    assert release.machines() == machines

    # An even spread would want these on the new machine, where their volumes are not.
    release.make_the_volumes_local()
    release.add_machine("new")
    for pod in (1, 5):
        release.delete(pod)
        release.until_settled()
    assert release.machines() == machines


def strict_voters_stay_apart_when_a_machine_is_gone(release: IdleRelease) -> None:
    assert "never share a machine" in release.apply(spread={"nodes": "Strict"}, **release.pool)
    release.until_settled()
    release.api.call("DELETE", f"nodes/{release.machines()[2]}")
    release.delete(2)
    release.until_kept_off_the_others(2)
    assert "may share a machine" in release.apply(spread={"nodes": "ScheduleAnyway"})
    release.until_settled()


def one_machine_is_enough(release: IdleRelease) -> None:
    release.apply(**release.pool)
    release.until_settled()
    before = release.uids()
    release.apply(replicas=4)
    release.until_settled()
    assert before < release.uids()
    assert "one of them alone is no majority" in release.refusal(replicas=1)


def the_default_uses_the_workers_beside_a_control_plane(release: IdleRelease, workers: int) -> None:
    release.add_machine(f"{release.namespace}-control", "node-role.kubernetes.io/control-plane")
    assert "For production, set spread.nodes=Strict" in release.apply(**release.pool)
    release.until_settled()
    assert len(set(release.machines())) == workers, release.machines()


def pods_stay_after_a_second_machine_joins(release: IdleRelease, **first: Any) -> None:
    release.apply(**(release.pool | first))
    release.until_settled()
    release.make_the_volumes_local()
    release.add_machine(f"{release.namespace}-new")
    if first:
        assert "may share a machine" in release.apply(spread=DEFAULT)
        release.until_settled()
    release.delete(1)
    release.until_settled()
    assert len(set(release.machines())) == 1


def the_default_keeps_released_voters_apart(release: IdleRelease) -> None:
    release.apply(chart=RELEASED, **release.pool)
    release.until_settled()
    assert "only while Kubernetes has fewer than three" in release.apply(spread=DEFAULT)
    release.until_settled()


def released_voters_stay_with_their_volumes(release: IdleRelease) -> None:
    release.apply(chart=RELEASED, **release.pool)
    release.until_settled()
    release.make_the_volumes_local()
    release.add_machine("third")
    machines, before = release.machines(), release.uids()
    assert "not on three different ones now" in release.apply()
    release.until_settled()
    assert release.machines() == machines
    assert before.isdisjoint(release.uids())
    release.apply(updateStrategy={"type": "OnDelete"})


def an_upgrade_stops_no_second_pod(release: IdleRelease, first: Path, *options: str) -> None:
    release.apply(chart=first, spread=BINDING, **release.pool)
    release.down = {0}
    release.until_settled()
    assert "would stop kafka-1 while kafka-0 is not ready" in release.refusal(config={"num.partitions": 2})

    # The way out that the refusal names.
    before = release.uids()
    release.apply(*options, config={"num.partitions": 2}, updateStrategy={"type": "OnDelete"})
    release.until_settled()
    release.delete(0)
    release.until_settled()
    assert len(before & release.uids()) == 2
    assert "kafka-0 is not ready" in release.refusal(updateStrategy={"type": "RollingUpdate"})
    release.down = set()
    release.until_settled()
    assert "only while Kubernetes has fewer than three" in release.apply(updateStrategy={"type": "RollingUpdate"})
    release.until_settled()
    assert before.isdisjoint(release.uids())
    assert "minReadySeconds" not in release.stateful_set()["spec"]

    # What restarts nothing is allowed, and so is the repair of an update that has stuck at its first pod.
    release.down = {1}
    release.until_settled()
    release.apply(replicas=4)
    release.down = {3}
    release.until_settled()
    release.apply(config={"num.partitions": 3})


def a_released_dependency_keeps_its_names(release: IdleRelease, folder: Path) -> None:
    def names() -> set[tuple[str, str]]:
        paths = (f"namespaces/{release.namespace}/{kind}" for kind in ("services", "configmaps"))
        return {(path, it["metadata"]["name"]) for path in paths for it in release.api.items(path)}

    release.apply(chart=parent_of(RELEASED, folder / "before/shop"), kafka=release.pool)
    release.until_settled()
    before, parent = names(), parent_of(CHART, folder / "after/shop")
    for _ in range(2):
        release.apply(chart=parent, kafka={"enabled": True})
        release.until_settled()
        assert names() == before | {(f"namespaces/{release.namespace}/services", "shop-kafka")}


def a_released_cluster_with_sasl_gets_logins_that_last(release: IdleRelease) -> None:
    def logins() -> Json:
        secrets = release.api.items(f"namespaces/{release.namespace}/secrets")
        return {it["metadata"]["name"]: it["data"] for it in secrets if it["type"] == "Opaque"}

    release.apply(chart=RELEASED, sasl={"secret": "sasl"}, **release.pool)
    release.until_settled()
    notes = release.apply(schemaRegistry={"enabled": True})
    release.until_settled()
    first, pods = logins(), release.uids()
    assert first.keys() == {"kafka-http-login", "kafka-registry-login"}
    assert all(words in notes for words in (*first, "give your Prometheus job the bearer token")), notes
    release.apply()
    release.until_settled()
    assert (logins(), release.uids()) == (first, pods)

    release.api.call("DELETE", f"namespaces/{release.namespace}/secrets/kafka-registry-login")
    release.apply()
    changed = {name for name, data in logins().items() if data != first[name]}
    assert changed == {"kafka-registry-login"}


def check_decisions(api: ControlPlane, folder: Path) -> None:
    step("placement and upgrades, without brokers")
    checks: list[tuple[Callable[[IdleRelease], None], IdleRelease]] = [
        (a_drain_does_not_put_two_voters_together, IdleRelease(api, "drain", 3)),
        (strict_voters_stay_apart_when_a_machine_is_gone, IdleRelease(api, "strict", 3)),
        (one_machine_is_enough, IdleRelease(api, "laptop", 1)),
        (lambda it: the_default_uses_the_workers_beside_a_control_plane(it, 2), IdleRelease(api, "two", 2)),
        (lambda it: the_default_uses_the_workers_beside_a_control_plane(it, 3), IdleRelease(api, "three", 3)),
        (pods_stay_after_a_second_machine_joins, IdleRelease(api, "joined", 1)),
        (lambda it: pods_stay_after_a_second_machine_joins(it, spread=BINDING), IdleRelease(api, "bound", 1)),
        (the_default_keeps_released_voters_apart, IdleRelease(api, "apart", 3)),
        (released_voters_stay_with_their_volumes, IdleRelease(api, "shared", 2)),
        (lambda it: an_upgrade_stops_no_second_pod(it, CHART), IdleRelease(api, "second", 3)),
        (lambda it: an_upgrade_stops_no_second_pod(it, RELEASED, "--server-side=false"), IdleRelease(api, "old", 3)),
        (lambda it: a_released_dependency_keeps_its_names(it, folder), IdleRelease(api, "parent", 3, "shop")),
        (a_released_cluster_with_sasl_gets_logins_that_last, IdleRelease(api, "logins", 3)),
    ]
    # They mostly wait for the scheduler.
    with ThreadPoolExecutor(len(checks)) as threads:
        for outcome in [threads.submit(check, release) for check, release in checks]:
            outcome.result()
    for _, release in checks:
        release.remove()
