"""Applies rules.py to the output of `.ci/list --all`, which it reads from standard input.

Cargo says which test programs a command selects. Only those that a filter divides are built, to list their tests.
"""

import json
import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import rules
from rules import CargoTest, Command


def output(*command: str, **variables: str) -> str:
    return subprocess.check_output(command, env={**os.environ, **variables}, text=True)


def program_name(target: dict[str, Any], is_doctest: bool = False) -> str:
    return os.path.relpath(Path(target["src_path"])) + (" (documentation)" if is_doctest else "")


def all_programs() -> Iterator[str]:
    for package in json.loads(output("cargo", "metadata", "--no-deps", "--format-version=1"))["packages"]:
        for target in package["targets"]:
            # That package has no code.
            if target["kind"] != ["custom-build"] and package["name"] != "test-features":
                yield program_name(target)
            if target["doctest"]:
                yield program_name(target, is_doctest=True)


def selected_programs(call: CargoTest) -> set[str]:
    # The option is unstable. It builds nothing, so the variable that allows it does no harm.
    graph = output("cargo", "test", *call.selection, "--unit-graph", "-Zunstable-options", RUSTC_BOOTSTRAP="1")
    units = [unit for unit in json.loads(graph)["units"] if unit["mode"] in ("test", "doctest")]
    return {program_name(unit["target"], unit["mode"] == "doctest") for unit in units}


def listed_tests(call: CargoTest) -> dict[str, list[str]]:
    built = output("cargo", "test", *call.selection, "--quiet", "--no-run", "--message-format=json-render-diagnostics")
    tests = {}
    for message in map(json.loads, built.splitlines()):
        if message.get("executable") and message["profile"]["test"]:
            lines = output(message["executable"], "--list", "--format=terse").splitlines()
            tests[program_name(message["target"])] = [line.removesuffix(": test") for line in lines]
    return tests


def findings(commands: Sequence[Command]) -> Iterator[str]:
    yield from rules.optimised_builds_in_the_gate(commands)
    files = output("git", "ls-files", "-z").split("\0")
    yield from rules.unused_files(files, commands)
    for file in files:
        if file.endswith(".rs"):
            yield from rules.ignored_tests(file, Path(file).read_text(encoding="utf-8"))

    calls = [call for call in map(CargoTest.of, commands) if call]
    tests: dict[str, list[str]] = {}
    for call in calls:
        if call.filters:
            listed = listed_tests(call)
            yield from rules.idle_filters(call, [test for names in listed.values() for test in names])
            tests |= listed
    selected = {call: selected_programs(call) for call in calls}
    for program in all_programs():
        its_calls = [call for call in calls if program in selected[call]]
        yield from rules.misplaced_tests(program, tests.get(program, ["the whole program"]), its_calls)


def main() -> None:
    found = list(findings([Command.parse(line) for line in sys.stdin]))
    if found:
        sys.exit("\n".join([*found, "The gate and the parts are defined in .ci/parts.sh."]))
    print("Every test belongs to the gate or to one part.")


if __name__ == "__main__":
    main()
