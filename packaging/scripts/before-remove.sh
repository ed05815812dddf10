#!/bin/sh
# The deb and rpm run this script before they remove the package's files. It stops and disables the
# services, but keeps the data and the user that owns it.
set -e
# The script also runs during an upgrade. For a removal, dpkg passes "remove", and rpm passes the
# number of versions that will remain.
[ "$1" = remove ] || [ "$1" = 0 ] || exit 0
[ -z "${DPKG_ROOT:-}" ] && command -v systemctl >/dev/null || exit 0
# A masked or broken unit must not prevent the removal.
for unit in vega-backup.timer vega-backup.service vega-router.service vega-server.service; do
	systemctl --quiet --no-reload disable "$unit" || true
	if [ -d /run/systemd/system ]; then
		systemctl stop "$unit" || true
	fi
done
