#!/usr/bin/env bash
# The console in headless Chromium; arguments are those of go test. Screenshots go to .cache/console.
set -euo pipefail
cd "$(dirname "$0")/../.."

CHROMIUM=${CHROMIUM:-$(command -v chromium || command -v chromium-browser || command -v google-chrome)} ||
  { echo "no Chromium: apt-get install chromium, or name one with CHROMIUM=" >&2; exit 1; }
export CHROMIUM NODE_PATH=$PWD/.cache/console-tools/node_modules
[ -d "$NODE_PATH/playwright-core" ] ||
  npm install --prefix .cache/console-tools --ignore-scripts --no-audit --no-fund playwright-core@1.56.1 axe-core@4.10.3
exec go test -tags browser -count=1 -timeout 30m -v ./test/console "$@"
