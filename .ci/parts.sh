# shellcheck shell=bash
# What the gate and each part of CI run. .ci/steps runs these functions, and .ci/list prints them, for people and for
# .ci/check-parts. Both define the two kinds of line, so a function must check nothing outside of them:
#
#   step TITLE COMMAND...            a check; the run continues if it fails, and fails at its end
#   prerequisite TITLE COMMAND...    the same, but a failure ends the run
#
# A command may begin with as_user, unoptimised, portable or `again REASON`, which .ci/steps explains. Without
# `unoptimised`, a suite tests the release build.

parts=(library cluster security tools drill clients loads optimised memory simulation docker chart browser install python examples
  damage power-cuts portable)

# Filters of test names, which divide a test program among the gate and the parts.
gate_cli=(stored_data:: recovery::)
gate_clients=(confluent ::librdkafka durability::{full_disk,members_go_on,topics_configs} java_tools::topics::)
drills=relay_drills::
# What the suite cluster has beside replication and the quorum, and its real file systems.
beside_replication=(full_disks:: schema_registry:: metrics:: mixed:: other_systems:: group_coordinator:: share_groups:: tools::)
power_cuts=power_cuts::
demonstrations=the_demonstrations_hold
long_loads=(faults::{no_acknowledged_value,rolling_restart,transactions_are_atomic} memory::
  schema_registry::{connections::stalled_uploads_and,topic::{a_topic_that_exceeds_the_memory,a_highly_compressed_topic}}
  schema_registry::{limits::recursive_schemas,waiting::waiting_requests_with_many_json_values})

suite=(cargo test -p compat-tests --no-fail-fast)
search=(cargo test -p highwater-replication --test search)
damage=(cargo test -p highwater-replication --test damage)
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

first_command() {
  prerequisite "the README's first command" as_user cargo run -- --version
}

debug_build() {
  first_command
  packages
}

release_build() {
  packages
  prerequisite "the release build" cargo build --release -p highwater
}

part_gate() {
  step "format" cargo fmt --all --check
  first_command
  step "the README's tests" as_user cargo test
  packages

  step "lints" .ci/check-lints
  step "Python's lints" .ci/check-python
  step "scripts" .ci/check-scripts
  step "dependencies" .ci/check-dependencies
  step "features" .ci/check-features
  step "generated files" .ci/check-generated
  step "the workflow and the unit" .ci/check-deployment
  step "the adapter for Kafka's suite" compat-tests/kafka-suite/run --check

  local selection other_crates
  selection=$(.ci/test-other-crates --print-crates)
  read -ra other_crates <<<"$selection"
  step "the other crates, and seeds of the simulation" as_user cargo test --no-fail-fast "${other_crates[@]}"
  step "the search of replication" as_user "${search[@]}" -- --skip=deep_scopes
  step "a sample of the enumeration of damage" as_user "${damage[@]}"
  step "the cost of requests" as_user cargo test --test cost
  step "stored data and recovery" as_user cargo test --test cli -- "${gate_cli[@]}"
  # The other modules of that program are those of the suite raw.
  step "recorded responses of three brokers" as_user cargo test --test recorded -- three_brokers::
  step "full disks" again "only root can mount their disk" "${disk_full[@]}"

  step "the suites' harness" unoptimised "${suite[@]}" --lib --bins --test harness
  step "the harness's documentation" unoptimised "${suite[@]}" --doc
  step "the suite raw" unoptimised "${suite[@]}" --test raw
  step "confluent-kafka and kafka-topics.sh" unoptimised "${suite[@]}" --test clients -- "${gate_clients[@]}" --skip=$drills
  step "replication on real brokers" unoptimised "${suite[@]}" --test cluster -- \
    "${beside_replication[@]/#/--skip=}" "${long_loads[@]/#/--skip=}" --skip=$power_cuts
  step "the suite manual" unoptimised "${suite[@]}" --test manual -- --skip=$demonstrations
  step "every test has its part" .ci/check-parts
}

part_library() {
  step "no default features, and documentation" .ci/check-library
}

part_cluster() {
  debug_build
  step "the rest of the suite cluster" unoptimised "${suite[@]}" --test cluster -- \
    "${beside_replication[@]}" "${long_loads[@]/#/--skip=}"
  step "the demonstrations" unoptimised "${suite[@]}" --test manual -- $demonstrations
  step "the heart of the suites" again "this command is for other users than root" as_user compat-tests/run-core
}

part_security() {
  debug_build
  step "the suite security" unoptimised "${suite[@]}" --test security
}

part_tools() {
  debug_build
  step "the binary's commands" as_user cargo test --test cli -- "${gate_cli[@]/#/--skip=}"
  step "the suite tools" unoptimised "${suite[@]}" --test tools
}

part_drill() {
  debug_build
  step "drills with confluent-kafka" unoptimised "${suite[@]}" --test clients -- $drills
}

part_clients() {
  release_build
  step "the other clients" "${suite[@]}" --test clients -- "${gate_clients[@]/#/--skip=}" --skip=$drills
  step "the suite doctor" "${suite[@]}" --test doctor
}

part_loads() {
  release_build
  step "long loads of the suite cluster" "${suite[@]}" --test cluster -- "${long_loads[@]}"
}

part_optimised() {
  release_build
  local optimised=(again "users run the release build, where races end differently" "${suite[@]}") name
  step "confluent-kafka, its drills and kafka-topics.sh" "${optimised[@]}" --test clients -- "${gate_clients[@]}" $drills
  step "the suite cluster" "${optimised[@]}" --test cluster -- "${long_loads[@]/#/--skip=}" --skip=$power_cuts
  for name in raw manual security tools; do step "the suite $name" "${optimised[@]}" --test $name; done
}

part_memory() {
  step "brokers at their memory limits" cargo test --release -p memory-tests
}

part_simulation() {
  packages
  step "the long simulation" "${suite[@]}" --test simulation
  step "a fault at each step of a log" as_user cargo test -p simulation --test log_steps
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

part_damage() {
  step "the enumeration of damage" again "the gate runs only a sample" \
    env HIGHWATER_DAMAGE_SAMPLE=all "${damage[@]}" --profile simulation
}

part_power-cuts() {
  debug_build
  step "power cuts on ext4 and XFS" unoptimised "${suite[@]}" --test cluster -- $power_cuts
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
