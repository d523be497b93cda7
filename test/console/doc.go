// Package console tests the admin listener and its pages against the real binary: over HTTP in every run, and with
// the tag browser in headless Chromium (run.sh, make test-console).
package console
