#!/bin/bash
# Installs foreign Kafka clients below .cache/ and runs them against a fresh broker.
#   run.sh                          bin/millrace, all clients; the essential ones on epoll again
#   run.sh -only kafka-python,kcat  some clients
#   run.sh -only security           TLS, SASL and ACLs; security/sarama: one client of it
#   run.sh -broker kafka            a real Apache Kafka: the oracle for the suites themselves
#   run.sh -broker cluster          three brokers that are restarted in turn; kafka-cluster: three of Kafka
#   run.sh -broker cluster -unaided                the same, and no client is helped over the restarts
#   run.sh -broker 'CMD {port} {data} {admin}'    any other broker
#   run.sh -bootstrap HOST:PORT     a broker that already runs
set -euo pipefail
cd "$(dirname "$0")/../.."
case " $* ${BROKER:-}" in
*" kafka" | *" kafka "* | *cluster*) [ -n "${NOBUILD:-}" ] || make -s build ;; # our tools are run against it, too
*-broker*|*-bootstrap*) ;;
*) [ -n "${BOOTSTRAP:-}${BROKER:-}" ] || [ -n "${NOBUILD:-}" ] || make -s build ;;
esac
export GOFLAGS='-trimpath -ldflags=-checklinkname=0'
mkdir -p .cache/compat
go build -o .cache/compat/runner ./test/compat/runner
exec .cache/compat/runner "$@"
