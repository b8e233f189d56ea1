"""The pytest plugin, as a project gets it from the installed package."""

from pathlib import Path

import pytest

from clients import PATIENCE_S


def run(pytester, *arguments):
    return pytester.runpytest_subprocess("--strict-markers", "-W", "error", *arguments, timeout=2 * PATIENCE_S)


def test_fixtures_take_their_arguments_from_the_closest_marker(pytester):
    pytester.makepyfile("""
        import pytest

        pytestmark = pytest.mark.highwater(topics=["module"], settings={"num.partitions": 2})

        def shape(cluster):
            state = cluster.state()
            return len(state.brokers), [found.topic for found in state.partitions if found.topic[0] != "_"]

        def test_defaults(highwater_broker, highwater_cluster):
            assert shape(highwater_broker) == (1, ["module", "module"])
            assert shape(highwater_cluster) == (3, ["module", "module"])

        @pytest.mark.highwater(brokers=2, topics=["own"])
        def test_closest(highwater_cluster):
            assert shape(highwater_cluster) == (2, ["own", "own"])

        @pytest.mark.highwater(topic="misspelt")
        def test_wrong_keyword(highwater_broker):
            pass

        @pytest.mark.highwater(settings={"num.partitions": "many"})
        def test_wrong_setting(highwater_broker):
            pass
    """)
    result = run(pytester)
    result.assert_outcomes(passed=2, errors=2)
    result.stdout.fnmatch_lines(["*takes only the keywords brokers, topics, *", "E *highwater: *num.partitions*"])


@pytest.mark.parametrize("arguments", [[], ["-n", "1"]], ids=["alone", "xdist"])
def test_only_a_failure_shows_the_log(pytester, arguments):
    pytester.makepyfile("""
        import highwater, pytest

        @pytest.fixture
        def broken(highwater_broker):
            highwater_broker.create_topic("in-setup")
            raise RuntimeError

        @pytest.fixture(scope="module")
        def own():
            with highwater.Cluster() as cluster:
                yield cluster

        def test_setup_fails(broken):
            pass

        def test_fails(highwater_broker):
            highwater_broker.create_topic("in-test")
            assert False

        def test_fails_with_own_fixture(own):
            own.create_topic("in-own")
            assert False

        def test_passes(highwater_broker):
            highwater_broker.create_topic("unseen")
    """)
    result = run(pytester, "-rA", *arguments)
    result.assert_outcomes(passed=1, failed=2, errors=1)
    result.stdout.fnmatch_lines(
        [
            "*- Highwater log of highwater_broker -*",
            "cluster | *in-setup*",
            "*- Highwater log of highwater_broker -*",
            "cluster | *in-test*",
            "*- Highwater log of own -*",
            "cluster | *in-own*",
        ]
    )
    result.stdout.no_fnmatch_line("*unseen*")
    result.stdout.no_fnmatch_line("*Highwater doctor*")


def test_a_failure_shows_what_is_wrong_with_its_clients(pytester: pytest.Pytester) -> None:
    pytester.makepyfile("""
        import pytest
        from confluent_kafka import Consumer, Producer

        @pytest.mark.highwater(topics=["orders"])
        def test_starts_at_the_end(highwater_cluster):
            highwater_cluster.produce("orders", "paid")
            settings = {"group.id": "billing", "enable.partition.eof": True}
            consumer = Consumer({**highwater_cluster.client_settings, **settings})
            consumer.subscribe(["orders"])
            message = consumer.poll(60)
            consumer.close()
            assert message.value() == b"paid"

        @pytest.mark.highwater(topics=["prices:1:1:compact"], tls=True, sasl={"alice": "se cret=,"})
        def test_has_no_key(highwater_broker):
            producer = Producer({**highwater_broker.client_settings, "client.id": "pricing"})
            producer.produce("prices", "7")
            producer.flush(60)
            assert highwater_broker.records("prices")

        def test_has_closed_its_cluster(highwater_broker):
            highwater_broker.close()
            assert False
    """)
    result = run(pytester)
    result.assert_outcomes(failed=3)
    result.stdout.fnmatch_lines(
        [
            "*- Highwater doctor on highwater_cluster -*",
            "  Change: *auto.offset.reset*",
            "*- Highwater doctor on highwater_broker -*",
            "  Who: *pricing*alice*",
            "  Change: *key*",
        ]
    )
    result.stdout.no_fnmatch_line("*Could not ask*")


def test_each_test_has_its_own_cluster_under_xdist(pytester):
    pytester.makepyfile("""
        import pathlib, pytest

        @pytest.mark.parametrize("number", range(6))
        def test_alone(highwater_broker, worker_id, number):
            assert "mine" not in [found.topic for found in highwater_broker.state().partitions]
            highwater_broker.create_topic("mine")
            pathlib.Path(f"{number}.used").write_text(f"{worker_id} {highwater_broker.data_dir}")
    """)
    run(pytester, "-n", "2").assert_outcomes(passed=6)
    workers, folders = zip(*(file.read_text().split(" ", 1) for file in pytester.path.glob("*.used")), strict=True)
    assert (len(set(workers)), len(set(folders))) == (2, 6)
    assert not any(Path(folder).exists() for folder in folders)
