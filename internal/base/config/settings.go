package config

import (
	"math"
	"slices"
	"time"
)

// Group headings for --help and the documentation.
const (
	groupListen   = "Listening"
	groupData     = "Data and durability"
	groupLog      = "Log and snapshots"
	groupSecurity = "Security"
	groupLimits   = "Connections and limits"
	groupProcess  = "Process"
)

// headingMain is the heading of the settings in Table.Main.
const headingMain = "The settings that matter most"

const (
	maxSize     = math.MaxInt64
	maxDuration = 365 * 24 * time.Hour
)

// Settings returns the definitions of all server settings, in documentation order. To add a
// setting, add a row to one of these groups, a field to Server, and a default value to Default.
func Settings() []*Setting {
	return slices.Concat(
		group(groupListen, listenSettings), group(groupData, dataSettings),
		group(groupCluster, peerSettings), group(groupLog, logSettings),
		group(groupSecurity, userSettings), group(groupSecurity, securitySettings),
		group(groupLimits, limitSettings),
		group(groupProcess, commandLogSettings), group(groupProcess, processSettings),
	)
}

func listenSettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "addr", Example: "127.0.0.1:7000",
			Help: "address for clients; one port serves both the native protocol and RESP",
			Detail: "With port 0 the system chooses a free port. An address other than loopback needs " +
				"`users-file`, `requirepass`, `tls-client-ca`, `protected-mode no` or `allow-no-auth`.",
			value: stringValue{&c.Addr, "host:port"},
		},
		{
			Name: "redis-cluster-addr", Example: "127.0.0.1:7003",
			Help: "address for clients of Redis Cluster, which find the leaders themselves; none: no such port",
			Detail: "`auto` is the port of `addr` plus 3, if that is free. Users, TLS and limits are those of " +
				"`addr`.",
			value: stringValue{&c.RedisClusterAddr, "host:port"},
		},
		{
			Name: "proxy-timeout", Example: "30s", Runtime: true,
			Help: "timeout for a request that this node forwards to another one, including retries",
			Detail: "After a timeout, the outcome of a write is unknown. An election takes up to two seconds. " +
				"The time behind earlier requests that make progress does not count. " +
				"It also limits the wait for a leader on this node that makes no progress. " +
				"Raise the setting if a single script or command runs for seconds. " +
				"A lower value, and the wait for a leader on this node, take full effect only after a restart.",
			value: durationValue(&c.ProxyTimeout, 10*time.Millisecond, 10*time.Minute),
		},
		{
			Name: "unix-socket", Redis: "unixsocket", Example: "/run/vegadb/vega.sock",
			Help: "path of a Unix socket for clients on this machine; empty for none",
			Detail: "Users and limits apply, TLS does not: with `tls-client-ca` and no password, only " +
				"`unix-socket-mode` protects it.",
			value: stringValue{&c.UnixSocket, "file"},
		},
		{
			Name: "unix-socket-mode", Redis: "unixsocketperm", Example: "770",
			Help:  "permissions of unix-socket, as for chmod",
			value: modeValue{&c.UnixSocketMode},
		},
		{
			Name: "sentinel-names", Example: "mymaster,sessions", Runtime: true,
			Help: "names, separated by commas, under which clients of Redis Sentinel find this server",
			Detail: "See [Sentinel clients](redis-compatibility.md#sentinel-clients). Empty: `SENTINEL` is " +
				"refused.",
			value: stringValue{&c.SentinelNames, "name,…"},
		},
		{
			Name: "sentinel-addr", Example: "0.0.0.0:26379",
			Help: "address at which clients of Redis Sentinel find the master without a login; empty: no such port",
			Detail: "It serves [addresses and events](redis-compatibility.md#sentinels-without-a-password), " +
				"and no data. TLS is that of `addr`.",
			value: stringValue{&c.SentinelAddr, "host:port"},
		},
		{
			Name: "admin-addr", Example: "127.0.0.1:7001",
			Help:   "address for HTTP: health, metrics, statistics; empty for none",
			Detail: "The same rule as for `addr`. But `tls-client-ca` and `protected-mode` do not apply to this port.",
			value:  stringValue{&c.AdminAddr, "host:port"},
		},
		{
			Name: "admin-hosts", Example: "db1.example.com,vega",
			Help: "host names, separated by commas, that HTTP requests to admin-addr may use",
			Detail: "Other names are refused, to prevent DNS rebinding. IP addresses, `localhost` and the names " +
				"in `admin-addr`, `advertise-addr` and `advertise-peer-addr` are always allowed. `/healthz` " +
				"and `/readyz` allow all names.",
			value: stringValue{&c.AdminHosts, "name,…"},
		},
		{
			Name: "console", Example: ConsoleWrite, Runtime: true,
			Help: "what the console on admin-addr may do for its users: show statistics, read data, or everything",
			Detail: "The user's rights apply, too. Without `users-file`, everybody who can reach `admin-addr` is " +
				"an administrator; if `tls-client-ca` is set then, `none` applies.",
			value: enumValue{&c.Console, []string{ConsoleNone, ConsoleRead, ConsoleWrite}, nil},
		},
		{
			Name: "protected-mode", Example: "no",
			Help: "no: clients on other machines need no password while no password or users are set",
			Detail: "The container image sets `no`. Unlike `allow-no-auth`, it applies neither to other nodes " +
				"nor to `admin-addr`.",
			value: enumValue{&c.ProtectedMode, []string{"yes", "no"}, nil},
		},
		{
			Name: "image-ignore", Example: "REDIS_PASSWORD,/var/lib/redis",
			Help:   "variables and paths of other container images that must not stop the start",
			Detail: "See [coming from another image](replace-redis.md#coming-from-another-image).",
			value:  stringValue{&c.ImageIgnore, "names"},
		},
		{
			Name: "allow-no-auth", Example: "true",
			Help:   "allow access without a password from other machines",
			Detail: "They can then read and write everything, so use it only in a trusted network.",
			value:  boolValue{&c.AllowNoAuth},
		},
	}
}

func dataSettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "data-dir", Redis: "dir", Example: "/var/lib/vegadb",
			Help: "directory for the log and the snapshots; created if it does not exist",
			Detail: "Only one server at a time can use it. " +
				"See also [a directory that Redis has used](migrate.md#a-directory-that-redis-has-used).",
			value: stringValue{&c.DataDir, "dir"},
		},
		{
			Name: "in-memory", Example: "true",
			Help:  "store nothing on disk; all data is lost when the server stops",
			value: boolValue{&c.InMemory},
		},
		{
			Name: "fsync", Redis: "appendfsync", Example: FsyncEverySec,
			Help: "when writes reach the disk: before the reply, within a second, or when the system decides",
			Detail: "A power cut loses no acknowledged write with `always`, about a second with `everysec`, and " +
				"all that the system had not written with `never`. If only the process dies, no policy loses " +
				"a write.",
			value: enumValue{
				&c.Fsync, []string{FsyncAlways, FsyncEverySec, FsyncNever}, map[string]string{"no": FsyncNever},
			},
		},
		{
			Name: "partitions", Example: "16",
			Help: "number of partitions, without automatic splits; 0: the cluster decides",
			Detail: "Leave it out: the cluster then starts with one partition and [splits " +
				"it](maintenance.md#split-partitions). A cluster with replicas 1 cannot split, and starts with 16. " +
				"A standalone node keeps one partition on any machine; see [when it needs more](sizing.md#partitions). " +
				"The number cannot be changed later.",
			value: intValue(&c.Partitions, 0, 4096),
		},
		{
			Name: "memory-limit", Redis: "maxmemory", Example: "2GiB", Runtime: true,
			Help: "memory limit for data; above it writes fail and reads still work; 0 for none",
			Detail: "In a container or cgroup with a memory limit, the default is up to 75 % of that limit. " +
				"Elsewhere, the data may fill the machine's memory as far as [the memory " +
				"budget](sizing.md#the-memory-budget) allows. A limit below 1 MiB rejects all new data. " +
				"In a cluster, writes fail when any replica's node is above its limit.",
			value: sizeValue(&c.MemoryLimit, 1, maxSize).orZero("none"),
		},
		{
			Name: "eviction", Redis: "maxmemory-policy", Example: "allkeys-lru", Runtime: true,
			Help: "which keys to delete at the memory limit; with noeviction, writes fail instead",
			Detail: "`allkeys-…` chooses among all keys, `volatile-…` among those that expire. `lru`: unused for " +
				"longest; `lfu`: [used only once](decisions/0047-eviction-by-generations.md); `ttl`: next to " +
				"expire. In a cluster, set it on all nodes.",
			value: enumValue{&c.Eviction, EvictionPolicies(), nil},
		},
		{
			Name: "compression", Example: "true",
			Help:  "compress values in memory, which saves memory and costs CPU time",
			value: boolValue{&c.Compression},
		},
		{
			Name: "compression-dictionary", Example: "/etc/vegadb/values.dict",
			Help: "file from 'vega-client dictionary' that improves compression; turns compression on",
			Detail: "It is read at startup. If it is missing or corrupt, the node uses the copy in its data " +
				"directory. See [compression](compression.md).",
			value: stringValue{&c.Dictionary, "file"},
		},
		{
			Name: "keyspace-events", Redis: "notify-keyspace-events", Example: "KEA", Runtime: true,
			Help: "changes of keys that are published to subscribers, with Redis's letters",
			Detail: "`K`: in channels `__keyspace@0__:KEY`, `E`: in channels `__keyevent@0__:EVENT`, " +
				"then the classes of events: `g` (DEL, EXPIRE …), `$` (strings), `l`, `s`, `h`, " +
				"`z`, `t`, `x` (expired), `e` (evicted), or `A` for all of these; `n` (new keys), " +
				"`o` (overwritten keys), `c` (changed types), `m` (reads of absent keys). `S`, `T`, `I`, `V`: " +
				"in the channels `__subkey…`, with the fields of a hash. In a cluster, each node publishes the " +
				"changes of the keys of which it has a replica, to its own subscribers.",
			value: eventsValue{stringValue{&c.KeyspaceEvents, "letters"}},
		},
		{
			Name: "max-value-bytes", Redis: "proto-max-bulk-len", Example: "1MiB",
			Help: "largest value of one key",
			Detail: "It applies to a string, and to each element of a collection; a key may have 512 KiB. Each " +
				"node checks only its own clients' writes.",
			value: sizeValue(&c.MaxValueBytes, 1<<10, 512<<20),
		},
		{
			Name: "read-consistency", Example: "linearizable", Runtime: true,
			Help: "default consistency level of reads in a cluster",
			Detail: "See [the levels](consistency.md). A connection or a request may choose another one. `lease` " +
				"relies on clocks, and `linearizable` does not. A single node is always linearizable.",
			value: enumValue{&c.ReadConsistency, ReadLevels(), nil},
		},
		{
			Name: "read-max-age", Example: "200ms", Runtime: true,
			Help:  "default maximum age of the data for reads with level bounded",
			value: durationValue(&c.ReadMaxAge, time.Millisecond, time.Hour),
		},
		{
			Name: "sweep-budget", Example: "5ms",
			Help:   "time spent every 100 ms on removing expired keys from memory",
			Detail: "If many keys have expired or memory is full, it is at least 25ms. Clients never see an expired key.",
			value:  durationValue(&c.SweepBudget, 10*time.Microsecond, 50*time.Millisecond),
		},
	}
}

func peerSettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "peer-addr", Example: "127.0.0.1:8344",
			Help: "address for other nodes; auto: only if another setting needs it; none: single node without peers",
			Detail: "`auto` listens on loopback if `cluster-secret-file`, `peer-tls-cert`, `join` or " +
				"`advertise-peer-addr` is set. It takes the port of `addr` plus 2, or else any free port. " +
				"Peers need the secret, certificates or `allow-no-auth`. A node with `in-memory` has no " +
				"peers. A node with a peer address runs Raft even while it is alone, which costs more CPU.",
			value: stringValue{&c.PeerAddr, "host:port"},
		},
		{
			Name: "join", Example: "10.0.0.1:8344,10.0.0.2:8344",
			Help: "peer addresses of the cluster that a new node joins; may include its own",
			Detail: "All nodes can have the same list. If all are new, the first one creates the cluster. Later, " +
				"a node needs the list only if all its peers have changed their addresses.",
			value: stringValue{&c.Join, "host:port,…"},
		},
		{
			Name: "cluster-secret-file", Example: "/etc/vegadb/cluster.secret",
			Help: "file with the secret that all nodes of a cluster share; created if it does not exist",
			Detail: "It has 64 hexadecimal digits. A node with `join` needs a copy, which `vega-client cluster " +
				"token` prints. The secret [does not encrypt](security.md#who-is-a-peer).",
			value: stringValue{&c.ClusterSecretFile, "file"},
		},
		{
			Name: "advertise-addr", Example: "db1.example.com:8342",
			Help:  "address at which clients reach this node, if it differs from addr",
			value: stringValue{&c.AdvertiseAddr, "host:port"},
		},
		{
			Name: "advertise-redis-cluster-addr", Example: "db1.example.com:8345",
			Help:  "address at which clients reach redis-cluster-addr; default: its port on the host of advertise-addr",
			value: stringValue{&c.AdvertiseRedisClusterAddr, "host:port"},
		},
		{
			Name: "advertise-peer-addr", Example: "db1.example.com:8344",
			Help:  "address at which other nodes reach this node, if it differs from peer-addr",
			value: stringValue{&c.AdvertisePeerAddr, "host:port"},
		},
		{
			Name: "replicas", Example: "5",
			Help:   "replicas of each partition, when this node creates a cluster",
			Detail: "Later it is [a setting of the whole cluster](#settings-of-the-whole-cluster).",
			value:  intValue(&c.Replicas, 1, 9),
		},
		{
			Name: "name", Example: "db1",
			Help: "name of this node in status, events, logs and commands; default: the host name",
			Detail: "At most 64 letters, digits, `.`, `-` and `_`. " +
				"Nodes with the same name are shown with their client port (`db1:7012`), " +
				"or, if that is the same too, with the first digits of their id (`db1/3f2a`).",
			value: stringValue{&c.Name, "name"},
		},
		{
			Name: "zone", Example: "rack-4",
			Help:  "failure zone of this node, such as a rack; replicas are spread over zones",
			value: stringValue{&c.Zone, "name"},
		},
		{
			Name: "capacity", Example: "2",
			Help:  "weight of this node; a node with 2 gets twice as many replicas as a node with 1",
			value: intValue(&c.Capacity, 1, 1000),
		},
		{
			Name: "peer-tls-cert", Example: "/etc/vegadb/peer.crt",
			Help:   "PEM certificate chain of this node for its peers; reloaded when the file changes",
			Detail: "It must be valid for both server and client use. Nodes then use mutual TLS.",
			value:  stringValue{&c.PeerTLSCert, "file"},
		},
		{
			Name: "peer-tls-key", Example: "/etc/vegadb/peer.key",
			Help:  "PEM private key of peer-tls-cert",
			value: stringValue{&c.PeerTLSKey, "file"},
		},
		{
			Name: "peer-tls-ca", Example: "/etc/vegadb/peers-ca.crt",
			Help:  "PEM certificates of the CA that signs the certificates of all nodes",
			value: stringValue{&c.PeerTLSCA, "file"},
		},
	}
}

func logSettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "log-segment-bytes", Example: "256MiB",
			Help:   "size of one file of the log",
			Detail: "It is allocated in advance, and is larger if a value needs that.",
			value:  sizeValue(&c.LogSegmentBytes, 1<<20, 4<<30),
		},
		{
			Name: "log-queue-bytes", Example: "128MiB",
			Help:  "size of the queue of writes that wait for the disk; when it is full, writes get the error BUSY",
			value: sizeValue(&c.LogQueueBytes, 1<<20, 16<<30),
		},
		{
			Name: "snapshot-log-bytes", Example: "1GiB",
			Help:   "write snapshots when the log is larger than this and larger than the data",
			Detail: "A longer log needs more disk space and more time at the next start.",
			value:  sizeValue(&c.SnapshotLogBytes, 1<<20, maxSize),
		},
		{
			Name: "snapshot-keep", Example: "3",
			Help:   "number of snapshots to keep of each partition",
			Detail: "The server uses an older snapshot if the newest is damaged.",
			value:  intValue(&c.SnapshotKeep, 1, 100),
		},
		{
			Name: "snapshot-rate", Example: "50MiB",
			Help:  "rate limit for writing snapshots, in bytes per second; 0 for no limit",
			value: sizeValue(&c.SnapshotRate, 64<<10, maxSize).orZero("none"),
		},
		{
			Name: "history", Example: "24h",
			Help:   "how long to keep the committed changes on the disk; 0 to record none",
			Detail: "The change feed and undo read them, and get nothing older. Use the same value on all nodes.",
			value:  durationValue(&c.History, time.Minute, maxDuration).orZero("never"),
		},
		{
			Name: "history-disk-percent", Example: "10",
			Help: "share of the free disk space that the change log may use; the oldest changes go first",
			Detail: "The space of the change log itself counts as free, and that for the next snapshots does not. " +
				"What undo needs for the last minute may take up to seven eighths.",
			value: intValue(&c.HistoryDiskPercent, 1, 40),
		},
	}
}

func securitySettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "auth-failures-per-minute", Example: "5",
			Help:  "failed logins per minute from one address; then it must wait; 0 for no limit",
			value: intValue(&c.AuthFailuresPerMinute, 0, 1_000_000),
		},
		{
			Name: "tls-cert", Example: "/etc/vegadb/server.crt",
			Help:   "PEM certificate chain; turns on TLS for clients; reloaded when the file changes",
			Detail: "Connections without TLS are then rejected, unless `tls-optional` is set.",
			value:  stringValue{&c.TLSCert, "file"},
		},
		{
			Name: "tls-key", Example: "/etc/vegadb/server.key",
			Help:  "PEM private key of tls-cert",
			value: stringValue{&c.TLSKey, "file"},
		},
		{
			Name: "tls-optional", Example: "true",
			Help: "with tls-cert, also serve clients without TLS on the same ports",
			Detail: "Use it to [turn on TLS without an outage](security.md#turn-on-tls-without-an-outage). " +
				"It does not apply to `admin-addr` or `peer-addr`.",
			value: boolValue{&c.TLSOptional},
		},
		{
			Name: "tls-client-ca", Example: "/etc/vegadb/clients.crt",
			Help:  "PEM certificates of the CA that signs client certificates; clients then need one",
			value: stringValue{&c.TLSClientCA, "file"},
		},
		{
			Name: "tls-min-version", Example: "1.2",
			Help:  "minimum TLS version",
			value: enumValue{&c.TLSMinVersion, []string{"1.2", "1.3"}, nil},
		},
		{
			Name: "admin-tls", Example: "true",
			Help:   "serve HTTPS on the admin address, with tls-cert and tls-key",
			Detail: "It applies to health checks, too. Clients need no certificate.",
			value:  boolValue{&c.AdminTLS},
		},
		{
			Name: "debug-endpoints", Example: "true",
			Help:   "serve /debug/pprof on the admin address",
			Detail: "Profiles show memory contents and slow the server down.",
			value:  boolValue{&c.DebugEndpoints},
		},
	}
}

// DefaultTCPKeepalive is the default value of tcp-keepalive. It matches Redis's default.
const DefaultTCPKeepalive = 5 * time.Minute

func limitSettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "max-connections", Redis: "maxclients", Example: "500", Runtime: true,
			Help:   "maximum number of connections",
			Detail: "`ulimit -n` can allow fewer; the log says so at the start.",
			value:  intValue(&c.MaxConnections, 1, 10_000_000),
		},
		{
			Name: "max-connections-per-address", Example: "100", Runtime: true,
			Help:  "maximum number of connections from one address; 0 for no limit",
			value: intValue(&c.MaxConnectionsPerAddress, 0, 10_000_000),
		},
		{
			Name: "max-query-bytes", Redis: "client-query-buffer-limit", Example: "128MiB",
			Help:   "maximum size of one command with all its arguments",
			Detail: "At least `max-value-bytes` plus 64 KiB.",
			value:  sizeValue(&c.MaxQueryBytes, 64<<10, 2<<30),
		},
		{
			Name: "max-pipeline-bytes", Example: "16MiB",
			Help:   "maximum input of one connection that waits for earlier commands; above it: closed",
			Detail: "One command of up to `max-query-bytes` is not counted.",
			value:  sizeValue(&c.MaxPipelineBytes, 64<<10, 2<<30),
		},
		{
			Name: "output-limit", Example: "32MiB", Runtime: true,
			Help:   "maximum size of unsent replies of one connection; above it: closed",
			Detail: "A client that reads slowly, or only after a short pipeline, is slowed down instead.",
			value:  sizeValue(&c.OutputLimit, 64<<10, maxSize),
		},
		{
			Name: "buffer-limit", Example: "2GiB", Runtime: true,
			Help: "memory for the requests, replies and scripts of all connections together",
			Detail: "At least `output-limit`, and four times `max-value-bytes`. When it is used up, " +
				"large replies wait, large requests get errors, and small requests continue.",
			value: sizeValue(&c.BufferLimit, 1<<20, maxSize),
		},
		{
			Name: "work-limit", Example: "500000000", Runtime: true,
			Help: "elements that one command, or the writes of one transaction or script, may visit",
			Detail: "Above it, a command fails and changes nothing. A union of 30 sets with a million members " +
				"each visits 30 million, and other writes to the partition wait meanwhile.",
			value: intValue(&c.WorkLimit, 1000, math.MaxInt32),
		},
		{
			Name: "bulk-timeout", Example: "5m", Runtime: true,
			Help: "the most extra time for a script or transaction that works through much data",
			Detail: "It earns about a second for each MiB that it uses, in addition to `proxy-timeout` and to " +
				"the five seconds for which other writes to its keys wait.",
			value: durationValue(&c.BulkTimeout, 0, 10*time.Minute),
		},
		{
			Name: "handshake-timeout", Example: "10s", Runtime: true,
			Help:  "timeout for the TLS and native handshakes and, with a users file, for the login",
			value: durationValue(&c.HandshakeTimeout, 100*time.Millisecond, maxDuration),
		},
		{
			Name: "frame-timeout", Example: "1m", Runtime: true,
			Help:  "timeout for receiving one complete command, from its first byte",
			value: durationValue(&c.FrameTimeout, 100*time.Millisecond, maxDuration),
		},
		{
			Name: "write-timeout", Example: "10s", Runtime: true,
			Help:  "timeout for a client that does not read its replies",
			value: durationValue(&c.WriteTimeout, 100*time.Millisecond, maxDuration),
		},
		{
			Name: "idle-timeout", Redis: "timeout", Example: "5m", Runtime: true,
			Help:  "timeout for a connection without commands; 0 for never",
			value: durationValue(&c.IdleTimeout, time.Second, maxDuration).orZero("never"),
		},
		{
			Name: "tcp-keepalive", Example: "1m", Runtime: true, Redis: "tcp-keepalive",
			Help:   "idle time after which the system checks that a client is still there; 0 for never",
			Detail: "A change applies to new connections.",
			value:  durationValue(&c.TCPKeepalive, time.Second, 9*time.Hour).orZero("never"),
		},
	}
}

func processSettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "busy-reply-threshold", Redis: "lua-time-limit", Example: "5000", Runtime: true,
			Help: "milliseconds of a script after which the node's RESP clients get BUSY; 0 for never",
			Detail: "A slow script blocks no other command. " +
				"Set this only for programs that notice such a script by the error BUSY, as with Redis.",
			value: intValue(&c.BusyAfter, 0, 1<<30),
		},
		{
			Name: "io-threads", Redis: "io-threads", Example: "4",
			Help:  "number of event loops for connections; 0 for half the number of CPUs",
			value: intValue(&c.IOThreads, 0, 1024),
		},
		{
			Name: "log-format", Example: "json",
			Help: "format of the log on standard error",
			value: enumValue{
				&c.LogFormat, []string{"text", "json"}, map[string]string{"legacy": "text", "logfmt": "text"},
			},
		},
		{
			Name: "otlp-endpoint", Example: "http://127.0.0.1:4318",
			Help: "OpenTelemetry collector that gets traces; empty for none",
			Detail: "Commands that take 100 ms or more become spans, and those that a " +
				"client traces ([how](monitoring.md#traces)). Metrics are at `/metrics`.",
			value: stringValue{&c.OTLPEndpoint, "url"},
		},
		{
			Name: "trace-every", Example: "10000",
			Help:  "with otlp-endpoint: also trace one in this number of commands; 0 for none",
			value: intValue(&c.TraceEvery, 0, 1<<30),
		},
		{
			Name: "log-level", Example: "debug", Runtime: true,
			Help:  "minimum level of messages in the log",
			value: enumValue{&c.LogLevel, []string{"debug", "info", "warn", "error"}, nil},
		},
		{
			Name: "shutdown-timeout", Example: "3s",
			Help:   "time that running commands have to finish after SIGTERM",
			Detail: "Connections that are still busy are then closed. The log is flushed in any case.",
			value:  durationValue(&c.ShutdownTimeout, 100*time.Millisecond, 10*time.Minute),
		},
	}
}
