#!/usr/bin/env bash
# Generates load for run.sh. It runs in a pod until /scratch/stop exists. `vega-client check`
# verifies that reads and writes are linearizable. At the same time, this script adds one document
# per second through the Service and checks that a search finds all of them. The argument is the
# name of the search index to create.
set -euo pipefail
index=$1
fail() { echo "FAIL: $*" >&2 && exit 1; }

# send retries a command for up to a minute, because a Service keeps routing connections to a dead
# machine for a while.
send() {
	local deadline=$((SECONDS + 60))
	until reply=$(vega-client --timeout 5s "$@" 2>&1); do
		echo "$(date +%T) retrying $*: $reply"
		[[ $reply != *INDEXING* ]] || fail "no replica had the index"
		((SECONDS < deadline)) || fail "$1 failed for a minute"
		sleep 1
	done
}

vega-client check --duration 0 --callers 2 --rate 20 &
checker=$!
vega-client FT.CREATE "$index" PREFIX 1 "$index:" SCHEMA text TEXT
count=0
until [[ -e /scratch/stop ]]; do
	count=$((count + 1))
	send HSET "$index:$count" text "hello $count"
	send FT.SEARCH "$index" hello LIMIT 0 0
	[[ $reply == "$count" ]] || fail "the search found $reply documents, want $count"
	echo $count >>/scratch/progress
	sleep 1
done
echo "all $count searches were correct"
kill -INT $checker
wait $checker
