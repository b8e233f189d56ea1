# shellcheck shell=bash
# Sourced by .ci/steps. Runs the parts that `choose` has chosen, and reports how each step has ended.

log=$(mktemp)
trap 'rm -f "$log"' EXIT
# Otherwise Bash would go on after Ctrl-C, if the step's program handles that signal.
trap 'exit 130' INT
results=()
failures=()
declare -A prerequisites_met

step() { # TITLE COMMAND...
  local began=$SECONDS title="$part: $1" verdict=passed TIMEFORMAT='took %0R s, and %0U + %0S s of processor time'
  printf '\n== %s (%s s)\n' "$title" "$SECONDS"
  if ! { time "${@:2}" | tee -a "$log"; }; then
    verdict=FAILED
    failures+=("$title")
  fi
  results+=("$(printf '%5d s  %s  %s' $((SECONDS - began)) $verdict "$title")")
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
  sed -n 's/^test \(.*\) \.\.\. ok <\([0-9.]*\)s>$/\2 s \1/p' "$log" | sort -rn | sed -n 1,20p
  printf '\n== done (%s s)\n' "$SECONDS"
  printf '%s\n' "${results[@]}"
  sed -n '/^test .* \.\.\. FAILED/p' "$log"
  [ ${#failures[@]} -eq 0 ] || printf 'FAILED: %s\n' "${failures[@]}"
  # shellcheck disable=SC2154 # `choose` sets it.
  [ ${#left_out[@]} -eq 0 ] || echo "Not run: ${left_out[*]}. Run them with .ci/run PART... or .ci/run --all."
  exit $((${#failures[@]} > 0))
}

run_chosen() {
  # shellcheck disable=SC2154 # `choose` sets it.
  for part in "${chosen[@]}"; do "part_$part"; done
}
