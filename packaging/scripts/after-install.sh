#!/bin/sh
# The deb and rpm run this script after an installation or upgrade. It neither starts nor restarts
# a service, because the nodes of a cluster must be restarted one at a time.
set -e
# In another root directory, or without systemd, the user is created when systemd first boots.
[ -z "${DPKG_ROOT:-}" ] || exit 0
if command -v systemd-sysusers >/dev/null; then
	systemd-sysusers vegadb.conf
fi
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
