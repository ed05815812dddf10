#!/bin/bash
# Drops root privileges before running a VegaDB binary. In the container image, vega-server,
# redis-server, valkey-server and vega-router are symlinks to this script, which runs the real
# binary of the same name. The entry point cannot do this job, because many deployments override the
# entry point or start the server from a shell.
#
# The binary runs as the owner of the data directory, so a volume created by Redis or Valkey (user
# 999) or by VegaDB 0.1.0 (user 65532) keeps its owner.
set -eu
name=${0##*/}
program=/usr/local/libexec/$name
default_id=999

if ((EUID != 0)); then
	exec "$program" "$@"
fi

on_volume() {
	[[ $(findmnt --noheadings --output TARGET --target "$1") == /?* ]]
}

# Find the data directory, which depends on the arguments, a configuration file and the working
# directory. Errors are ignored here because the server reports them when it starts.
dir=${VEGA_DATA_DIR:-/data}
starts_server=false
if [[ $name != vega-router && ( $# == 0 || $1 == -* || -f $1 ) ]]; then
	starts_server=true
	setting=$("$program" config "$@" </dev/null 2>/dev/null | sed -n '/^data-dir = /p')
	# If the settings are valid only with an explicit directory, two directories hold data. Report
	# that now, because the server's user may be unable to read one of them.
	if [[ -z $setting ]] && VEGA_DATA_DIR=$dir "$program" config "$@" </dev/null &>/dev/null; then
		"$program" config "$@" </dev/null >/dev/null
	fi
	# shellcheck disable=SC2001 # Parameter expansion does not support capture groups.
	configured=$(sed 's/^data-dir = "\([^"]*\)".*/\1/' <<<"$setting")
	dir=${configured:-$dir}
	# If the volume contains Redis's files, the server stores its data in a subdirectory. Use the
	# parent directory, because the server must also be able to read those files.
	if [[ $dir == */vega-data ]] && on_volume "${dir%vega-data}"; then
		dir=${dir%vega-data}
	fi
	# Do not create a directory named by Redis's dir setting. It must already exist, so that the server
	# can reject a misspelled path.
	if [[ $setting != *"flag of Redis" || ( $dir == */vega-data && -d ${dir%vega-data} ) ]]; then
		mkdir -p -- "$dir" 2>/dev/null || true # the server reports the error if it needs the directory
	fi
fi

read -r uid gid < <(stat -L -c '%u %g' -- "$dir" 2>/dev/null || echo 0 0)
((uid != 0)) || uid=$default_id
((gid != 0)) || gid=$default_id
as_user=(setpriv --reuid "$uid" --regid "$gid" --clear-groups --no-new-privs)

if ! "${as_user[@]}" true 2>/dev/null; then
	echo "$name: VegaDB does not run as root, and this container is not allowed to change its user:" \
		"set the user to $uid (user: or runAsUser), or add the SETUID and SETGID capabilities" >&2
	exit 1
fi

# Fix file ownership. Docker creates a missing bind mount directory as root, and Redis writes its
# files as root if it was started from a shell. Only volumes and empty directories are changed,
# never the image's own files. Failures are ignored, because a file may be a read-only mount that
# the server never writes to.
if $starts_server && [[ -d $dir ]]; then
	dir=$(realpath -- "$dir")
	if on_volume "$dir" || [[ -z $(ls -A "$dir") ]]; then
		find "$dir" -xdev ! -uid "$uid" -exec chown --no-dereference "$uid:$gid" {} + || true
	fi
fi
exec "${as_user[@]}" "$program" "$@"
