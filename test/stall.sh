#!/usr/bin/env bash
# Runs a command, and all that it starts, as a hypervisor with other guests would: every so often nothing of it runs.
# A test that fails here waits for a time instead of a condition, or has found a fault. Needs root and cgroup v2.
#
#   [APART=1000] [LONGEST=150] test/stall.sh COMMAND...
#
# Up to APART milliseconds pass between two stalls, and each takes up to LONGEST. The exit code is the command's.
set -euo pipefail
[ $# -gt 0 ] || { echo "usage: $0 COMMAND..." >&2; exit 2; }
root=$(findmnt -n -f -t cgroup2 -o TARGET) || { echo "$0: no cgroup v2 is mounted" >&2; exit 2; }
group=$(mktemp -d "$root/millrace-stall.XXXXXX")

finish() {
  echo 0 >"$group/cgroup.freeze"
  echo 1 >"$group/cgroup.kill"
  while grep -q 'populated 1' "$group/cgroup.events"; do sleep 0.05; done
  rmdir "$group"
}
trap finish EXIT

up_to() {
  local ms=$((RANDOM % $1))
  sleep "$((ms / 1000)).$(printf %03d $((ms % 1000)))"
}

(echo "$BASHPID" >"$group/cgroup.procs" && exec "$@") &
command=$!
while up_to "${APART:-1000}" && kill -0 "$command" 2>/dev/null; do
  echo 1 >"$group/cgroup.freeze"
  up_to "${LONGEST:-150}"
  echo 0 >"$group/cgroup.freeze"
done
wait "$command"
