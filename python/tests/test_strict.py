"""Mistakes of a test: errors in strict mode, and otherwise warnings."""

import json
import stat
import subprocess
import urllib.request

import pytest

from clients import PATIENCE_S, send
from highwater import CallError, Cluster, HighwaterWarning, StartError, find_binary

MISSPELT = {"auto.create.topic.enable": False}
UNUSED = r'no request met disconnect_requests\(Produce, topic="ordres"\); if'
TESTS = """
    import pytest
    from confluent_kafka import Producer

    pytestmark = pytest.mark.highwater(topics=["orders"], strict=STRICT)

    def test_unused(highwater_broker):
        highwater_broker.disconnect_requests("Produce", topic="ordres")

    def test_optional(highwater_broker):
        highwater_broker.disconnect_requests("Produce", optional=True)

    def test_used_in_part(highwater_broker):
        highwater_broker.delay_requests("Produce", 1, count=100)
        producer = Producer(highwater_broker.client_settings)
        producer.produce("orders", b"one")
        assert producer.flush(60) == 0

    def test_skipped(highwater_broker):
        highwater_broker.disconnect_requests("Fetch")
        pytest.skip()
"""


@pytest.mark.parametrize(("marker", "variable"), [(True, ""), (False, "1"), (False, "")])
def test_an_unused_fault_fails_its_test_or_is_a_warning(pytester, monkeypatch, marker, variable):
    monkeypatch.setenv("HIGHWATER_STRICT", variable)
    pytester.makepyfile(TESTS.replace("STRICT", str(marker)))
    result = pytester.runpytest_subprocess("-Werror", timeout=2 * PATIENCE_S)
    failed = int(marker or bool(variable))
    result.assert_outcomes(passed=3 - failed, failed=failed, skipped=1, warnings=2 - failed)
    result.stdout.re_match_lines([".*test_unused", f".*{UNUSED}"])


def test_a_shared_cluster_fails_only_the_test_that_left_the_fault(pytester):
    pytester.makepyfile("""
        import highwater, pytest

        pytestmark = [pytest.mark.highwater(strict=True), pytest.mark.filterwarnings("error")]

        @pytest.fixture(scope="module")
        def shared():
            with highwater.Cluster() as cluster:
                yield cluster

        def test_skipped(shared):
            shared.disconnect_requests("Fetch")
            pytest.skip()

        def test_innocent(shared):
            pass

        def test_unused(shared):
            shared.disconnect_requests("Produce")
    """)
    result = pytester.runpytest_subprocess(timeout=2 * PATIENCE_S)
    result.assert_outcomes(passed=1, failed=1, skipped=1, warnings=1)
    result.stdout.fnmatch_lines(["FAILED *test_unused*"])


@pytest.mark.parametrize("end", ["close", "reset", "check_request_faults"])
def test_a_fault_that_was_withdrawn_unused_is_reported_once(end):
    with Cluster(strict=True) as cluster:
        cluster.disconnect_requests("Produce", topic="ordres")
        cluster.clear_request_faults()
        with pytest.raises(CallError, match=UNUSED):
            getattr(cluster, end)()
    assert not cluster.data_dir.exists()


def test_an_unused_fault_does_not_hide_why_a_block_has_failed():
    def fail():
        with Cluster(strict=True) as cluster:
            cluster.disconnect_requests("Produce", topic="ordres")
            raise KeyError

    with pytest.warns(HighwaterWarning, match=UNUSED), pytest.raises(KeyError):
        fail()


def test_the_command_exits_with_1_and_names_the_fault():
    command = [find_binary(), "test-cluster", "--strict", "--log=off"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        url = json.loads(process.stdout.readline())["control_url"]
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        direct.open(f"{url}/fail_requests", b'{"api": "Fetch", "error": 6, "broker": 1}').close()
        _, log = process.communicate(timeout=PATIENCE_S)
    assert process.returncode == 1
    assert b"fail_requests(Fetch, NOT_LEADER_OR_FOLLOWER, broker=1)" in log


def test_a_misspelt_setting_is_refused_or_a_warning_at_the_tests_line():
    with pytest.raises(StartError, match=r"auto\.create\.topics\.enable"):
        Cluster(settings=MISSPELT, strict=True)
    with pytest.raises(StartError, match="the listeners are CLIENTS"):
        Cluster(settings={"listener.name.client.max.connections": 1}, strict=True)
    with pytest.warns(HighwaterWarning, match=r"auto\.create\.topic\.enable") as warned:
        Cluster(settings=MISSPELT).close()
    assert warned[0].filename == __file__


def test_strict_mode_takes_settings_of_kafka_that_do_nothing_here():
    Cluster(settings={"num.io.threads": 3, "num.network.threads": 2}, strict=True).close()


def test_a_code_that_kafka_lacks_is_refused_or_a_warning():
    with Cluster(strict=True) as cluster:
        for code in (-1, 1, 133):
            cluster.fail_requests("Produce", code, optional=True)
        with pytest.raises(CallError, match="-185"):
            cluster.fail_requests("Produce", -185)
    with Cluster() as cluster, pytest.warns(HighwaterWarning, match="-185"):
        cluster.fail_requests("Produce", -185, optional=True)


def test_a_variable_that_is_neither_true_nor_false_is_refused(monkeypatch):
    monkeypatch.setenv("HIGHWATER_STRICT", "ture")
    with pytest.raises(StartError, match="HIGHWATER_STRICT"):
        Cluster()


def test_a_wait_that_gives_up_names_the_fault(cluster, clients):
    cluster.create_topic("t")
    cluster.delay_requests("Produce", 1)
    cluster.disconnect_requests("Produce", topic="ordres", optional=True)
    send(clients.producer(), "record")
    with pytest.raises(CallError, match=r'25 s: disconnect_requests\(Produce, topic="ordres"\) \(status 504'):
        cluster.wait_for_request_faults()


def test_a_mapping_gives_topics_their_partitions():
    with Cluster(topics={"orders": 3, "users": "2:1:compact", "plain": None}) as cluster:
        topics = [found.topic for found in cluster.state().partitions]
        assert [topics.count(name) for name in ("orders", "users", "plain")] == [3, 2, 1]
    with pytest.raises(TypeError, match="orders"):
        Cluster(topics={"orders": {"partitions": 3}})


def test_the_folder_is_for_its_user_alone(cluster):
    assert stat.S_IMODE(cluster.data_dir.stat().st_mode) == 0o700
