package config

import (
	"math"
	"slices"
	"time"
)

// This file defines most of vega-server's settings. Each function below returns one group of rows,
// whose values point at fields of the given Server. The flags, environment variables, CONFIG GET
// and CONFIG SET, and the reference documentation are all generated from these rows; see SettingOf
// for the meaning of each field.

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
			Help: "Address for client connections. It serves both the native protocol and RESP",
			Detail: "Use port 0 to let the system choose a free port. Listening on a non-loopback address " +
				"requires `users-file`, `requirepass`, `tls-client-ca`, `protected-mode no` or `allow-no-auth`.",
			value: stringValue{&c.Addr, "host:port"},
		},
		{
			Name: "tls-addr", Example: "127.0.0.1:7005",
			Help: "Second address for clients, which requires TLS. If it is set, addr does not use TLS",
			Detail: "It requires `tls-cert`, and corresponds to Redis's `tls-port` when `port` is not 0. See " +
				"[a TLS port beside a plain port](acl.md#a-tls-port-beside-a-plain-port).",
			value: stringValue{&c.TLSAddr, "host:port"},
		},
		{
			Name: "redis-cluster-addr", Example: "127.0.0.1:7003",
			Help: "Address for Redis Cluster clients, which connect to leaders directly. Use none to disable it",
			Detail: "`auto` uses the port of `addr` plus 3, if that port is free. The same users, TLS " +
				"settings and limits apply as on `addr`.",
			value: stringValue{&c.RedisClusterAddr, "host:port"},
		},
		{
			Name: "proxy-timeout", Example: "30s", Runtime: true,
			Help: "Timeout, including retries, for a request that this node forwards to another node",
			Detail: "If a write times out, its outcome is unknown. Allow for leader elections, which take " +
				"up to two seconds, and raise the timeout if a single script or command runs for several " +
				"seconds. Time spent queued behind earlier requests does not count while those requests " +
				"are making progress. The timeout also limits how long a request waits for a stalled " +
				"leader on this node. Lowering the value, or changing that wait, takes full effect only " +
				"after a restart.",
			value: durationValue(&c.ProxyTimeout, 10*time.Millisecond, 10*time.Minute),
		},
		{
			Name: "unix-socket", Redis: "unixsocket", Example: "/run/vegadb/vega.sock",
			Help: "Path of a Unix socket for local clients. Leave it empty to disable the socket",
			Detail: "Users and limits apply to the socket, but TLS does not. If you rely on " +
				"`tls-client-ca` instead of passwords, the socket is protected only by `unix-socket-mode`.",
			value: stringValue{&c.UnixSocket, "file"},
		},
		{
			Name: "unix-socket-mode", Redis: "unixsocketperm", Example: "770",
			Help:  "File permissions for unix-socket, in the octal form used by chmod",
			value: modeValue{&c.UnixSocketMode},
		},
		{
			Name: "sentinel-names", Example: "mymaster,sessions", Runtime: true,
			Help: "Comma-separated master names that Redis Sentinel clients can use to find this server",
			Detail: "If the list is empty, the `SENTINEL` command is rejected. See [Sentinel " +
				"clients](redis-compatibility.md#sentinel-clients).",
			value: stringValue{&c.SentinelNames, "name,…"},
		},
		{
			Name: "sentinel-addr", Example: "0.0.0.0:26379",
			Help: "Address where Redis Sentinel clients can find the master without logging in. Leave it " +
				"empty to disable it",
			Detail: "This port serves only [addresses and " +
				"events](redis-compatibility.md#sentinels-without-a-password), never data. It uses the " +
				"same TLS settings as `addr`.",
			value: stringValue{&c.SentinelAddr, "host:port"},
		},
		{
			Name: "admin-addr", Example: "127.0.0.1:7001",
			Help: `HTTP address for health checks, metrics and statistics. Use "" to disable it`,
			Detail: "As with `addr`, a non-loopback address requires passwords or `allow-no-auth`. " +
				"`tls-client-ca` and `protected-mode` do not replace them on this port.",
			value: stringValue{&c.AdminAddr, "host:port"},
		},
		{
			Name: "admin-hosts", Example: "db1.example.com,vega",
			Help: "Comma-separated host names that HTTP requests to admin-addr are allowed to use",
			Detail: "Requests for other host names are rejected to prevent DNS rebinding. IP addresses, " +
				"`localhost`, and the hosts in `admin-addr`, `advertise-addr` and `advertise-peer-addr` " +
				"are always allowed. `/healthz` and `/readyz` accept any host name.",
			value: stringValue{&c.AdminHosts, "name,…"},
		},
		{
			Name: "console", Example: ConsoleWrite, Runtime: true,
			Help: "Access level of the web console: none shows only statistics, read adds data, write allows changes",
			Detail: "The console is served on `admin-addr`, and each user's ACL permissions also apply. " +
				"Without `users-file`, anyone who can reach `admin-addr` is an administrator. In that " +
				"case, setting `tls-client-ca` restricts the console to `none`.",
			value: enumValue{&c.Console, []string{ConsoleNone, ConsoleRead, ConsoleWrite}, nil},
		},
		{
			Name: "protected-mode", Example: "no",
			Help: "Set to no to let remote clients connect without a password while no password or users are set",
			Detail: "The container image sets it to `no`. Unlike `allow-no-auth`, it does not affect " +
				"`admin-addr` or connections from other nodes.",
			value: enumValue{&c.ProtectedMode, []string{"yes", "no"}, nil},
		},
		{
			Name: "image-ignore", Example: "REDIS_PASSWORD,/var/lib/redis",
			Help:   "Environment variables and paths from other container images that should not prevent startup",
			Detail: "See [migrating from another image](replace-redis.md#coming-from-another-image).",
			value:  stringValue{&c.ImageIgnore, "names"},
		},
		{
			Name: "allow-no-auth", Example: "true",
			Help: "Allow other machines to connect without a password",
			Detail: "Anyone who can reach the server can then read and write all data, so use this only on " +
				"a trusted network.",
			value: boolValue{&c.AllowNoAuth},
		},
	}
}

func dataSettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "data-dir", Redis: "dir", Example: "/var/lib/vegadb",
			Help: "Directory for the log and snapshots. It is created if it does not exist",
			Detail: "Only one server can use the directory at a time. See also [reusing a Redis data " +
				"directory](migrate.md#a-directory-that-redis-has-used).",
			value: stringValue{&c.DataDir, "dir"},
		},
		{
			Name: "in-memory", Example: "true",
			Help:  "Keep data only in memory. All data is lost when the server stops",
			value: boolValue{&c.InMemory},
		},
		{
			Name: "fsync", Redis: "appendfsync", Example: FsyncEverySec,
			Help: "When to sync writes to disk: before replying, once per second, or when the OS decides",
			Detail: "In a power failure, `always` loses no acknowledged writes, `everysec` loses about one " +
				"second of writes, and `never` loses everything that the operating system had not yet " +
				"written. If only the process crashes, no writes are lost under any policy.",
			value: enumValue{
				&c.Fsync, []string{FsyncAlways, FsyncEverySec, FsyncNever}, map[string]string{"no": FsyncNever},
			},
		},
		{
			Name: "partitions", Example: "16",
			Help: "Fixed number of partitions, which disables automatic splits. Use 0 to let the cluster decide",
			Detail: "You can usually leave this unset. The cluster then starts with one partition and " +
				"[splits it automatically](scaling.md#split-partitions). A cluster with `replicas` set " +
				"to 1 cannot split, so it starts with 16 partitions. A standalone node keeps one partition " +
				"regardless of machine size; see [when it needs more](sizing.md#partitions). The setting " +
				"cannot be changed later.",
			value: intValue(&c.Partitions, 0, 4096),
		},
		{
			Name: "memory-limit", Redis: "maxmemory", Example: "2GiB", Runtime: true,
			Help: "Memory limit for stored data. Above it, writes fail but reads still work. Use 0 for no limit",
			Detail: "In a container or cgroup with a memory limit, the default is up to 75% of that limit. " +
				"Otherwise, the data may use as much of the machine's memory as [the memory " +
				"budget](sizing.md#the-memory-budget) allows. With a limit below 1 MiB, all new data is " +
				"rejected. In a cluster, a write fails if any node that holds a replica of its partition " +
				"is over its limit.",
			value: sizeValue(&c.MemoryLimit, 1, maxSize).orZero("none"),
		},
		{
			Name: "eviction", Redis: "maxmemory-policy", Example: "allkeys-lru", Runtime: true,
			Help: "Which keys to evict at the memory limit. With noeviction, writes fail instead",
			Detail: "The `allkeys-…` policies can evict any key, and the `volatile-…` policies evict only " +
				"keys that have an expiration time. `lru` prefers the least recently used keys, `lfu` " +
				"prefers keys that were [used only once](design/memory.md#eviction), and " +
				"`ttl` prefers the keys that expire soonest. In a cluster, set the policy on every node.",
			value: enumValue{&c.Eviction, EvictionPolicies(), nil},
		},
		{
			Name: "compression", Example: "true",
			Help:  "Compress stored values, which saves memory at the cost of CPU time",
			value: boolValue{&c.Compression},
		},
		{
			Name: "compression-dictionary", Example: "/etc/vegadb/values.dict",
			Help: "Dictionary file created by 'vega-client dictionary' to improve compression. Setting it " +
				"enables compression",
			Detail: "The file is read at startup. If it is missing or corrupt, the node uses the copy in " +
				"its data directory. See [compression](compression.md).",
			value: stringValue{&c.Dictionary, "file"},
		},
		{
			Name: "keyspace-events", Redis: "notify-keyspace-events", Example: "KEA", Runtime: true,
			Help: "Which keyspace notifications to publish, using the same letters as Redis",
			Detail: "`K` publishes to `__keyspace@0__:KEY` channels, and `E` publishes to " +
				"`__keyevent@0__:EVENT` channels. The event classes are `g` (generic commands such as DEL " +
				"and EXPIRE), `$` (strings), `l` (lists), `s` (sets), `h` (hashes), `z` (sorted sets), `t` " +
				"(streams), `x` (expired keys) and `e` (evicted keys), or `A` for all of these. You can " +
				"also add `n` (new keys), `o` (overwritten keys), `c` (type changes) and `m` (key misses). " +
				"`S`, `T`, `I` and `V` publish to the `__subkey…` channels, which include hash fields. In " +
				"a cluster, subscribers receive the events of all keys, except at the Redis Cluster port.",
			value: eventsValue{stringValue{&c.KeyspaceEvents, "letters"}},
		},
		{
			Name: "databases", Redis: "databases", Example: "4096", Runtime: true,
			Help: "Number of databases that clients can select",
			Detail: "A number from 1 to 15 counts as 16, and unused databases need no memory. " +
				"The number can only be raised while the server is running. " +
				"A standalone node that restarts with a lower number keeps as many databases as " +
				"its keys need, and a cluster keeps the highest number that any node has asked for. See " +
				"[Databases](redis-compatibility.md#databases).",
			value: databasesValue(&c.Databases),
		},
		{
			Name: "max-value-bytes", Redis: "proto-max-bulk-len", Example: "1MiB", Runtime: true,
			Help: "Maximum size of a single value",
			Detail: "The limit applies to a string value and to each element of a collection. Key names " +
				"are limited to 512 KiB. In a container below 1 GiB, [the default is lower](memory.md#large-values). " +
				"Values that already exceed the limit are kept.",
			value: sizeValue(&c.MaxValueBytes, 1<<10, 512<<20),
		},
		{
			Name: "read-consistency", Example: "lease", Runtime: true,
			Help: "Default consistency level for reads in a cluster",
			Detail: "A connection or an individual request can choose a different [level](consistency.md). " +
				"`lease` relies on clocks, while `linearizable` does not. Reads on a single node are " +
				"always linearizable.",
			value: enumValue{&c.ReadConsistency, ReadLevels(), nil},
		},
		{
			Name: "read-max-age", Example: "200ms", Runtime: true,
			Help:  "Default limit on how stale the data may be for reads at the bounded consistency level",
			value: durationValue(&c.ReadMaxAge, time.Millisecond, time.Hour),
		},
		{
			Name: "sweep-budget", Example: "5ms",
			Help: "Time to spend removing expired keys from memory in each 100 ms interval",
			Detail: "The server spends at least 25ms when many keys have expired or memory is full. " +
				"Clients never see expired keys, even before they are removed.",
			value: durationValue(&c.SweepBudget, 10*time.Microsecond, 50*time.Millisecond),
		},
	}
}

func peerSettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "peer-addr", Example: "127.0.0.1:8344",
			Help: "Address for connections from other nodes. auto listens only when needed, and none disables peers",
			Detail: "`auto` listens on the loopback interface if `cluster-secret-file`, `peer-tls-cert`, " +
				"`join` or `advertise-peer-addr` is set. It uses the port of `addr` plus 2, or any free " +
				"port if that one is in use. Peers must authenticate with the cluster secret or with " +
				"certificates, unless `allow-no-auth` is set. A node with `in-memory` cannot have peers. A " +
				"node with a peer address runs Raft even while it is the only member, which uses more CPU.",
			value: stringValue{&c.PeerAddr, "host:port"},
		},
		{
			Name: "join", Example: "10.0.0.1:8344,10.0.0.2:8344",
			Help: "Peer addresses of the cluster that a new node should join. The list may include the " +
				"node's own address",
			Detail: "You can give every node the same list. If all of the nodes are new, the first one in " +
				"the list creates the cluster. Once a node has joined, it needs the list again only if all " +
				"of its peers have changed their addresses.",
			value: stringValue{&c.Join, "host:port,…"},
		},
		{
			Name: "cluster-secret-file", Example: "/etc/vegadb/cluster.secret",
			Help: "File containing the secret shared by all nodes in the cluster. It is created if it does not exist",
			Detail: "The secret consists of 64 hexadecimal digits. A node that uses `join` needs a copy, " +
				"which you can print with `vega-client cluster token`. The secret authenticates nodes but " +
				"[does not encrypt their traffic](security.md#peer-authentication).",
			value: stringValue{&c.ClusterSecretFile, "file"},
		},
		{
			Name: "advertise-addr", Example: "db1.example.com:8342",
			Help:  "Address that clients should use to reach this node, if it differs from addr",
			value: stringValue{&c.AdvertiseAddr, "host:port"},
		},
		{
			Name: "advertise-redis-cluster-addr", Example: "db1.example.com:8345",
			Help: "Address that Redis Cluster clients should use. Defaults to the advertise-addr host and " +
				"the Redis Cluster port",
			value: stringValue{&c.AdvertiseRedisClusterAddr, "host:port"},
		},
		{
			Name: "advertise-peer-addr", Example: "db1.example.com:8344",
			Help:  "Address that other nodes should use to reach this node, if it differs from peer-addr",
			value: stringValue{&c.AdvertisePeerAddr, "host:port"},
		},
		{
			Name: "replicas", Example: "5",
			Help:   "Number of replicas per partition. Used only when this node creates a cluster",
			Detail: "After that, the number of replicas is a [cluster setting](#cluster-settings).",
			value:  intValue(&c.Replicas, 1, 9),
		},
		{
			Name: "name", Example: "db1",
			Help: "Name of this node in status output, events, logs and commands. Defaults to the host name",
			Detail: "A name has up to 64 characters, which may be letters, digits, `.`, `-` and `_`. Nodes " +
				"that share a name are displayed with their client port (`db1:7012`) or, if the ports also " +
				"match, with the first digits of their ID (`db1/3f2a`).",
			value: stringValue{&c.Name, "name"},
		},
		{
			Name: "zone", Example: "rack-4",
			Help:  "Failure zone of this node, such as a rack. Replicas are spread across zones",
			value: stringValue{&c.Zone, "name"},
		},
		{
			Name: "capacity", Example: "2",
			Help:  "Relative weight of this node. A node with capacity 2 holds twice as many replicas as one with 1",
			value: intValue(&c.Capacity, 1, 1000),
		},
		{
			Name: "peer-tls-cert", Example: "/etc/vegadb/peer.crt",
			Help: "PEM certificate chain that this node presents to its peers. It is reloaded when " +
				"the file changes",
			Detail: "Setting it enables mutual TLS between nodes. The certificate must be valid for both " +
				"server and client authentication.",
			value: stringValue{&c.PeerTLSCert, "file"},
		},
		{
			Name: "peer-tls-key", Example: "/etc/vegadb/peer.key",
			Help:  "PEM private key for peer-tls-cert",
			value: stringValue{&c.PeerTLSKey, "file"},
		},
		{
			Name: "peer-tls-ca", Example: "/etc/vegadb/peers-ca.crt",
			Help:  "PEM file with the CA certificates used to verify other nodes",
			value: stringValue{&c.PeerTLSCA, "file"},
		},
	}
}

func logSettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "log-segment-bytes", Example: "256MiB",
			Help:   "Size of each log segment file",
			Detail: "Segments are preallocated. A segment is made larger if necessary to fit a large value.",
			value:  sizeValue(&c.LogSegmentBytes, 1<<20, 4<<30),
		},
		{
			Name: "log-queue-bytes", Example: "128MiB",
			Help:   "Size of the queue for writes waiting on the disk. When it is full, writes fail with BUSY",
			Detail: "With less than 8 GiB of memory, [the default is lower](sizing.md#the-memory-budget).",
			value:  sizeValue(&c.LogQueueBytes, 1<<20, 16<<30),
		},
		{
			Name: "snapshot-log-bytes", Example: "1GiB",
			Help:   "Write snapshots once the log exceeds both this size and the size of the data",
			Detail: "A longer log uses more disk space and makes the next startup slower.",
			value:  sizeValue(&c.SnapshotLogBytes, 1<<20, maxSize),
		},
		{
			Name: "snapshot-keep", Example: "3",
			Help:   "Number of snapshots to keep for each partition",
			Detail: "If the newest snapshot is corrupt, the server falls back to an older one.",
			value:  intValue(&c.SnapshotKeep, 1, 100),
		},
		{
			Name: "snapshot-rate", Example: "50MiB",
			Help:  "Maximum rate at which snapshots are written, in bytes per second. Use 0 for no limit",
			value: sizeValue(&c.SnapshotRate, 64<<10, maxSize).orZero("none"),
		},
		{
			Name: "save", Redis: "save", Example: "3600 1 60 10000", Runtime: true,
			Help: "When to write dump.rdb for Redis tools, as pairs of seconds and changes",
			Detail: "The log keeps every write regardless of this setting. A server that " +
				"[replaces Redis](replace-redis.md#backup-jobs) uses Redis's default schedule. A cluster " +
				"member never writes the file.",
			value: scheduleValue{stringValue{&c.Save, "schedule"}},
		},
		{
			Name: "history", Example: "24h",
			Help: "How long to keep committed changes on disk. Use 0 to disable recording",
			Detail: "The change feed and undo read this history, and cannot go back any further. Use the " +
				"same value on every node.",
			value: durationValue(&c.History, time.Minute, maxDuration).orZero("never"),
		},
		{
			Name: "history-disk-percent", Example: "10",
			Help: "Percentage of free disk space that the change log may use. The oldest changes are removed first",
			Detail: "In this calculation, the space used by the change log itself counts as free, but the " +
				"space needed for the next snapshots does not. To keep the last minute of changes for " +
				"undo, the change log may exceed this percentage and use up to seven eighths of the free space.",
			value: intValue(&c.HistoryDiskPercent, 1, 40),
		},
	}
}

func securitySettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "auth-failures-per-minute", Example: "5",
			Help:  "Failed logins allowed per minute from one address before it must wait. Use 0 for no limit",
			value: intValue(&c.AuthFailuresPerMinute, 0, 1_000_000),
		},
		{
			Name: "tls-cert", Example: "/etc/vegadb/server.crt",
			Help:   "PEM certificate chain that enables TLS for clients. It is reloaded when the file changes",
			Detail: "Once it is set, `addr` rejects plaintext connections unless `tls-optional` or `tls-addr` is also set.",
			value:  stringValue{&c.TLSCert, "file"},
		},
		{
			Name: "tls-key", Example: "/etc/vegadb/server.key",
			Help:  "PEM private key for tls-cert",
			value: stringValue{&c.TLSKey, "file"},
		},
		{
			Name: "tls-optional", Example: "true",
			Help: "Accept plaintext connections as well as TLS connections on the client ports. Requires tls-cert",
			Detail: "Use this to [enable TLS without downtime](security.md#turn-on-tls-without-an-outage). " +
				"It does not apply to `tls-addr`, `admin-addr` or `peer-addr`.",
			value: boolValue{&c.TLSOptional},
		},
		{
			Name: "tls-client-ca", Example: "/etc/vegadb/clients.crt",
			Help: "PEM file with the CA certificates used to verify clients. Setting it makes client " +
				"certificates mandatory",
			Detail: "If `tls-addr` is set, it protects only that port.",
			value:  stringValue{&c.TLSClientCA, "file"},
		},
		{
			Name: "tls-min-version", Example: "1.2",
			Help:  "Minimum TLS version to accept",
			value: enumValue{&c.TLSMinVersion, []string{"1.2", "1.3"}, nil},
		},
		{
			Name: "admin-tls", Example: "true",
			Help: "Serve HTTPS on admin-addr, using tls-cert and tls-key",
			Detail: "Health checks must then use HTTPS too. Only the console and profiles " +
				"[can require a client certificate](security.md#the-console).",
			value: boolValue{&c.AdminTLS},
		},
		{
			Name: "debug-endpoints", Example: "true",
			Help:   "Serve Go profiling data at /debug/pprof on admin-addr",
			Detail: "Profiles can reveal memory contents, and collecting them slows down the server.",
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
			Help: "Maximum number of client connections",
			Detail: "The open file limit (`ulimit -n`) may allow fewer connections. If so, the server logs " +
				"this at startup.",
			value: intValue(&c.MaxConnections, 1, 10_000_000),
		},
		{
			Name: "max-connections-per-address", Example: "100", Runtime: true,
			Help:  "Maximum number of connections from a single address. Use 0 for no limit",
			value: intValue(&c.MaxConnectionsPerAddress, 0, 10_000_000),
		},
		{
			Name: "max-query-bytes", Redis: "client-query-buffer-limit", Example: "128MiB",
			Help:   "Maximum size of a single command, including all of its arguments",
			Detail: "It must be at least `max-value-bytes` plus 64 KiB.",
			value:  sizeValue(&c.MaxQueryBytes, 64<<10, 2<<30),
		},
		{
			Name: "max-pipeline-bytes", Example: "16MiB",
			Help: "Maximum size of a connection's requests that are in progress on other nodes",
			Detail: "Above it, the server stops reading from the connection until some of them complete. " +
				"A larger request is forwarded on its own.",
			value: sizeValue(&c.MaxPipelineBytes, 64<<10, 2<<30),
		},
		{
			Name: "output-limit", Example: "32MiB", Runtime: true,
			Help: "Maximum size of a connection's unsent replies. The connection is closed if it exceeds this",
			Detail: "A client that reads slowly, or that reads only after sending a short pipeline, is " +
				"slowed down rather than disconnected. In a container below 4 GiB, " +
				"[the default is lower](sizing.md#the-memory-budget).",
			value: sizeValue(&c.OutputLimit, 64<<10, maxSize),
		},
		{
			Name: "buffer-limit", Example: "2GiB", Runtime: true,
			Help: "Total memory for the requests, replies and scripts of all connections",
			Detail: "It must be at least `output-limit` and at least four times `max-value-bytes`. When " +
				"this memory is exhausted, most large requests [wait for their turn](memory.md#memory-for-clients), " +
				"while small requests are still served.",
			value: sizeValue(&c.BufferLimit, 1<<20, maxSize),
		},
		{
			Name: "work-limit", Example: "500000000", Runtime: true,
			Help: "Maximum steps of work for one command, or for the writes of a transaction or script",
			Detail: "A command that exceeds the limit fails without changing anything. The limit exists " +
				"because other writes to the partition must wait while the command runs. A step is " +
				"roughly one element visited, so a union of 30 sets with a million members each takes 30 " +
				"million steps. Cheaper work counts for less: a step searches 16 short list elements, or " +
				"scans 1 KiB of a bitmap.",
			value: intValue(&c.WorkLimit, 1000, math.MaxInt32),
		},
		{
			Name: "bulk-timeout", Example: "5m", Runtime: true,
			Help: "Maximum extra time granted to a script or transaction that processes a large amount of data",
			Detail: "A script or transaction is granted about one extra second per MiB of data that it " +
				"uses, and per 10,000 keys that it scans. This time is added to `proxy-timeout` and to " +
				"the five seconds that other writes will wait for it.",
			value: durationValue(&c.BulkTimeout, 0, 10*time.Minute),
		},
		{
			Name: "handshake-timeout", Example: "10s", Runtime: true,
			Help:  "Timeout for the TLS and native handshakes. With a users file, it also covers the login",
			value: durationValue(&c.HandshakeTimeout, 100*time.Millisecond, maxDuration),
		},
		{
			Name: "frame-timeout", Example: "1m", Runtime: true,
			Help:  "Timeout for receiving a complete command, measured from its first byte",
			value: durationValue(&c.FrameTimeout, 100*time.Millisecond, maxDuration),
		},
		{
			Name: "write-timeout", Example: "10s", Runtime: true,
			Help:  "Timeout for sending replies to a client that has stopped reading. Does not apply to subscribers",
			value: durationValue(&c.WriteTimeout, 100*time.Millisecond, maxDuration),
		},
		{
			Name: "idle-timeout", Redis: "timeout", Example: "5m", Runtime: true,
			Help:  "Close connections that have been idle for this long. Use 0 to keep them open",
			value: durationValue(&c.IdleTimeout, time.Second, maxDuration).orZero("never"),
		},
		{
			Name: "tcp-keepalive", Example: "1m", Runtime: true, Redis: "tcp-keepalive",
			Help:   "Idle time before TCP keepalive probes are sent to a client. Use 0 to disable them",
			Detail: "Changes apply only to new connections.",
			value:  durationValue(&c.TCPKeepalive, time.Second, 9*time.Hour).orZero("never"),
		},
	}
}

func processSettings(c *Server) []*Setting {
	return []*Setting{
		{
			Name: "busy-reply-threshold", Redis: "lua-time-limit", Example: "5000", Runtime: true,
			Help: "Reply BUSY to this node's RESP clients once a script has run for this many " +
				"milliseconds. Use 0 to disable",
			Detail: "Unlike in Redis, a slow script does not block other commands. Set this only for " +
				"applications that rely on the BUSY error to detect slow scripts.",
			value: intValue(&c.BusyAfter, 0, 1<<30),
		},
		{
			Name: "io-threads", Redis: "io-threads", Example: "4",
			Help:  "Number of event loops that serve connections. Use 0 for most of the CPUs, up to 32",
			value: intValue(&c.IOThreads, 0, 1024),
		},
		{
			Name: "log-format", Example: "json",
			Help: "Format of the log messages written to standard error",
			value: enumValue{
				&c.LogFormat, []string{"text", "json"}, map[string]string{"legacy": "text", "logfmt": "text"},
			},
		},
		{
			Name: "otlp-endpoint", Example: "http://127.0.0.1:4318",
			Help: "URL of the OpenTelemetry collector to send traces to",
			Detail: "If it is empty, `OTEL_EXPORTER_OTLP_ENDPOINT` applies. " +
				"The server records a span for each command that takes 100 ms or longer, and for each " +
				"command that [a client asks to trace](traces.md). Metrics are served " +
				"separately, at `/metrics`.",
			value: stringValue{&c.OTLPEndpoint, "url"},
		},
		{
			Name: "trace-every", Example: "10000",
			Help:  "With otlp-endpoint, also trace a sample of one in this many commands. Use 0 to disable sampling",
			value: intValue(&c.TraceEvery, 0, 1<<30),
		},
		{
			Name: "log-level", Example: "debug", Runtime: true,
			Help:  "Minimum severity of the messages to log",
			value: enumValue{&c.LogLevel, []string{"debug", "info", "warn", "error"}, nil},
		},
		{
			Name: "shutdown-timeout", Example: "3s",
			Help: "How long running commands are given to finish after SIGTERM",
			Detail: "After this time, connections that are still busy are closed. The log is always " +
				"flushed before the server exits.",
			value: durationValue(&c.ShutdownTimeout, 100*time.Millisecond, 10*time.Minute),
		},
	}
}
