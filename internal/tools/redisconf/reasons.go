package redisconf

import (
	"path"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

const (
	useCluster = "nodes replicate with Raft: start them with join (docs/cluster.md)"
	useStderr  = "the log goes to standard error: let the service manager keep it"

	fixedBloomDefaults = "BF.ADD has fixed defaults: create other filters with BF.RESERVE"
)

// withoutCounterpart has the directives that do something which VegaDB cannot, unless they are off. Read only.
var withoutCounterpart = map[string]string{
	"replicaof":                  useCluster + "; vega-client follow copies a running Redis",
	"slaveof":                    useCluster + "; vega-client follow copies a running Redis",
	"cluster-enabled":            useCluster,
	"min-replicas-to-write":      useCluster + "; each write then waits for a majority",
	"min-slaves-to-write":        useCluster + "; each write then waits for a majority",
	"sentinel":                   "every node answers as a sentinel: see the setting sentinel-names",
	"daemonize":                  "VegaDB stays in the foreground: use a service manager, such as systemd",
	"logfile":                    useStderr,
	"syslog-enabled":             useStderr,
	"unixsocketgroup":            "the socket has the group of the process, or of a directory with the setgid bit",
	"enable-debug-command":       "there is no DEBUG",
	"enable-module-command":      "VegaDB loads no modules",
	"import-mode":                "keys always expire; vega-client follow copies a running server",
	"cluster-slot-stats-enabled": "CLUSTER SLOT-STATS has only key-count",
	"tls-key-file-pass":          "the key must not be encrypted",
	"tls-ciphers":                "VegaDB uses the secure ciphers of Go",
	"tls-ciphersuites":           "VegaDB uses the secure ciphers of Go",
	"rdma-port":                  "VegaDB has no RDMA",
	"mptcp":                      "there is no setting for Multipath TCP",
}

// unneeded has patterns for the directives that have no purpose here. The first match counts. Read only.
var unneeded = []struct{ patterns, reason string }{
	{"repl-* replica-* slave-* master* primary* min-replicas-* min-slaves-* dual-channel-* propagation-* " +
		"tls-replication tls-client-* bind-source-addr shutdown-timeout", "it is for Redis's replication"},
	{"cluster-* tls-cluster slot-migration-*", "it is for Redis Cluster"},
	{"aof* append* auto-aof-* no-appendfsync-on-rewrite rdb* dbfilename shutdown-on-* stop-writes-*",
		"VegaDB has its own log and snapshots"},
	{"pidfile supervised always-show-logo set-proc-title proc-title-template oom-score-* *cpulist disable-thp " +
		"syslog-* log-timestamp-format crash-* ignore-warnings socket-mark-id", "it is for the process of Redis"},
	{"hide-user-data-from-log", "the log has no values"},
	{"io-threads*", "by default, half of the CPUs serve connections (io-threads)"},
	{"busy-reply-threshold lua-time-limit", "a slow script blocks no other client"},
	{"tcp-backlog", "the limit of the system applies (net.core.somaxconn)"},
	{"maxmemory-clients", "buffer-limit bounds the memory of all clients"},
	{"enable-protected-configs", "CONFIG SET cannot change the paths of files"},
	{"extended-redis-compatibility", "VegaDB always answers as Redis"},
	{"locale-collate", "SORT compares bytes"},
	{"latency-* slowlog-entry-* key-memory-histograms", "VegaDB's statistics are always on, and have fixed limits"},
	{"tls-session-* tls-prefer-server-ciphers tls-dh-params-file tls-auto-reload-interval",
		"Go's defaults apply, and changed certificates are reloaded"},
	{"active-defrag-* jemalloc-* lazyfree-* maxmemory-eviction-tenacity hash-seed lookahead prefetch-* max-new-* " +
		"list-max-* array-* vset-* rdma-*", tuning},
}

const tuning = "it tunes the data structures or algorithms of Redis"

// explain returns the verdict for a directive that sets nothing.
func explain(name string) (v Verdict, reason string) {
	if reason := withoutCounterpart[name]; reason != "" {
		return NotPossible, reason
	}
	for _, group := range unneeded {
		for pattern := range strings.FieldsSeq(group.patterns) {
			if matches, _ := path.Match(pattern, name); matches {
				return NotNeeded, group.reason
			}
		}
	}
	if config.IsTuning(name) {
		return NotNeeded, tuning
	}
	return NotPossible, "VegaDB has no such setting"
}
