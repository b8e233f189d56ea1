"""How a cluster starts and ends, and that it leaves nothing behind."""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from clients import PATIENCE_S, Clients, send
from highwater import Cluster, HighwaterError, StartError, find_binary


@pytest.fixture(autouse=True)
def temporary(tmp_path, monkeypatch):
    """The folder for the temporary files of a test's processes. It must be empty after the test."""
    folder = tmp_path / "temporary"
    folder.mkdir()
    monkeypatch.setenv("TMPDIR", str(folder))
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    yield folder
    assert list(folder.iterdir()) == []


def assert_serves(cluster):
    cluster.create_topic("t")
    with closing(Clients(cluster)) as clients:
        send(clients.producer(), "record")
        assert clients.read() == ["record"]


def run_python(script):
    """Runs a script that prints a cluster's folder.

    Returns when the script has ended, and with it every process that has inherited its standard error.
    """
    command = [sys.executable, "-W", "error", "-c", script]
    run = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert run.stdout.startswith(os.environ["TMPDIR"]), run.stderr
    return run


def replace_binary(tmp_path, monkeypatch, script):
    binary = tmp_path / "highwater"
    binary.write_text(f"#!/bin/sh\n{script}\n")
    binary.chmod(0o755)
    monkeypatch.setenv("HIGHWATER_BIN", str(binary))


def test_the_first_port_can_be_chosen_and_used_again_at_once():
    with socket.socket() as reserved:
        # On Linux a server with this option may share the port, which no other test then gets.
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        port = reserved.getsockname()[1]
        for _ in range(2):
            with Cluster(port=port) as cluster:
                assert cluster.bootstrap_servers == f"127.0.0.1:{port}"
                assert_serves(cluster)
                with pytest.raises(StartError, match=f"port {port} of broker-1 cannot be used"):
                    Cluster(port=port)


def test_a_cluster_serves_until_its_block_ends(temporary):
    with Cluster(brokers=2) as cluster:
        metadata = Clients(cluster).admin().list_topics(timeout=PATIENCE_S)
        assert metadata.cluster_id == cluster.cluster_id
        addresses = [f"{broker.host}:{broker.port}" for _, broker in sorted(metadata.brokers.items())]
        assert ",".join(addresses) == cluster.bootstrap_servers
        assert list(temporary.iterdir()) == [cluster.data_dir]
    with pytest.raises(ProcessLookupError):
        os.kill(cluster.pid, 0)
    with pytest.raises(HighwaterError, match="state: the cluster is closed"):
        cluster.state()
    assert "broker-2 | " in cluster.log()
    cluster.close()


def test_a_cluster_ends_with_its_object():
    folder = Cluster().data_dir
    assert not folder.exists()


def test_a_cluster_outlives_the_thread_that_started_it():
    with ThreadPoolExecutor() as pool:
        started = pool.submit(Cluster)
    with started.result() as cluster:
        assert_serves(cluster)


def test_a_cluster_ends_although_its_brokers_are_paused_and_cut_off():
    with Cluster(brokers=3) as cluster:
        cluster.pause_broker(1)
        cluster.cut_link(2, "controller")
    assert not cluster.data_dir.exists()


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"brokers": 6}, r"(?s)exit code 2 at its start.*option brokers"),
        ({"topics": ["good", "bad:x"]}, "bad:x"),
        ({"settings": {"num.partitions": "many"}}, r"(?s)exit code 1 at its start.*highwater: .*num\.partitions"),
    ],
)
def test_a_failed_start_shows_the_cause(arguments, message):
    with pytest.raises(StartError, match=message):
        Cluster(**arguments)


def test_one_topic_is_not_taken_for_a_list_of_letters():
    with pytest.raises(TypeError, match=r"\['orders'\]"):
        Cluster(topics="orders")


def test_the_variable_overrides_the_installed_binary(tmp_path, monkeypatch):
    monkeypatch.setenv("HIGHWATER_BIN", str(tmp_path / "absent"))
    with pytest.raises(StartError, match=r"cannot run .*absent: No such file"):
        Cluster()


def test_another_program_in_place_of_the_binary_is_named_by_its_output(tmp_path, monkeypatch):
    replace_binary(tmp_path, monkeypatch, "echo hello; read line")
    with pytest.raises(StartError, match=r"printed b'hello\\n'"):
        Cluster()


def test_a_log_larger_than_a_pipe_blocks_nothing(tmp_path, monkeypatch):
    replace_binary(tmp_path, monkeypatch, f'printf "%01000000d\\n" 0 >&2; exec "{find_binary()}" "$@"')
    with Cluster() as cluster:
        assert_serves(cluster)
        assert len(cluster.log()) > 1_000_000


def test_a_crash_is_reported_and_its_folder_removed():
    cluster = Cluster()
    os.kill(cluster.pid, signal.SIGKILL)
    with pytest.raises(HighwaterError, match="state: no answer from the cluster"):
        cluster.state()
    with pytest.raises(HighwaterError, match="was ended by signal 9"):
        cluster.close()


def test_calls_ignore_proxies(monkeypatch):
    # A port that is bound but does not listen refuses connections.
    with socket.socket() as proxy:
        proxy.bind(("127.0.0.1", 0))
        for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy"):
            value = "" if name == "no_proxy" else f"http://127.0.0.1:{proxy.getsockname()[1]}"
            monkeypatch.setenv(name, value)
            monkeypatch.setenv(name.upper(), value)
        with Cluster() as cluster:
            assert_serves(cluster)


def test_the_command_prints_one_line_and_ends_when_its_input_closes():
    with subprocess.Popen([find_binary(), "test-cluster"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        ready = json.loads(process.stdout.readline())
        assert Path(ready["data_dir"]).is_dir()
        process.stdin.close()
        assert process.wait(PATIENCE_S) == 0
        assert process.stdout.read() == b""


def test_the_command_ends_when_its_parent_is_killed():
    run = run_python("""
import json, os, signal, subprocess, highwater
process = subprocess.Popen([highwater.find_binary(), "test-cluster", "--ignore-stdin"], stdout=subprocess.PIPE)
print(json.loads(process.stdout.readline())["data_dir"], flush=True)
os.kill(os.getpid(), signal.SIGKILL)
""")
    assert run.returncode == -signal.SIGKILL
    assert not Path(run.stdout.strip()).exists()


def test_a_cluster_that_is_not_closed_ends_with_python():
    run = run_python("import highwater; cluster = highwater.Cluster(); print(cluster.data_dir)")
    assert (run.returncode, run.stderr) == (0, "")
    assert not Path(run.stdout.strip()).exists()


def test_a_forked_child_neither_ends_the_cluster_nor_keeps_it_alive():
    run = run_python("""
import os, highwater
cluster = highwater.Cluster()
print(cluster.data_dir, flush=True)

if os.fork() == 0:
    cluster.close()
    os._exit(0)
assert os.wait()[1] == 0
assert cluster.state().brokers[0].state == "running"

reader, writer = os.pipe()
if os.fork() == 0:
    os.close(writer)
    os.read(reader, 1)
    os._exit(0)
cluster.close()
assert not cluster.data_dir.exists()
""")
    assert (run.returncode, run.stderr) == (0, "")
