package config

import (
	"io/fs"
	"time"
)

// Server holds all settings of one node. The table in settings.go defines the name, limits and
// documentation of each field; this struct only stores the values.
//
// Sizes are in bytes. Zero means "none" or "no limit" if the table says so.
type Server struct {
	// Listening.
	Addr        string
	AdminAddr   string // empty: no admin HTTP
	AdminHosts  string // names, separated by commas; see AdminNames
	Console     string // ConsoleNone …
	AllowNoAuth bool

	ProtectedMode string // "yes" or "no"
	ImageIgnore   string // variables and paths, comma-separated

	UnixSocket     string // path; "": none
	UnixSocketMode fs.FileMode

	// Data.
	DataDir        string
	InMemory       bool
	Fsync          string // FsyncAlways, FsyncEverySec or FsyncNever
	Partitions     int    // 0: as in the data directory; a new one splits by itself
	MemoryLimit    int64  // 0: none
	Eviction       string // see EvictionPolicies
	Compression    bool   // compress values in memory
	Dictionary     string // file for Compression, which it turns on; "": none
	KeyspaceEvents string // as notify-keyspace-events in Redis
	MaxValueBytes  int64
	SweepBudget    time.Duration // time per sweep; there is one every 100 ms

	// Default consistency of reads in a cluster.
	ReadConsistency string        // one of ReadLevels
	ReadMaxAge      time.Duration // for the level bounded

	// Cluster.
	RedisClusterAddr  string // RedisClusterAuto, RedisClusterNone or host:port
	ProxyTimeout      time.Duration
	SentinelAddr      string // "": none
	SentinelNames     string // comma-separated
	PeerAddr          string // PeerAuto, PeerNone or host:port
	AdvertiseAddr     string // "": the address on which the node listens
	AdvertisePeerAddr string // the same for peers

	AdvertiseRedisClusterAddr string // the same for clients of Redis Cluster

	Name              string // "": the host name
	Join              string // peer addresses, comma-separated
	Zone              string
	Capacity          int
	Replicas          int
	ClusterSecretFile string // "": nodes authenticate with certificates, or not at all
	PeerTLSCert       string
	PeerTLSKey        string
	PeerTLSCA         string

	// Log and snapshots.
	LogSegmentBytes    int64
	LogQueueBytes      int64
	SnapshotLogBytes   int64
	SnapshotKeep       int
	SnapshotRate       int64         // bytes per second; 0: no limit
	History            time.Duration // 0: none is recorded
	HistoryDiskPercent int

	// Security.
	UsersFile             string
	InlineUsers           string // an ACL file as text, from a redis.conf. It is not a setting, and excludes UsersFile
	RemovedCommands       string // rules such as "-flushall -keys" for every user, from rename-command. Not a setting
	RequirePass           string // the password of the user default; "": none
	ACLPubSubDefault      string // ResetChannels or AllChannels
	ACLPasswordHash       string // HashPBKDF2 or HashSHA256
	ACLLogMaxLen          int
	AuthFailuresPerMinute int // per address, 0: no limit
	TLSCert               string
	TLSKey                string
	TLSOptional           bool // the client ports also serve clients without TLS
	TLSClientCA           string
	TLSMinVersion         string // "1.2" or "1.3"
	AdminTLS              bool   // AdminAddr serves HTTPS, with TLSCert
	DebugEndpoints        bool

	// Connections and limits.
	MaxConnections           int
	MaxConnectionsPerAddress int // 0: no limit
	MaxQueryBytes            int64
	MaxPipelineBytes         int64
	OutputLimit              int64
	BufferLimit              int64
	bufferShare              Memory // see BufferBase
	WorkLimit                int
	HandshakeTimeout         time.Duration
	FrameTimeout             time.Duration
	WriteTimeout             time.Duration
	IdleTimeout              time.Duration // 0: never
	BulkTimeout              time.Duration
	BusyAfter                int // ms; 0: never
	SlowAfter                int // µs; -1: never
	SlowKept                 int // commands
	LargeRequestBytes        int // -1: never
	LargeRequestsKept        int
	LargeReplyBytes          int // -1: never
	LargeRepliesKept         int
	TCPKeepalive             time.Duration // 0: off

	// Process.
	IOThreads       int    // 0: DefaultIOThreads
	LogFormat       string // "text" or "json"
	OTLPEndpoint    string // URL of an OpenTelemetry collector; "": no traces
	TraceEvery      int    // one in this number of commands is traced; 0: only slow ones and those of traced clients
	LogLevel        string // "debug", "info", "warn" or "error"
	ShutdownTimeout time.Duration
}

// Special values of PeerAddr and RedisClusterAddr.
const (
	PeerAuto = "auto" // only if HasPeers; on loopback, at the client port plus 2, or at any free port if that is taken
	PeerNone = "none" // no peers

	RedisClusterAuto = "auto" // on the host of Addr, at its port plus 3; closed if that is taken
	RedisClusterNone = "none" // closed
)

// What the console may do, as Server.Console names it.
const (
	ConsoleNone  = "none"  // statistics only
	ConsoleRead  = "read"  // nothing that changes data or the cluster
	ConsoleWrite = "write" // everything that the user's rules allow
)

// The durability policies, as Server.Fsync names them.
const (
	FsyncAlways   = "always"
	FsyncEverySec = "everysec"
	FsyncNever    = "never"
)

// EvictionPolicies are what Server.Eviction can be, with Redis's names.
func EvictionPolicies() []string {
	return []string{
		"noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random",
		"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
	}
}

// ReadLevels are what Server.ReadConsistency can be, from the strongest on.
func ReadLevels() []string { return []string{"linearizable", "lease", "session", "bounded", "local"} }

// Default returns the settings of a server started with no flags: durable,
// on loopback, with limits that fit a small machine.
func Default() Server {
	return Server{
		Addr:      "127.0.0.1:8342",
		AdminAddr: "127.0.0.1:8343",
		Console:   ConsoleRead,

		ProtectedMode:  "yes",
		UnixSocketMode: 0o700,

		DataDir:       "./vega-data",
		Fsync:         FsyncAlways,
		Eviction:      "noeviction",
		MaxValueBytes: 64 << 20,
		SweepBudget:   time.Millisecond,

		ReadConsistency: "lease",
		ReadMaxAge:      time.Second,

		PeerAddr: PeerAuto, RedisClusterAddr: RedisClusterAuto,
		ProxyTimeout: 5 * time.Second, SentinelNames: "mymaster",
		Capacity: 1,
		Replicas: 3,

		LogSegmentBytes:  64 << 20,
		LogQueueBytes:    64 << 20,
		SnapshotLogBytes: 256 << 20,
		SnapshotKeep:     2,

		History:            time.Hour,
		HistoryDiskPercent: 25,

		AuthFailuresPerMinute: 30,
		ACLPubSubDefault:      ResetChannels,
		ACLPasswordHash:       HashPBKDF2,
		ACLLogMaxLen:          128,
		TLSMinVersion:         "1.3",

		MaxConnections:   10000,
		MaxQueryBytes:    512 << 20,
		MaxPipelineBytes: 64 << 20,
		OutputLimit:      256 << 20,
		BufferLimit:      defaultBufferLimit,
		BulkTimeout:      time.Minute,
		WorkLimit:        50_000_000,
		HandshakeTimeout: 5 * time.Second,
		FrameTimeout:     30 * time.Second,
		SlowAfter:        DefaultSlowAfter,
		SlowKept:         128,
		WriteTimeout:     30 * time.Second,
		TCPKeepalive:     DefaultTCPKeepalive,

		LargeRequestBytes: 1 << 20, LargeRequestsKept: 128,
		LargeReplyBytes: 1 << 20, LargeRepliesKept: 128,

		LogFormat:       "text",
		LogLevel:        "info",
		ShutdownTimeout: 10 * time.Second,
	}
}
