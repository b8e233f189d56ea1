# shellcheck shell=bash
# What the gate and each part of CI run. .ci/steps runs these functions, and .ci/list prints them, for people and for
# .ci/check-parts. Both define the two kinds of line, so a function must check nothing outside of them:
#
#   step TITLE COMMAND...            a check; the run continues if it fails, and fails at its end
#   prerequisite TITLE COMMAND...    the same, but a failure ends the run
#
# A command may begin with as_user, unoptimised, portable or `again REASON`, which .ci/steps explains. Without
# `unoptimised`, a suite tests the release build.

parts=(clients loads optimised memory simulation docker chart browser install python examples portable foreign-targets)

# Filters of test names. Each divides a test program in two.
gate_clients=(confluent ::librdkafka durability::{full_disk,members_go_on,topics_configs} java_tools::topics::)
long_loads=(faults::{no_acknowledged_value,rolling_restart,transactions_are_atomic} memory::
  schema_registry::{connections::stalled_uploads_and,topic::a_topic_that_exceeds_the_memory})

suite=(cargo test -p compat-tests --no-fail-fast)
search=(cargo test -p highwater-replication --test search)
# With test-features, the program is the one that `cargo test` has built.
disk_full=(cargo test -p highwater-storage -p test-features --lib -- disk_full::)

# Sets `chosen` to what the arguments of .ci/run name, in the order of running, and `left_out` to the rest.
choose() {
  local name all=" gate ${parts[*]} "
  for name; do
    [[ $name == --all || ($name != *' '* && $all == *" $name "*) ]] && continue
    printf '%s\n' "'$name' is not a part. The parts are: gate ${parts[*]}" "usage: .ci/run [--all | PART...]" >&2
    exit 2
  done
  chosen=() left_out=()
  for name in $all; do
    if [[ " ${*:-gate} " =~ \ (--all|$name)\  ]]; then chosen+=("$name"); else left_out+=("$name"); fi
  done
}

packages() {
  prerequisite "packages" compat-tests/install-packages
}

release_build() {
  packages
  prerequisite "the release build" cargo build --release -p highwater
}

part_gate() {
  step "format" cargo fmt --all --check
  # These are the first to build, so that with an empty cache their times are those of a newcomer.
  prerequisite "the README's first command" as_user cargo run -- --version
  step "the README's tests" as_user cargo test
  packages

  step "lints and documentation" .ci/check-lints
  step "Python's lints" .ci/check-python
  step "scripts" .ci/check-scripts
  step "dependencies" .ci/check-dependencies
  step "features" .ci/check-features
  step "generated files" .ci/check-generated
  step "uses of released items" .ci/check-released
  step "the workflow and the unit" .ci/check-deployment
  step "the adapter for Kafka's suite" compat-tests/kafka-suite/run --check

  local selection other_crates
  selection=$(.ci/test-other-crates --print-crates)
  read -ra other_crates <<<"$selection"
  step "the other crates, and seeds of the simulation" as_user cargo test --no-fail-fast "${other_crates[@]}"
  step "the search of replication" as_user "${search[@]}" -- --skip=deep_scopes
  step "the binary and its cost" as_user cargo test --no-fail-fast --test cli --test cost
  # The other modules of that program are those of the suite raw.
  step "recorded responses of three brokers" as_user cargo test --test recorded -- three_brokers::
  step "full disks" again "only root can mount their disk" "${disk_full[@]}"

  step "the suites' harness" unoptimised "${suite[@]}" --lib --bins --test harness
  step "the harness's documentation" unoptimised "${suite[@]}" --doc
  gate_suites unoptimised
  step "every test has its part" .ci/check-parts
}

gate_suites() { # START OF THE COMMAND...
  step "the suite raw" "$@" "${suite[@]}" --test raw
  step "confluent-kafka and kafka-topics.sh" "$@" "${suite[@]}" --test clients -- "${gate_clients[@]}"
  step "the suite cluster" "$@" "${suite[@]}" --test cluster -- "${long_loads[@]/#/--skip=}"
  step "the suite manual" "$@" "${suite[@]}" --test manual
  step "the suite security" "$@" "${suite[@]}" --test security
  step "the suite tools" "$@" "${suite[@]}" --test tools
}

part_clients() {
  release_build
  step "the other clients" "${suite[@]}" --test clients -- "${gate_clients[@]/#/--skip=}"
  step "the suite doctor" "${suite[@]}" --test doctor
}

part_loads() {
  release_build
  step "long loads of the suite cluster" "${suite[@]}" --test cluster -- "${long_loads[@]}"
}

part_optimised() {
  release_build
  gate_suites again "users run the release build, where races end differently"
}

part_memory() {
  step "brokers at their memory limits" cargo test --release -p memory-tests
}

part_simulation() {
  packages
  step "the long simulation" "${suite[@]}" --test simulation
  step "the deep search of replication" as_user "${search[@]}" -- deep_scopes
}

part_docker() {
  release_build
  step "images and compose files" "${suite[@]}" --test docker -- --skip=chart::
}

part_chart() {
  release_build
  step "the Helm chart" "${suite[@]}" --test docker -- chart::
}

part_browser() {
  release_build
  step "the console and the playground" "${suite[@]}" --test browser
}

part_install() {
  release_build
  step "cargo install" "${suite[@]}" --test install
}

part_python() {
  release_build
  step "the wheel" python/check
}

part_examples() {
  release_build
  step "the helpers for Go, Java and Node.js" env HIGHWATER_BIN="${CARGO_TARGET_DIR:-target}/release/highwater" examples/check
}

# The tests that reach files, maps, sockets and processes.
part_portable() {
  local fallbacks=(again "other systems have other code for these calls" portable)
  step "the crates" "${fallbacks[@]}" as_user cargo test --no-fail-fast --workspace --exclude compat-tests --lib -- \
    system:: mapped_file:: segment:: log:: log_manager:: quorum::log_ metrics::
  step "the binary" "${fallbacks[@]}" as_user cargo test --test cli -- --skip=quiet::three
  step "a broker" "${fallbacks[@]}" as_user cargo test --test in_process -- broker::
  # The gate runs these modules as part of the suite raw.
  step "recorded responses" portable as_user cargo test --test recorded -- --skip=three_brokers::
  step "full disks" "${fallbacks[@]}" "${disk_full[@]}"
}

part_foreign-targets() {
  step "types on macOS and ARM64" .ci/check-targets
}
