#!/usr/bin/env bash
# The console in headless Chromium; arguments are those of go test. Screenshots go to .cache/console.
set -euo pipefail
cd "$(dirname "$0")/../.."

CHROMIUM=${CHROMIUM:-$(command -v chromium || command -v chromium-browser || command -v google-chrome)} ||
  { echo "no Chromium: apt-get install chromium, or name one with CHROMIUM=" >&2; exit 1; }
export CHROMIUM NODE_PATH=$PWD/.cache/console-tools/node_modules
tools=(playwright-core@1.66.1 axe-core@4.14.2)
for tool in "${tools[@]}"; do
  npm ls --prefix .cache/console-tools "$tool" >/dev/null 2>&1 ||
    npm install --prefix .cache/console-tools --ignore-scripts --no-audit --no-fund "${tools[@]}"
done
exec go test -tags browser -count=1 -timeout 30m -v ./test/console "$@"
