# shellcheck shell=bash
# Sourced by .ci/steps. Runs the parts that `choose` has chosen, and reports how each step has ended.

logs=$(mktemp -d)
causes_awk=$(realpath "${BASH_SOURCE[0]%/*}/causes.awk")
running_step=
trap 'report_interruption; rm -r "$logs"' EXIT
# Otherwise Bash would go on after Ctrl-C, if the step's program handles that signal.
trap 'exit 130' INT
results=()
failures=()
declare -A prerequisites_met

step() { # TITLE COMMAND...
  local began=$SECONDS title="$part: $1" verdict=passed TIMEFORMAT='took %0R s, and %0U + %0S s of processor time'
  printf '\n== %s (%s s)\n' "$title" "$SECONDS"
  running_step=$title
  if ! { time "${@:2}" 2>&1 | tee "$logs/${#results[@]}.log"; }; then
    verdict=FAILED
    failures+=("$title")
    causes "$title" >>"$logs/causes"
  fi
  running_step=
  results+=("$(printf '%5d s  %s  %s' $((SECONDS - began)) $verdict "$title")")
}

# The end of a long output is often all that is shown, so the causes of failures are repeated there.
causes() { # TITLE
  printf '\n== what went wrong in %s\n' "$1"
  LC_ALL=C awk -f "$causes_awk" "$logs/${#results[@]}.log"
}

report_interruption() {
  [ -n "$running_step" ] || return 0
  [ ${#failures[@]} -eq 0 ] || cat "$logs/causes"
  causes "$running_step"
  echo "INTERRUPTED: $running_step"
}

# Several parts may name the same one, which runs once.
prerequisite() { # TITLE COMMAND...
  [ -z "${prerequisites_met[$1]:-}" ] || return 0
  local earlier=${#failures[@]}
  step "$@"
  if [ ${#failures[@]} -gt "$earlier" ]; then
    results+=("All later steps need that one, and were not run.")
    finish
  fi
  prerequisites_met[$1]=true
}

finish() {
  printf '\n== the slowest tests\n'
  sed -n 's/^test \(.*\) \.\.\. ok <\([0-9.]*\)s>$/\2 s \1/p' "$logs"/*.log | sort -rn | sed -n 1,20p
  printf '\n== done (%s s)\n' "$SECONDS"
  printf '%s\n' "${results[@]}"
  if [ ${#failures[@]} -gt 0 ]; then
    cat "$logs/causes"
    printf 'FAILED: %s\n' "${failures[@]}"
  fi
  # shellcheck disable=SC2154 # `choose` sets it.
  [ ${#left_out[@]} -eq 0 ] || echo "Not run: ${left_out[*]}. Run them with .ci/run PART... or .ci/run --all."
  exit $((${#failures[@]} > 0))
}

run_chosen() {
  # shellcheck disable=SC2154 # `choose` sets it.
  for part in "${chosen[@]}"; do "part_$part"; done
}
