#!/bin/bash
# The container image's entry point. What it runs depends on the first argument:
#
#   flags or a configuration file     starts the server, as in the Redis image
#   an executable, such as sh         runs that executable
#   anything else, such as check      runs that vega-server subcommand
set -eu

if [[ $# == 0 || $1 == -* || $1 == *.conf ]]; then
	set -- redis-server "$@"
elif ! type -P "$1" >/dev/null; then
	set -- vega-server "$@"
fi

# The Valkey image appends VALKEY_EXTRA_FLAGS to the server's arguments. The variable often contains
# the password, so it must not be ignored.
if [[ ${1##*/} == @(vega|redis|valkey)-server && ( $# == 1 || $2 == -* || -f $2 ) ]]; then
	set -f
	# shellcheck disable=SC2086 # The variable must be split into words.
	set -- "$@" ${VALKEY_EXTRA_FLAGS-}
fi
exec "$@"
