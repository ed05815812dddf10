#!/usr/bin/env bash
# The load of run.sh, which runs in a pod until /scratch/stop exists. `vega-client check` verifies that reads and writes
# are linearizable. Meanwhile this script adds a document every second through the Service, and a search must count them all.
# The argument is the name of a new search index.
set -euo pipefail
index=$1
fail() { echo "FAIL: $*" >&2 && exit 1; }

# send repeats a command for up to a minute, because a Service keeps sending connections to a dead machine for a while.
send() {
	local deadline=$((SECONDS + 60))
	until reply=$(vega-client --timeout 5s "$@" 2>&1); do
		echo "$(date +%T) repeating $*: $reply"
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
