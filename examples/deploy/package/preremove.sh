#!/bin/sh
# dpkg says "remove" and rpm says 0 when this is no upgrade. The data and its user stay.
set -e
case $1 in
remove | 0) if [ -d /run/systemd/system ]; then systemctl disable --now millrace.service; fi ;;
esac
