#!/bin/bash
# In the container image, vega-server, redis-server, valkey-server and vega-router are links to this script. It runs the
# real program of the same name, but never as root. The entry point cannot ensure that, because many files replace it or
# start the server from a shell.
#
# The program runs as the owner of the data directory. So a volume of Redis or Valkey (user 999) or of VegaDB 0.1.0 (user
# 65532) keeps its owner.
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

# The arguments or a configuration file may name another directory. If they are wrong, the server reports that below.
dir=${VEGA_DATA_DIR:-/data}
starts_server=false
if [[ $name != vega-router && ( $# == 0 || $1 == -* || -f $1 ) ]]; then
	starts_server=true
	setting=$("$program" config "$@" </dev/null 2>/dev/null | sed -n '/^data-dir = /p')
	configured=$(sed 's/^data-dir = "\([^"]*\)".*/\1/' <<<"$setting")
	dir=${configured:-$dir}
	# Beside Redis's files, the server uses a subdirectory. It needs to read those files too.
	if [[ $dir == */vega-data ]] && on_volume "${dir%vega-data}"; then
		dir=${dir%vega-data}
	fi
	# The directory of Redis's setting dir must exist already, so that the server can refuse a misspelled name.
	if [[ $setting != *"flag of Redis" || ( $dir == */vega-data && -d ${dir%vega-data} ) ]]; then
		mkdir -p -- "$dir" 2>/dev/null || true # a server that needs the directory reports the error
	fi
fi

read -r uid gid < <(stat -L -c '%u %g' -- "$dir" 2>/dev/null || echo 0 0)
((uid != 0)) || uid=$default_id
((gid != 0)) || gid=$default_id
as_user=(setpriv --reuid "$uid" --regid "$gid" --clear-groups --no-new-privs)

if ! "${as_user[@]}" true 2>/dev/null; then
	echo "$name: VegaDB does not run as root, and this container is not allowed to change its user:" \
		"set the user to $uid (user: or runAsUser), or add the capabilities SETUID and SETGID" >&2
	exit 1
fi

# Docker creates the directory of a bind mount for root, and a Redis that a shell has started writes its files as root.
# Only a volume or an empty directory is changed, never the image's own files. A failure is not fatal, because the file
# may be a read-only mount that the server does not write.
if $starts_server && [[ -d $dir ]]; then
	dir=$(realpath -- "$dir")
	if on_volume "$dir" || [[ -z $(ls -A "$dir") ]]; then
		find "$dir" -xdev ! -uid "$uid" -exec chown --no-dereference "$uid:$gid" {} + || true
	fi
fi
exec "${as_user[@]}" "$program" "$@"
