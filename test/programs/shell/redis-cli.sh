# redis-tools: --pipe, --scan, --bigkeys, --memkeys, --keystats, --latency, --stat, MONITOR, RESP3
cli="redis-cli -h $REDIS_HOST -p $REDIS_PORT"
. "$(dirname "$0")/check.sh"
. "$(dirname "$0")/modes.sh"
shows keystats 'Keys sampled: 7' $cli --keystats
echo PASS
