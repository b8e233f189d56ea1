"""The examples of docs/test-cluster.md, of docs/schema-registry.md and of both READMEs are run as they stand."""

import inspect
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from clients import PATIENCE_S
from highwater import Cluster, find_binary

PAGE = Path(__file__).parents[2] / "docs/test-cluster.md"
REGISTRY_PAGE = Path(__file__).parents[2] / "docs/schema-registry.md"
FRONT_PAGE = Path(__file__).parents[2] / "README.md"
README = Path(__file__).parents[1] / "README.md"


def blocks(text, language):
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


@pytest.mark.parametrize(
    ("page", "tests"),
    [(PAGE, 5), (README, 3), (FRONT_PAGE, 1), (REGISTRY_PAGE, 1)],
    ids=["page", "readme", "front", "registry"],
)
def test_the_python_examples_pass(pytester, page, tests):
    pytester.makepyfile("\n\n".join(blocks(page.read_text(), "python")))
    pytester.runpytest_subprocess("--strict-markers", timeout=4 * PATIENCE_S).assert_outcomes(passed=tests)


def test_the_first_examples_end_as_the_page_says(pytester):
    section = PAGE.read_text().split("## Three example tests")[1].split("\n## ")[0]
    [passed] = re.findall(r"`(\d+) passed`", section)
    pytester.makepyfile("\n\n".join(blocks(section, "python")))
    pytester.runpytest_subprocess(timeout=4 * PATIENCE_S).assert_outcomes(passed=int(passed))


def test_the_front_pages_example_passes_without_the_wheel(tmp_path):
    [command] = re.findall(r"`(HIGHWATER_BIN=.*?)`", FRONT_PAGE.read_text())
    (tmp_path / "test_orders.py").write_text(blocks(FRONT_PAGE.read_text(), "python")[0])
    (tmp_path / "python").symlink_to(README.parent)
    (tmp_path / "target/debug").mkdir(parents=True)
    (tmp_path / "target/debug/highwater").symlink_to(find_binary())
    environment = {"PATH": f"{Path(sys.executable).parent}:{os.defpath}", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    subprocess.run(["bash", "-ec", command], cwd=tmp_path, env=environment, timeout=4 * PATIENCE_S, check=True)


def test_the_curl_example_kills_a_broker(tmp_path):
    [script] = [block for block in blocks(PAGE.read_text(), "sh") if "curl" in block]
    (tmp_path / "highwater").symlink_to(find_binary())
    environment = {"PATH": f"{tmp_path}:{os.defpath}"}
    run = subprocess.run(
        ["bash", "-ec", script], cwd=tmp_path, env=environment, stdout=subprocess.PIPE, timeout=PATIENCE_S, check=True
    )
    state = json.loads(run.stdout[run.stdout.index(b'{"brokers"') :])
    assert [broker["state"] for broker in state["brokers"]] == ["running", "stopped", "running"]


def test_the_page_and_the_readme_list_every_method():
    listed = re.findall(r"^\| `(\w+)\(", PAGE.read_text() + README.read_text(), re.MULTILINE)
    methods = [name for name, _ in inspect.getmembers(Cluster, inspect.isfunction) if not name.startswith("_")]
    assert sorted(listed) == methods
