#!/usr/bin/env bash
# Tests a release that includes the chart twice under different aliases, and checks that the
# recovery tools work in pods with little memory. Run it with `make test-kubernetes`. See common.sh
# for the environment variables.

# Release 0.3.0 had the last chart that ignored aliases. Upgrading from it must not rename a database.
FROM=491695903
# shellcheck source=test/kubernetes/common.sh
source "$(dirname "$0")/common.sh"

cache() { kubectl exec shop-vegadb-0 -- vega-client --timeout 5m "$@"; }
queue() { kubectl exec shop-queue-0 -- vega-client --timeout 5m "$@"; }
restarts() { kubectl get pod shop-queue-{0..2} -o jsonpath='{.items[*].status.containerStatuses[0].restartCount}'; }

# write_parent CHART ALIAS… writes a chart that depends on CHART once for each alias.
write_parent() {
	rm -rf "$work/shop"
	mkdir -p "$work/shop/charts"
	cp -r "$1" "$work/shop/charts"
	{
		printf 'apiVersion: v2\nname: shop\nversion: 1.0.0\ndependencies:\n'
		printf '  - {name: vegadb, version: "*", alias: %s}\n' "${@:2}"
	} >"$work/shop/Chart.yaml"
}
upgrade() { helm upgrade shop "$work/shop" --reset-then-reuse-values --wait --timeout 10m "$@" >/dev/null; }

step "install an alias with the chart of release 0.3.0"
write_parent "$old_chart" cache
helm install shop "$work/shop" --wait --timeout 10m \
	--set "cache.image.repository=${OLD_IMAGE:-$IMAGE},cache.replicaCount=1,cache.extraArgs={--eviction=allkeys-lru}" >/dev/null
cache SET page cached

step "upgrade it, and add a second alias"
write_parent $chart cache
rejected nameOverride=vegadb upgrade
rejected nameOverride=vegadb upgrade --set cache.fullnameOverride=shop-vegadb
upgrade --set "cache.nameOverride=vegadb,cache.image.repository=$IMAGE"
write_parent $chart cache queue
upgrade --values - <<END
queue:
  image: {repository: "$IMAGE"}
  auth: {existingSecret: shop-vegadb-auth} # shared, so that authentication does not hide misrouted clients
  resources: {limits: {memory: 256Mi}}
  commonLabels: {team: shop}
  networkPolicy: {enabled: true}
END
expect cached cache GET page
queue cluster status --wait --within 5m >/dev/null
for job in {1..20}; do queue --addr shop-queue:6379 RPUSH jobs "$job" >/dev/null; done
expect 20 queue LLEN jobs
expect 0 cache LLEN jobs

step "reach the admin port by its full name"
host=shop-queue-1.shop-queue-nodes.$namespace.svc.cluster.local
reply=$(kubectl exec shop-queue-0 -- bash -c \
	"exec 3<>/dev/tcp/$host/8343 && printf 'GET /metrics HTTP/1.0\r\nHost: $host\r\n\r\n' >&3 && cat <&3")
[[ $reply == "HTTP/1.0 401"* ]] || fail "the admin port replied $reply, want an authentication challenge"

step "read one key's history and undo a write in a nearly full pod"
fill='for i = 1, 1000 do redis.call("SET", ARGV[1] .. ":" .. i, string.rep("x", 1000)) end'
batches=0
while reply=$(queue EVAL "$fill" 0 "fill:$batches" 2>&1); do batches=$((batches + 1)); done
[[ $reply == *OOM* ]] || fail "filling the database failed: $reply"
queue EVAL 'for i = 1, 1000 do redis.call("DEL", "fill:0:" .. i, "fill:1:" .. i, "fill:2:" .. i) end' 0
queue SET price 100
moment=$(kubectl exec shop-queue-0 -- date -u +%FT%T.%3NZ)
queue SET price 1
for pod in shop-queue-{0..2}; do # one of them is the leader
	expect 100 kubectl exec "$pod" -- vega-client history price --at "$moment"
done
queue undo --key price --overwrite
expect 100 queue GET price
expect "0 0 0" restarts

step "undo a flush of $batches MB in a job"
keys=$(queue DBSIZE)
queue FLUSHALL
run_job undo shop-queue-undo FLAGS='--before last'
expect "$keys" queue DBSIZE
expect 20 queue LLEN jobs
expect "0 0 0" restarts
step "passed after $SECONDS s"
