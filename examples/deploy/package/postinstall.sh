#!/bin/sh
# The broker is not started, since its first start fixes its identity, and not restarted, since the brokers of a
# cluster have to take turns.
set -e
systemd-sysusers millrace.conf
# Settings may hold passwords. The group does not exist before this script.
chgrp millrace /etc/millrace
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
