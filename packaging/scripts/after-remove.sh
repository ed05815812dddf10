#!/bin/sh
# The deb and rpm run this script after they have removed or replaced the package's files. It also
# makes systemd load the old units after a rollback to a package that has no scripts.
set -e
if [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
