// Package deploy checks examples/deploy, and what `make packages` has built, with the tools that will read them.
//
// Not its job: running Docker, Kubernetes or Grafana. Alerts and the dashboard are checked in test/broker.
//
// `make test-deploy` runs it, with the build tag deploy, as root, and in a network namespace of its own, so that
// the files keep their ports. It needs these Debian packages: buildah, curl, groff-base, iproute2, openssl,
// prometheus, qemu-user, rpm, runc, strace, systemd.
package deploy
