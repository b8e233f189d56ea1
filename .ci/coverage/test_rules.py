import pytest

import rules
from rules import CargoTest, Command

TESTS = ["faults::long", "topics::short"]


def call(line):
    return CargoTest.of(Command.parse(line))


def misplaced(*lines):
    return list(rules.misplaced_tests("suite", TESTS, [call(line) for line in lines]))


def test_a_filter_and_its_opposite_cover_a_program():
    assert misplaced("gate: as_user cargo test -- --skip=faults::", "loads: cargo test -- faults::") == []


def test_a_test_that_nothing_runs_is_named():
    assert misplaced("gate: cargo test -- --skip=faults::") == [
        "suite: faults::long belongs neither to the gate nor to a part"
    ]
    assert len(misplaced()) == len(TESTS)


def test_a_second_run_needs_a_reason_and_does_not_replace_the_first():
    (finding,) = misplaced("gate: cargo test", "loads: cargo test -- faults::")
    assert "faults::long runs in gate and loads" in finding
    repetition = "loads: again 'as root' cargo test"
    assert misplaced("gate: cargo test", repetition) == []
    assert len(misplaced(repetition)) == len(TESTS)


def test_the_filter_of_a_renamed_test_is_named():
    assert list(rules.idle_filters(call("gate: cargo test -- topics:: old --skip=gone"), TESTS)) == [
        "gate: the filter old matches no test",
        "gate: the filter gone matches no test",
    ]


@pytest.mark.parametrize("arguments", ["--test raw faults::", "--no-run", "-- --ignored", "-- --skip faults::"])
def test_other_ways_to_leave_out_tests_are_refused(arguments):
    with pytest.raises(ValueError, match="cannot tell"):
        call(f"gate: cargo test {arguments}")


@pytest.mark.parametrize(
    ("line", "findings"),
    [
        ("gate: cargo build --release -p highwater", 1),
        ("gate: cargo test -p compat-tests", 1),
        ("gate: unoptimised cargo test -p compat-tests", 0),
        ("gate: unoptimised cargo test -p compat-tests --test install", 1),
        ("loads: cargo test -p compat-tests", 0),
    ],
)
def test_only_parts_may_optimise(line, findings):
    assert len(list(rules.optimised_builds_in_the_gate([Command.parse(line)]))) == findings


def test_scripts_and_tests_in_other_languages_need_a_caller():
    used = ["python/check", "python/tests/test_api.py", "README.md"]
    unused = [".ci/check-new", "examples/go/a_test.go", "docker/test_new.py"]
    found = rules.unused_files(used + unused, [Command.parse("python: python/check")])
    assert [finding.split()[0] for finding in found] == unused


def test_only_measurements_may_be_ignored():
    source = '#[ignore]\n#[ignore = "a measurement"]\n#[ignore = "flaky"]\n'
    assert [finding.split(" with ")[1] for finding in rules.ignored_tests("a.rs", source)] == [
        "#[ignore]",
        '#[ignore = "flaky"]',
    ]


def test_a_test_for_the_release_build_has_to_be_where_one_runs_it():
    source = '#[cfg_attr(\n debug_assertions,\n ignore = "slow")]'
    assert list(rules.ignored_tests("storage/src/a.rs", source))
    assert not list(rules.ignored_tests("server/test-crates/memory/tests/memory/a.rs", source))
