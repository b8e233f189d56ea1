"""The pytest plugin: a fresh broker or cluster for each test, with its log and findings if the test fails."""

import inspect
from collections.abc import Generator, Iterator
from typing import Any

import pytest

from ._cluster import Cluster
from ._doctor import diagnose
from ._errors import CallError

# The clusters of this plugin's fixtures, by the fixture's name. pytest lists a fixture in `funcargs` too late for the
# case that another fixture, which uses it, fails.
_CLUSTERS = pytest.StashKey[dict[str, Cluster]]()


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers",
        "highwater(brokers=, topics=, settings=, log_filter=, strict=, tls=, sasl=, console=, schema_registry=, "
        "kafka_timing=, schemas=, records=, port=, racks=): the arguments of highwater.Cluster for the fixtures "
        "highwater_broker and highwater_cluster",
    )


@pytest.fixture
def highwater_broker(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A highwater.Cluster of one broker, for this test alone. The marker `highwater` gives other arguments."""
    yield from _serve(request, brokers=1)


@pytest.fixture
def highwater_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A highwater.Cluster of three brokers, for this test alone. The marker `highwater` gives other arguments."""
    yield from _serve(request, brokers=3)


def _serve(request: pytest.FixtureRequest, brokers: int) -> Iterator[Cluster]:
    arguments: dict[str, Any] = {"brokers": brokers}
    known = inspect.signature(Cluster).parameters
    # From the module's marker to the test's, so that the closest has the last word on each argument.
    for marker in reversed(list(request.node.iter_markers("highwater"))):
        if marker.args or not marker.kwargs.keys() <= known.keys():
            pytest.fail(f"the marker highwater takes only the keywords {', '.join(known)}", pytrace=False)
        arguments.update(marker.kwargs)
    cluster = Cluster(**arguments)
    request.node.stash.setdefault(_CLUSTERS, {})[request.fixturename] = cluster
    yield cluster
    cluster._close(has_failed=True)


def _clusters_of(item: pytest.Item) -> dict[Cluster, str]:
    """Each with the name of its fixture. Those from the user's own fixtures are among the test's arguments."""
    started = item.stash.get(_CLUSTERS, {})
    values = {**getattr(item, "funcargs", {}), **started}
    return {value: name for name, value in values.items() if isinstance(value, Cluster)}


@pytest.hookimpl(trylast=True)
def pytest_runtest_call(item: pytest.Item) -> None:
    """Runs only after a test that has passed. An unused fault then fails the test itself, and not its teardown."""
    # The marker also counts for a cluster of the user's own fixture.
    markers = (marker.kwargs for marker in item.iter_markers("highwater"))
    is_strict = next((arguments["strict"] for arguments in markers if "strict" in arguments), False)
    for cluster in _clusters_of(item):
        try:
            cluster._end_test(has_failed=False, is_strict=is_strict)
        except CallError as error:
            raise pytest.fail.Exception(error.message, pytrace=False) from None


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Iterator[None]:
    """What a test that has not passed leaves unused in a shared cluster is reported now, and not blamed on the next."""
    clusters = _clusters_of(item)
    yield
    for cluster in clusters:
        cluster._end_test(has_failed=True)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any]:
    report: pytest.TestReport = (yield).get_result()
    if report.failed:
        for cluster, name in _clusters_of(item).items():
            report.sections.append((f"Highwater log of {name}", cluster.log()))
            if findings := diagnose(cluster):
                report.sections.append((f"Highwater doctor on {name}", findings))
    if report.when == "teardown":
        # pytest keeps its items until the run ends, and with them it would keep every log.
        item.stash[_CLUSTERS] = {}
