"""The pytest plugin: a fresh broker or cluster for each test, and its log in the report of a test that fails."""

from __future__ import annotations

import inspect
from collections.abc import Generator, Iterator
from typing import Any

import pytest

from ._cluster import Cluster

# The clusters of this plugin's fixtures, by the fixture's name. pytest lists a fixture in `funcargs` too late for the
# case that another fixture, which uses it, fails.
_CLUSTERS = pytest.StashKey[dict[str, Cluster]]()


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers",
        "highwater(brokers=, topics=, settings=, log_filter=): "
        "the arguments of highwater.Cluster for the fixtures highwater_broker and highwater_cluster",
    )


@pytest.fixture
def highwater_broker(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A highwater.Cluster of one broker, for this test alone. The marker `highwater` gives other arguments."""
    with _start(request, brokers=1) as cluster:
        yield cluster


@pytest.fixture
def highwater_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A highwater.Cluster of three brokers, for this test alone. The marker `highwater` gives other arguments."""
    with _start(request, brokers=3) as cluster:
        yield cluster


def _start(request: pytest.FixtureRequest, brokers: int) -> Cluster:
    arguments: dict[str, Any] = {"brokers": brokers}
    known = inspect.signature(Cluster).parameters
    # From the module's marker to the test's, so that the closest has the last word on each argument.
    for marker in reversed(list(request.node.iter_markers("highwater"))):
        if marker.args or not marker.kwargs.keys() <= known.keys():
            pytest.fail(f"the marker highwater takes only the keywords {', '.join(known)}", pytrace=False)
        arguments.update(marker.kwargs)
    cluster = Cluster(**arguments)
    request.node.stash.setdefault(_CLUSTERS, {})[request.fixturename] = cluster
    return cluster


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    report: pytest.TestReport = (yield).get_result()
    if report.failed:
        # Clusters from the user's own fixtures are among the test's arguments.
        started = item.stash.get(_CLUSTERS, {})
        values = {**getattr(item, "funcargs", {}), **started}
        names = {value: name for name, value in values.items() if isinstance(value, Cluster)}
        report.sections += [(f"Highwater log of {name}", cluster.log()) for cluster, name in names.items()]
    if report.when == "teardown":
        # pytest keeps its items until the run ends, and with them it would keep every log.
        item.stash[_CLUSTERS] = {}
