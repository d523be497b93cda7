#!/usr/bin/env bash
# secrets.sh DIR HOST... makes what secure.properties names: DIR/HOST is that broker's /etc/millrace.
# Run again, it renews the certificates (one year) and keeps the authority and all secrets.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: $0 DIR HOST..." >&2; exit 2; }
umask 077
mkdir -p "$1"
cd "$1"
shift

certificate() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc "$@"; }
if [ -e ca.crt ] && [ ! -e ca.key ]; then
	echo "$0: ca.crt is here without its ca.key: bring that back, or remove both to have all trust a new authority" >&2
	exit 1
fi
[ -e ca.key ] || certificate -days 3650 -subj "/CN=Millrace CA" -keyout ca.key -out ca.crt \
	-addext keyUsage=critical,keyCertSign,cRLSign
for secret in peer.secret admin.password operator.token monitor.token; do
	[ -e $secret ] || openssl rand -hex 32 >$secret
done
[ -e admin.tokens ] || printf 'admin operator %s\nread monitor %s\n' "$(<operator.token)" "$(<monitor.token)" >admin.tokens

for host; do
	kind=DNS
	if [[ $host =~ ^[0-9.]+$|: ]]; then kind=IP; fi
	mkdir -p "$host"
	certificate -days 365 -subj "/CN=${host:0:64}" -CA ca.crt -CAkey ca.key -keyout "$host/tls.key" -out "$host/tls.crt" \
		-addext "subjectAltName=$kind:$host" -addext basicConstraints=critical,CA:FALSE \
		-addext extendedKeyUsage=serverAuth,clientAuth
	cp ca.crt peer.secret admin.password admin.tokens "$host"
done
