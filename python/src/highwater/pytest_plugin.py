"""The pytest plugin: a fresh broker or cluster for each test, and its log in the report of a test that fails."""

from __future__ import annotations

import inspect
from collections.abc import Generator, Iterator
from typing import Any

import pytest

from ._cluster import Cluster
from ._errors import CallError

# The clusters of this plugin's fixtures, by the fixture's name. pytest lists a fixture in `funcargs` too late for the
# case that another fixture, which uses it, fails.
_CLUSTERS = pytest.StashKey[dict[str, Cluster]]()
_ALL_ARE_ERRORS = ("error", "error::Warning", "error::UserWarning")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers",
        "highwater(brokers=, topics=, settings=, log_filter=, strict=, tls=, sasl=, console=): "
        "the arguments of highwater.Cluster for the fixtures highwater_broker and highwater_cluster",
    )
    # Only strict mode makes a mistake fail a test, also where all warnings are errors. A later filter still wins.
    for filters in (config.getini("filterwarnings"), config.known_args_namespace.pythonwarnings or []):
        for at in reversed([at for at, text in enumerate(filters) if text in _ALL_ARE_ERRORS]):
            filters.insert(at + 1, "always::highwater.HighwaterWarning")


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
    # A test that has passed has had its faults checked already.
    cluster._close(has_failed=True)


def _clusters_of(item: pytest.Item) -> dict[Cluster, str]:
    """Each with the name of its fixture. Those from the user's own fixtures are among the test's arguments."""
    started = item.stash.get(_CLUSTERS, {})
    values = {**getattr(item, "funcargs", {}), **started}
    return {value: name for name, value in values.items() if isinstance(value, Cluster)}


@pytest.hookimpl(trylast=True)
def pytest_runtest_call(item: pytest.Item) -> None:
    """Runs only after a test that has passed. An unused fault then fails the test itself, and not its teardown."""
    for cluster in _clusters_of(item):
        try:
            cluster._end_test(has_failed=False)
        except CallError as error:
            raise pytest.fail.Exception(error.message, pytrace=False) from None


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    report: pytest.TestReport = (yield).get_result()
    if report.failed:
        report.sections += [(f"Highwater log of {name}", cluster.log()) for cluster, name in _clusters_of(item).items()]
    if report.when == "teardown":
        # pytest keeps its items until the run ends, and with them it would keep every log.
        item.stash[_CLUSTERS] = {}
