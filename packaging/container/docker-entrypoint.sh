#!/bin/bash
# The entry point of the container image. It accepts three kinds of arguments:
#
#   flags or a configuration file     for the server, as in Redis's image
#   a program, such as sh             runs as it is
#   anything else, such as check      a command of vega-server
set -eu

if [[ $# == 0 || $1 == -* || $1 == *.conf ]]; then
	set -- redis-server "$@"
elif ! type -P "$1" >/dev/null; then
	set -- vega-server "$@"
fi

# Valkey's image appends this variable to the server's arguments. It often holds the password, so it must not be ignored.
if [[ ${1##*/} == @(vega|redis|valkey)-server && ( $# == 1 || $2 == -* || -f $2 ) ]]; then
	set -f
	# shellcheck disable=SC2086 # the variable holds several words
	set -- "$@" ${VALKEY_EXTRA_FLAGS-}
fi
exec "$@"
