# Shared by .ci/run and .ci/release: runs steps, and ends with the line "N passed, N failed[, N skipped]".
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
exec </dev/null
export CI=true npm_config_fund=false npm_config_audit=false npm_config_update_notifier=false

passed=0 failed=0 skipped=0
log=$(mktemp)
trap 'rm -f "$log"' EXIT

# Runs a command and adds the counts that it reports. A command that fails without a failed test counts as one failure.
step() {
  local started=$SECONDS status counts p f s
  echo "== $*"
  "$@" 2>&1 | tee "$log"
  status=$?
  counts=$(sed -nE 's/^([0-9]+) passed, ([0-9]+) failed(, ([0-9]+) skipped)?$/\1 \2 \4/p' "$log" | tail -n 1)
  read -r p f s <<<"$counts"
  if [ "$status" != 0 ] && [ "${f:-0}" = 0 ]; then f=1; fi
  passed=$((passed + ${p:-0})) failed=$((failed + ${f:-0})) skipped=$((skipped + ${s:-0}))
  echo "== exit code $status after $((SECONDS - started)) s"
  return "$status"
}

finish() {
  echo "== total: $SECONDS s"
  echo "$passed passed, $failed failed$([ "$skipped" = 0 ] || echo ", $skipped skipped")"
  exit $((failed > 0))
}
