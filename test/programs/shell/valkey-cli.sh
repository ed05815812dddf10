# valkey-tools: --pipe, --scan, --bigkeys, --memkeys, --latency, --stat, MONITOR, RESP3
# shellcheck shell=sh
cli="valkey-cli -h $REDIS_HOST -p $REDIS_PORT"
. "$(dirname "$0")/check.sh"
. "$(dirname "$0")/modes.sh"
echo PASS
