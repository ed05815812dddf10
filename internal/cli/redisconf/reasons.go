package redisconf

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// This file classifies the Redis and Valkey configuration directives. For each directive that has
// no VegaDB equivalent, it provides the reason that is shown to the user, where "it" refers to the
// directive. Together, the lists also define which names count as directives, so that a misspelled
// name is reported rather than ignored.

const (
	useCluster = "nodes replicate with Raft: start them with join (docs/cluster.md)"
	useStderr  = "the log goes to standard error: let the service manager collect it"

	fixedBloomDefaults = "BF.ADD has fixed defaults: create other filters with BF.RESERVE"
)

// unsupported maps each directive that enables a feature missing from VegaDB to an explanation.
// Such a directive is accepted only if it turns the feature off. The map must not be modified.
var unsupported = map[string]string{
	"replicaof":             useCluster + "; vega-client follow copies a running Redis",
	"slaveof":               useCluster + "; vega-client follow copies a running Redis",
	"cluster-enabled":       useCluster,
	"min-replicas-to-write": useCluster + "; each write then waits for a majority",
	"min-slaves-to-write":   useCluster + "; each write then waits for a majority",
	"sentinel":              "every node acts as a sentinel: see the sentinel-names setting",
	"daemonize": "VegaDB stays in the foreground: remove the setting, " +
		"and use a service manager such as systemd",
	"logfile":        useStderr,
	"syslog-enabled": useStderr,
	"unixsocketgroup": "the socket belongs to the process's group, or to the directory's group " +
		"if its setgid bit is set",
	"enable-debug-command":       "the DEBUG command is not supported",
	"enable-module-command":      "VegaDB does not load modules",
	"import-mode":                "keys always expire; vega-client follow copies a running server",
	"cluster-slot-stats-enabled": "CLUSTER SLOT-STATS reports only key-count",
	"preload-file":               "start a new node with --import FILE instead",
	"tls-key-file-pass":          "the key must not be encrypted",
	"tls-ciphers":                "VegaDB uses Go's secure cipher suites",
	"tls-ciphersuites":           "VegaDB uses Go's secure cipher suites",
	"gopher-enabled":             "VegaDB does not support the Gopher protocol",
	"lua-enable-deprecated-api":  "scripts can use only the default Lua functions",
	"lua-enable-insecure-api":    "scripts can use only the default Lua functions",
	"search-ext-load":            "VegaDB does not load search extensions",
	"search-friso-ini":           "search does not support Chinese",
	"rdma-port":                  "VegaDB does not support RDMA",
	"mptcp":                      "there is no setting for Multipath TCP",
}

// unneeded lists the directives that serve no purpose in VegaDB, grouped by reason. A directive
// belongs here only if ignoring it neither exposes data nor changes what is stored, kept or deleted.
// The names are spelled out because a pattern such as append* would also match a misspelling of
// appendonly. The slice must not be modified.
var unneeded = []struct{ reason, names string }{
	{"it is for Redis's replication", `
		bind-source-addr dual-channel-replication-enabled masterauth masteruser min-replicas-max-lag
		min-slaves-max-lag primaryauth primaryuser propagation-error-behavior repl-backlog-size
		repl-backlog-ttl repl-compression repl-disable-tcp-nodelay repl-diskless-load repl-diskless-sync
		repl-diskless-sync-delay repl-diskless-sync-max-replicas repl-mptcp repl-ping-replica-period
		repl-ping-slave-period repl-rdb-channel repl-timeout replica-announce-ip replica-announce-port
		replica-announced replica-full-sync-buffer-limit replica-ignore-disk-write-errors
		replica-ignore-maxmemory replica-lazy-flush replica-priority replica-read-only
		replica-serve-stale-data shutdown-timeout slave-announce-ip slave-announce-port
		slave-ignore-maxmemory slave-lazy-flush slave-priority slave-read-only slave-serve-stale-data
		tls-client-cert-file tls-client-key-file tls-client-key-file-pass tls-expected-peer-name
		tls-replication`},
	{"it is for Redis Cluster", `
		cluster-allow-pubsubshard-when-down cluster-allow-reads-when-down
		cluster-allow-replica-migration cluster-announce-bus-port cluster-announce-client-ipv4
		cluster-announce-client-ipv6 cluster-announce-client-port cluster-announce-client-tls-port
		cluster-announce-hostname cluster-announce-human-nodename cluster-announce-ip
		cluster-announce-port cluster-announce-tls-port cluster-blacklist-ttl
		cluster-compatibility-sample-ratio cluster-config-file cluster-config-save-behavior
		cluster-databases cluster-link-sendbuf-limit cluster-manual-failover-timeout
		cluster-message-gossip-perc cluster-migration-barrier cluster-node-timeout cluster-ping-interval
		cluster-port cluster-preferred-endpoint-type cluster-replica-no-failover
		cluster-replica-validity-factor cluster-require-full-coverage cluster-slave-no-failover
		cluster-slave-validity-factor cluster-slot-migration-handoff-max-lag-bytes
		cluster-slot-migration-log-max-len cluster-slot-migration-max-archived-tasks
		cluster-slot-migration-sync-buffer-drain-timeout cluster-slot-migration-write-pause-timeout
		slot-migration-max-failover-repl-bytes tls-cluster`},
	{"VegaDB has its own log and snapshots", `
		aof-disable-auto-gc aof-load-broken aof-load-broken-max-size aof-load-corrupt-tail-max-size
		aof-load-truncated aof-rewrite-cpulist aof-rewrite-incremental-fsync aof-timestamp-enabled
		aof-use-rdb-preamble aof_rewrite_cpulist no-appendfsync-on-rewrite rdb-del-sync-files
		rdb-key-save-delay rdb-save-incremental-fsync rdb-version-check rdbchecksum rdbcompression
		bgsave-default-method forkless-infrastructure-enabled`},
	{"the log keeps every write, so a failed save does not stop writes", "stop-writes-on-bgsave-error"},
	{"it is for Redis's BACKUP command; vega-client backup replaces it", "backup-sealed-ttl backupdirname"},
	{"VegaDB limits its script cache itself", "maxmemory-scripts"},
	{"it is specific to the Redis process", `
		always-show-logo bgsave-cpulist bgsave_cpulist bio-cpulist bio_cpulist crash-log-enabled
		crash-memcheck-enabled disable-thp ignore-warnings log-timestamp-format oom-score-adj
		oom-score-adj-values pidfile proc-title-template server-cpulist server_cpulist set-proc-title
		socket-mark-id supervised syslog-facility syslog-ident`},
	{"the log does not contain values", "hide-user-data-from-log"},
	{"by default, most of the CPUs serve connections (io-threads)", `
		io-threads io-threads-always-active io-threads-do-reads`},
	{"a slow script does not block other clients", "busy-reply-threshold lua-time-limit"},
	{"the system limit applies (net.core.somaxconn)", "tcp-backlog"},
	{"buffer-limit bounds the memory of all clients", "maxmemory-clients"},
	{"CONFIG SET cannot change file paths", "enable-protected-configs"},
	{"VegaDB always identifies itself as Redis", "extended-redis-compatibility"},
	{"VegaDB's statistics are always on, and have fixed limits", `
		key-memory-histograms latency-tracking-info-percentiles slowlog-entry-max-argc
		slowlog-entry-max-string-len`},
	{"Go's defaults apply, and changed certificates are reloaded", `
		tls-auto-reload-interval tls-dh-params-file tls-prefer-server-ciphers tls-session-cache-size
		tls-session-cache-timeout tls-session-caching`},
	{"it is for debugging Redis", `
		debug-context enable-debug-assert key-load-delay loading-process-events-interval-bytes
		use-exit-on-panic watchdog-period`},
	{"the effects of scripts are always replicated", "lua-replicate-commands"},
	{"it tunes the search module's threads or data structures", `
		search-bg-index-sleep-gap search-conn-per-shard search-cursor-reply-threshold
		search-fork-gc-clean-threshold search-fork-gc-retry-interval search-fork-gc-run-interval
		search-fork-gc-sleep-before-exit search-gc-scan-size search-index-threads
		search-indexer-yield-every-ops search-io-threads search-max-doctablesize
		search-min-maintenance-workers search-min-operation-workers search-no-gc search-no-mem-pools
		search-partial-indexed-docs search-raw-docid-encoding search-threads
		search-tiered-hnsw-buffer-limit search-topology-validation-timeout search-union-iterator-heap
		search-vss-max-resize search-workers search-workers-priority-bias-threshold
		search.hnsw-block-size search.reader-threads search.utility-threads search.writer-threads`},
	{"search has its own limits, and returns an error rather than a partial result (docs/search.md)", `
		search-cursor-max-idle search-index-cursor-limit search-max-aggregate-results
		search-max-expansions search-max-prefix-expansions search-max-search-results search-on-oom
		search-on-timeout search-timeout`},
	{tuning, `
		active-defrag-cycle-max active-defrag-cycle-min active-defrag-cycle-us
		active-defrag-ignore-bytes active-defrag-max-scan-fields active-defrag-threshold-lower
		active-defrag-threshold-upper array-slice-size array-sparse-kmax array-sparse-kmin
		events-per-io-thread hash-seed jemalloc-bg-thread lazyexpire-nested-arbitrary-keys
		hash-max-template-entries hash-min-template-entries hash-rdb-load-max-template-entries
		hash-rdb-load-min-template-entries hash-rdb-load-template-disassembly-threshold
		list-max-ziplist-entries list-max-ziplist-value lookahead max-new-connections-per-cycle
		max-new-tls-connections-per-cycle maxmemory-eviction-tenacity min-io-threads-avoid-copy-reply
		min-string-size-avoid-copy-reply min-string-size-avoid-copy-reply-threaded
		prefetch-batch-max-size rdma-bind rdma-comp-vector rdma-completion-vector rdma-rx-size
		vset-force-single-threaded-execution`},
}

// searchDefaults holds the default values of the search module's directives that change which
// documents a query finds, or their order. No other value is accepted. The map must not be modified.
var searchDefaults = map[string]string{
	"search-default-dialect": "1",
	"search-default-scorer":  "BM25STD",
	"search-min-prefix":      "2",
	"search-min-stem-len":    "4",
}

// converted lists the directives that have dedicated conversion code.
const converted = `
	aclfile appenddirname appendfilename appendfsync appendonly availability-zone bf-error-rate
	bf-expansion-factor bf-initial-size bind client-output-buffer-limit databases dbfilename dir
	include loadmodule locale-collate loglevel port protected-mode rename-command requirepass save
	shutdown-on-sigint shutdown-on-sigterm stream-idmp-duration stream-idmp-maxsize
	stream-node-max-bytes stream-node-max-entries tls-auth-clients tls-auth-clients-user
	tls-ca-cert-dir tls-ca-cert-file tls-cert-file tls-key-file tls-port tls-protocols unixsocket user`

// harmless lists the unsupported directives that a server ignores with a warning instead of
// failing. Ignoring them affects neither data nor access control.
const harmless = "logfile syslog-enabled enable-debug-command enable-module-command mptcp cluster-slot-stats-enabled"

// severalValues lists the unneeded directives that do not take exactly one value.
const severalValues = `
	oom-score-adj-values latency-tracking-info-percentiles shutdown-on-sigint shutdown-on-sigterm
	ignore-warnings rdma-bind`

// listed reports whether name is one of the space-separated words in list.
func listed(list, name string) bool { return slices.Contains(strings.Fields(list), name) }

const (
	tuning  = "it tunes Redis's data structures or algorithms"
	unknown = "neither Redis nor Valkey has such a setting, as of Redis 8.8 and Valkey 9.1; " +
		"if it comes from a later version, remove it"
)

// explain returns the verdict and reason for a directive that does not map to any setting.
func explain(name string) (v Verdict, reason string) {
	if reason := unsupported[name]; reason != "" {
		return NotPossible, reason
	}
	if searchDefaults[name] != "" {
		return NotPossible, "it changes the results of searches, and VegaDB has no such setting: remove it"
	}
	for _, group := range unneeded {
		if listed(group.names, name) {
			return NotNeeded, group.reason
		}
	}
	if config.IsTuning(name) {
		return NotNeeded, tuning
	}
	return NotPossible, unknown
}

// isDirective reports whether name, which must be lowercase, is a Redis or Valkey directive.
func isDirective(name string) bool {
	_, reason := explain(name)
	return reason != unknown || listed(converted, name) || listed(sameMeaning, name)
}
