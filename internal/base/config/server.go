package config

import (
	"io/fs"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// Server holds the settings of one node. It only stores the values. The name, valid range and
// documentation of each field are defined by the table in settings.go.
//
// Sizes are in bytes.
type Server struct {
	// Listeners.
	Addr        string
	AdminAddr   string // empty disables the admin server
	AdminHosts  string // comma-separated host names; see AdminNames
	Console     string // ConsoleNone, ConsoleRead or ConsoleWrite
	AllowNoAuth bool

	ProtectedMode string // "yes" or "no"
	ImageIgnore   string // comma-separated variable names and paths

	UnixSocket     string // socket path, or empty for none
	UnixSocketMode fs.FileMode

	// Data and durability.
	DataDir        string
	InMemory       bool
	Fsync          string // FsyncAlways, FsyncEverySec or FsyncNever
	Partitions     int    // 0 uses the stored count; a new cluster splits automatically
	MemoryLimit    int64  // 0 means no limit
	Eviction       string // one of EvictionPolicies
	Compression    bool   // compress values in memory
	Dictionary     string // optional dictionary file; implies Compression
	KeyspaceEvents string // same format as Redis's notify-keyspace-events
	MaxValueBytes  int64
	Databases      int
	SweepBudget    time.Duration // time limit for each expiration sweep, run every 100 ms

	// Default read consistency in a cluster.
	ReadConsistency string        // one of ReadLevels; empty on a router
	ReadMaxAge      time.Duration // maximum staleness of bounded reads

	// Cluster.
	RedisClusterAddr  string // RedisClusterAuto, RedisClusterNone or host:port
	ProxyTimeout      time.Duration
	TLSAddr           string // second client port, which requires TLS; empty disables it
	SentinelAddr      string // empty disables the Sentinel port
	SentinelNames     string // comma-separated
	PeerAddr          string // PeerAuto, PeerNone or host:port
	AdvertiseAddr     string // defaults to the listening address
	AdvertisePeerAddr string // defaults to the peer listening address

	AdvertiseRedisClusterAddr string // address advertised to Redis Cluster clients

	Name              string // defaults to the host name
	Join              string // comma-separated peer addresses
	Zone              string
	Capacity          int
	Replicas          int
	ClusterSecretFile string // empty if peers use certificates or no authentication
	PeerTLSCert       string
	PeerTLSKey        string
	PeerTLSCA         string

	// Log and snapshots.
	LogSegmentBytes    int64
	LogQueueBytes      int64
	SnapshotLogBytes   int64
	SnapshotKeep       int
	SnapshotRate       int64         // bytes per second; 0 means no limit
	Save               string        // schedule for Redis's snapshot file; see SavePoints
	History            time.Duration // change log retention; 0 disables recording
	HistoryDiskPercent int

	// Security.
	UsersFile string
	// InlineUsers holds the users defined in redis.conf, in ACL file format. It has no flag of its
	// own and cannot be combined with UsersFile.
	InlineUsers string
	// CredentialsDir is where systemd has put its copies of the service's files (LoadCredential), if
	// anywhere. It has no flag.
	CredentialsDir        string
	DisabledCommands      string // comma-separated; see DisabledCommandNames
	RequirePass           string // the default user's password, or empty for none
	ACLPubSubDefault      string // ResetChannels or AllChannels
	ACLPasswordHash       string // HashPBKDF2 or HashSHA256
	ACLLogMaxLen          int
	AuthFailuresPerMinute int // per address; 0 means no limit
	TLSCert               string
	TLSKey                string
	TLSOptional           bool // client ports also accept plaintext connections
	TLSClientCA           string
	TLSMinVersion         string // "1.2" or "1.3"
	AdminTLS              bool   // serve HTTPS on AdminAddr, using TLSCert
	DebugEndpoints        bool

	// Connections and limits.
	MaxConnections           int
	MaxConnectionsPerAddress int // 0 means no limit
	MaxQueryBytes            int64
	MaxPipelineBytes         int64
	OutputLimit              int64
	BufferLimit              int64
	bufferShare              Memory // see BufferBase
	// The fitted fields hold the defaults that were last derived from the process's memory, or zero.
	fittedMemoryLimit int64
	fittedValueBytes  int64
	fittedOutputLimit int64
	WorkLimit         int
	HandshakeTimeout  time.Duration
	FrameTimeout      time.Duration
	WriteTimeout      time.Duration
	IdleTimeout       time.Duration // 0 disables the timeout
	BulkTimeout       time.Duration
	BusyAfter         int // in milliseconds; 0 disables BUSY replies
	SlowAfter         int // in microseconds; -1 disables SLOWLOG
	SlowKept          int // maximum number of SLOWLOG entries
	LargeRequestBytes int // -1 disables logging of large requests
	LargeRequestsKept int
	LargeReplyBytes   int // -1 disables logging of large replies
	LargeRepliesKept  int
	TCPKeepalive      time.Duration // 0 disables keepalive probes

	// Process.
	IOThreads       int    // 0 selects the default
	LogFormat       string // "text" or "json"
	OTLPEndpoint    string // OpenTelemetry collector URL; empty disables tracing
	TraceEvery      int    // trace one in this many commands; 0 disables sampling
	LogLevel        string // "debug", "info", "warn" or "error"
	ShutdownTimeout time.Duration
}

// Special values of PeerAddr and RedisClusterAddr.
const (
	// PeerAuto listens for peers only if HasPeers is true. It uses the client port plus 2 on the
	// loopback interface, or any free port if that one is in use.
	PeerAuto = "auto"
	// PeerNone runs the node without peers.
	PeerNone = "none"

	// RedisClusterAuto listens on the host of Addr, at its port plus 3. If that port is in use, the
	// listener is disabled.
	RedisClusterAuto = "auto"
	// RedisClusterNone disables the Redis Cluster listener.
	RedisClusterNone = "none"
)

// Values of Server.Console, which limits what the web console may do.
const (
	ConsoleNone  = "none"  // statistics only
	ConsoleRead  = "read"  // anything that does not modify data or the cluster
	ConsoleWrite = "write" // anything that the user's ACL rules allow
)

// Values of Server.Fsync, the durability policy.
const (
	FsyncAlways   = "always"
	FsyncEverySec = "everysec"
	FsyncNever    = "never"
)

// EvictionPolicies returns the valid values of Server.Eviction. The names are the same as in Redis.
func EvictionPolicies() []string {
	return []string{
		"noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random",
		"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
	}
}

// ReadLevels returns the valid values of Server.ReadConsistency, from strongest to weakest:
//
//   - linearizable sees every acknowledged write, because the leader checks with a majority.
//   - lease gives the same guarantee without that round trip, but relies on clocks.
//   - session sees every write that the same client has made or observed.
//   - bounded sees every write that is older than ReadMaxAge.
//   - local sees a replica's current data, however stale.
func ReadLevels() []string { return []string{"linearizable", "lease", "session", "bounded", "local"} }

// Default returns the settings of a server started without flags. It stores data durably, listens
// only on the loopback interface, and uses limits that suit a small machine.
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
		Databases:     database.Low,
		SweepBudget:   time.Millisecond,

		ReadConsistency: "linearizable",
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
