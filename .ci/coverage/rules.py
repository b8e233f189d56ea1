"""Decides whether the commands of CI run every test, and none twice without a reason."""

import re
import shlex
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise

# The files with tests in other languages than Rust, and the scripts that are checks.
FOREIGN_TEST = re.compile(r"(/test_[^/]*\.py|_test\.(go|py)|\.test\.m?js|/src/test/.*Test\.java)$")
CHECK_SCRIPT = re.compile(r"^\.ci/check-[^/]*$|/check$")
# The folders in which each script looks for tests.
SEARCHED_BY = {
    ".ci/check-python": (".ci/coverage/", ".ci/licenses/", "compat-tests/production/"),
    "examples/check": ("examples/go/", "examples/java/", "examples/node/"),
    "python/check": ("python/tests/",),
}
# The start of a file's path, and what the attribute of an ignored test there has to contain.
MAY_BE_IGNORED = (
    ("", 'ignore = "a measurement'),
    ("", 'cfg_attr(not(target_os = "linux"),'),
    # The part `memory` runs these in a release build.
    ("server/test-crates/memory/tests/memory/", "cfg_attr(debug_assertions,"),
    # It needs programs of a third party, which the repository does not have.
    ("compat-tests/tests/docker/demonstrations.rs", "not(has_examples)"),
)
# Options, scripts and suites that make a release build, whichever binary they are given.
OPTIMISING = {"--release", "--profile", "python/check", "install", "simulation"}


@dataclass(frozen=True)
class Command:
    """A line that `.ci/list` prints."""

    part: str
    words: tuple[str, ...]

    @classmethod
    def parse(cls, line: str) -> Command:
        part, _, command = line.partition(": ")
        return cls(part, tuple(shlex.split(command)))


@dataclass(frozen=True)
class CargoTest:
    """A call of `cargo test`."""

    part: str
    selection: tuple[str, ...]
    only: tuple[str, ...]
    skip: tuple[str, ...]
    is_repetition: bool

    @classmethod
    def of(cls, command: Command) -> CargoTest | None:
        pairs = list(pairwise(command.words))
        if ("cargo", "test") not in pairs:
            return None
        start = pairs.index(("cargo", "test"))
        arguments = command.words[start + 2 :]
        end = arguments.index("--") if "--" in arguments else len(arguments)
        selection, filters = arguments[:end], arguments[end + 1 :]
        only = tuple(word for word in filters if not word.startswith("--skip="))
        skip = tuple(word.removeprefix("--skip=") for word in filters if word not in only)
        for word in [*_other_than_programs(selection), *(word for word in only if word.startswith("-"))]:
            raise ValueError(f"{command.part}: cannot tell what {word} selects; write `-- FILTER --skip=FILTER`")
        return cls(command.part, selection, only, skip, is_repetition="again" in command.words[:start])

    @property
    def filters(self) -> tuple[str, ...]:
        return self.only + self.skip

    def runs(self, test: str) -> bool:
        is_named = not self.only or any(text in test for text in self.only)
        return is_named and not any(text in test for text in self.skip)


def _other_than_programs(selection: Sequence[str]) -> Iterator[str]:
    """Cargo's arguments that may do more than select whole programs, as a filter or `--no-run` does."""
    words = iter(selection)
    for word in words:
        if word in ("-p", "--exclude", "--test", "--bin", "--profile"):
            next(words, None)
        elif word not in ("--workspace", "--lib", "--bins", "--doc", "--release", "--no-fail-fast"):
            yield word


def misplaced_tests(program: str, tests: Iterable[str], calls: Sequence[CargoTest]) -> Iterator[str]:
    """`calls` are those that select the program."""
    for test in tests:
        parts = [call.part for call in calls if call.runs(test) and not call.is_repetition]
        if not parts:
            yield f"{program}: {test} belongs neither to the gate nor to a part"
        elif len(parts) > 1:
            yield f"{program}: {test} runs in {' and '.join(parts)}; run it once, or write `again REASON`"


def idle_filters(call: CargoTest, tests: Sequence[str]) -> Iterator[str]:
    """`tests` are those of all programs that the call selects."""
    for text in call.filters:
        if not any(text in test for test in tests):
            yield f"{call.part}: the filter {text} matches no test"


def optimised_builds_in_the_gate(commands: Iterable[Command]) -> Iterator[str]:
    for command in commands:
        is_suite = ("-p", "compat-tests") in pairwise(command.words)
        builds_one = OPTIMISING.intersection(command.words) or (is_suite and "unoptimised" not in command.words)
        if command.part == "gate" and builds_one:
            yield f"gate: `{shlex.join(command.words)}` needs an optimised build"


def unused_files(files: Iterable[str], commands: Iterable[Command]) -> Iterator[str]:
    called = {word for command in commands for word in command.words}
    searched = tuple(folder for script in called for folder in SEARCHED_BY.get(script, ()))
    for file in files:
        if CHECK_SCRIPT.search(file) and file not in called:
            yield f"{file} is called neither by the gate nor by a part"
        if FOREIGN_TEST.search(file) and not file.startswith(searched):
            yield f"{file} is in none of the folders that CI searches for tests"


def ignored_tests(file: str, source: str) -> Iterator[str]:
    for attribute in re.findall(r"#\[(?:ignore|cfg_attr\([^]]*?,\s*ignore)\b[^]]*]", source):
        unwrapped = re.sub(r"\n\s*", "", attribute)
        if not any(file.startswith(place) and text in unwrapped for place, text in MAY_BE_IGNORED):
            yield f"{file}: CI may never run the test with {attribute}"
