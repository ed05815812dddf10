# redis-tools: --pipe, --scan, --bigkeys, --memkeys, --keystats, --latency, --stat, MONITOR, RESP3
# shellcheck shell=sh
cli="redis-cli -h $REDIS_HOST -p $REDIS_PORT"
. "$(dirname "$0")/check.sh"
. "$(dirname "$0")/modes.sh"
# shellcheck disable=SC2086 # $cli must be split into a command and its arguments.
shows keystats 'Keys sampled: 7' $cli --keystats
echo PASS
