#!/bin/bash
# Runs Apache Kafka's own integration tests, as Maven Central has them, against bin/millrace.
#   run.sh                   all, but for those of known.txt
#   run.sh CLASS [METHOD]    those that these regexes find, in the full name of the class and in class.method
#   KNOWN=1 run.sh …         those of known.txt, too
#   KAFKA=1 run.sh …         against the Kafka that the tests bring along: is a test right at all?
#   JOBS=6                   classes at a time
# A test has passed, has failed, was flaky (it passed the second time), skipped itself, is known, or wants something
# from inside a Kafka (Inside.java). The crash of a broker counts as a failure.
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$PWD/.cache/upstream
if ! cmp -s test/upstream/pom.xml "$work/lib/pom.xml"; then
	rm -rf "$work/lib"
	mvn -q -B -f test/upstream/pom.xml dependency:copy-dependencies -DoutputDirectory="$work/lib"
	cp test/upstream/pom.xml "$work/lib/"
fi
rm -rf "$work"/{classes,logs,scratch*}
mkdir -p "$work/logs"
javac -proc:none -nowarn -d "$work/classes" -cp "$work/lib/*" test/upstream/*.java
(cd "$work/classes" && jar xf ../lib/connect-runtime-*-test.jar test-plugins) # they are read as directories
[ -z "${KAFKA:-}" ] || rm -r "$work"/classes/{kafka,org/apache/kafka/common}
exec java -Djobs="${JOBS:-6}" -cp "$work/classes:$work/lib/*" millrace.Suites "$@"
