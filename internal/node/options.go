package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/admin"
	"github.com/prakashpandey/vegadb/internal/node/copies/importer"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/reporting"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Machine is the environment in which a node runs. Each field defaults to the real implementation,
// and tests and simulations substitute their own.
type Machine struct {
	FS         vfs.FS
	SettingsFS vfs.FS // contains the users file and the compression dictionary
	Network    network.Network
	Clock      func() time.Time // the wall clock
	// Elapsed returns the monotonic time since an arbitrary fixed point. By default, it uses the
	// monotonic reading in the times returned by Clock, which time.Now provides.
	Elapsed func() time.Duration
	// DiskSpace replaces vfs.DiskSpace for the health checks and for placement.
	DiskSpace func(dir string) (vfs.Space, error)
	// Adjust, if set, modifies the options before Open uses them. Simulations use it to set sizes
	// for which the server has no setting.
	Adjust func(*Options)
}

// stopwatch returns a function that reports the monotonic time elapsed since stopwatch was called.
func (m *Machine) stopwatch() func() time.Duration {
	if elapsed := m.Elapsed; elapsed != nil {
		began := elapsed()
		return func() time.Duration { return elapsed() - began }
	}
	began := time.Now()
	return func() time.Duration { return time.Since(began) }
}

// Options configures a node. A zero field selects the default value, if there is one.
type Options struct {
	// Commands is the command table that is used to execute log entries. It is required.
	Commands *command.Table

	Machine
	Dir string // data directory; if empty, nothing is stored on disk
	// Import identifies the source of a new node's initial data, and OpenImport opens that source.
	// If Import is empty, the node starts without any data.
	Import     string
	OpenImport func(context.Context) (importer.Source, error)
	// RestoreLibraries compiles and stores the imported function libraries. The import is not
	// complete until it has succeeded.
	RestoreLibraries func(ctx context.Context, sources [][]byte) error
	RedisFiles       []string // see datadir.Want

	// Partitions is the initial number of partitions. If it is zero, the node uses the number in
	// the existing data directory, the cluster's number, or a default with automatic splits
	// enabled.
	Partitions int

	Durability wal.SyncPolicy

	Budget *footprint.Budget // memory budget of the process; nil means no limit

	Compression *compression.Codec // compresses values in memory; nil disables compression
	// DictionaryFile is the path of a compression dictionary in SettingsFS. If it is set, Open replaces Compression.
	DictionaryFile string

	MemoryLimit int64 // maximum size of the data; zero means no limit
	// MaxValueBytes is the maximum size of an imported string or element. Zero means
	// command.MaxValueBytes.
	MaxValueBytes int64
	// Databases is the number of databases that the node asks for; see catalog.Databases. Zero means
	// database.Low.
	Databases int
	// ContainerFor returns the container size that an import recommends for the given data size. It
	// is required if Import is set.
	ContainerFor     func(data int64) int64
	MaxRecordBytes   int64 // maximum size of a log record; see also partition.Set.AllowEntries
	LogSegmentBytes  int64
	LogQueueBytes    int64
	SnapshotLogBytes int64 // snapshot when the log exceeds both this and the data size
	SnapshotKeep     int   // snapshots to retain per partition; at least 1
	SnapshotRate     int64 // in bytes per second; zero means no limit

	// History is how long committed changes are retained in the change log. Zero disables
	// recording. See recorder.Options.
	History            time.Duration
	HistoryDiskPercent int
	HistoryFileBytes   int64

	// Cluster allows the node to have peers, and requires Dir to be set. If it is nil, the node can
	// never join a cluster, and its function libraries do not survive a restart.
	Cluster *ClusterOptions

	SweepBudget time.Duration // time limit for each sweeper pass; defaults to 1 ms

	Rand   io.Reader // defaults to crypto/rand.Reader
	Logger *slog.Logger
	// OnFatal is called when continuing could lose or corrupt data, for example after a failed
	// fsync. It should terminate the process.
	OnFatal func(error)
	// onPanic, if non-nil, receives the error for an entry that panicked. By default, the process
	// crashes. See Node.panicked.
	onPanic func(error)
}

// ClusterOptions configures a node that can have peers. A new node that does not join a cluster
// forms a cluster with a single member.
type ClusterOptions struct {
	PeerAddr      string   // host:port for peer connections; empty if standalone
	AdvertisePeer string   // address that other nodes use; defaults to PeerAddr
	Join          []string // peer addresses of members; used only until joined
	Name          string   // human-readable name; see meta.State.NameOf
	Zone          string   // machines in the same zone may fail together
	Capacity      uint32   // relative to other nodes; zero is treated as 1
	Replicas      int      // replicas per partition, if this node founds the cluster
	Version       string   // version of the binary
	Secret        []byte   // cluster secret, or nil; see transport.Options

	// NewestVersion is the highest peer protocol version to use. Zero means the newest version that
	// this build supports. It is set by rolling upgrade tests.
	NewestVersion uint8

	KeepBytes       int64 // see raftgroup.Options
	CatchUpBytes    int64 // see raftgroup.Options; default based on LogQueueBytes
	RetainBytes     int64 // see snapshots.SchedulerOptions
	GroupCommitFrom int   // see raftgroup.Options
	PaceFrom        int   // see raftgroup.Options; zero means 4
	// LargeFrom is the number of members at which a cluster is considered large (see
	// peers/relay.go). Zero means 13.
	LargeFrom int
	// KeepLeaders disables leadership transfers to preferred leaders. It is used by simulation
	// tests.
	KeepLeaders    bool
	NoProbes       bool          // for simulation tests; see peers.GossipConfig
	RequestTimeout time.Duration // see raftgroup.Options
	// CPUTime returns the CPU time that the process has used. If it is nil, the node never attributes
	// a delay to its own use of the CPU.
	CPUTime func() time.Duration
	// CPUQuota returns the number of cores that the process may use, or +Inf. It is required with CPUTime.
	CPUQuota func() float64
	// SecretCreated is true if Secret was generated during this startup, so that no other node can
	// know it.
	SecretCreated bool
	// SplitPeriod is the measurement period for automatic splits. Zero means crosspartition.Period.
	SplitPeriod time.Duration
	// RequestCost is for simulated clocks. See traffic.SplitMeter.RequestCost.
	RequestCost time.Duration
	TLS         *tls.Config
	// Settings returns the settings that should be the same on all nodes. It may be nil.
	Settings func() map[string]string
	// Archiver uploads the change log. If it is nil, the node rejects the archive setting.
	Archiver Archiver
	// BeforeDrop is called before a split deletes the moved keys, which lets tests delay the
	// deletion. It may be nil.
	BeforeDrop func(ctx context.Context)
	// OnVerdict lets tests watch the node's fitness. See peers.FitnessConfig.
	OnVerdict func(fitness.Verdict)
	// Requests serves a connection over which another node forwards its clients' requests. See
	// transport.Options.
	Requests func(conn net.Conn)
	// OnWait is passed to members.Search.OnWait.
	OnWait func()
	// Report and Top handle peers.CallReport and peers.CallTop from other nodes. They may be nil.
	Report, Top peers.CallHandler

	// FirstUsers defines the initial users if this node founds a cluster. See catalog.Users.
	FirstUsers string
	// Users receives every revision of the users, whether it comes from the log or from a peer. If
	// it is nil on one node, it must be nil on all nodes.
	Users peers.Users
	// MayJoin may be nil. See members.Config.
	MayJoin func() error
	// UsersProblem returns the value for wire.NodeStatus.UsersProblem. It may be nil.
	UsersProblem func() string
}

// Archiver uploads the node's change log.
type Archiver interface {
	admin.Archive
	reporting.Archive
}

// defaultQueueBytes is the default limit on the total size of entries that have been accepted but
// not yet written to disk.
const defaultQueueBytes = 64 << 20

// withDefaults returns o with its unset fields replaced by their defaults.
func withDefaults(o Options) Options {
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.Rand == nil {
		o.Rand = rand.Reader
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Partitions == 0 && o.Dir == "" {
		o.Partitions = o.defaultPartitions()
	}
	if o.LogQueueBytes <= 0 {
		o.LogQueueBytes = defaultQueueBytes
	}
	o.SweepBudget = cmp.Or(o.SweepBudget, time.Millisecond)
	o.SnapshotKeep = max(o.SnapshotKeep, 1)
	return o
}

// defaultPartitions returns the initial number of partitions for a new node or cluster. It does not
// depend on the machine, because the number affects visible behavior such as the order of the
// change feed. A single partition is fastest. However, a cluster without replication cannot split
// partitions, so it needs several from the start in order to use more than one node. See
// docs/design/sharding.md.
func (o *Options) defaultPartitions() int {
	const unreplicatedPartitions = 16
	if o.hasPeerAddr() && o.Cluster.Replicas == 1 {
		return unreplicatedPartitions
	}
	return 1
}

// hasPeerAddr reports whether the node has a peer address, which determines its mode. If it does,
// the partitions are Raft groups. Otherwise the node is standalone.
func (o *Options) hasPeerAddr() bool { return o.Cluster != nil && o.Cluster.PeerAddr != "" }

// sharedBytes returns the maximum size of a shared entry, which is a Raft entry that carries
// several independent writes. The entry must be small relative to a log segment, because each of
// its writes reserved log space as a small record.
func (o *Options) sharedBytes() int {
	const limit = 64 << 10
	return int(min(limit, cmp.Or(o.LogSegmentBytes/16, limit)))
}

// raftLogBytes returns the limit on the total size of the entries that all Raft groups hold in
// memory, excluding the proposal queue. It must be large enough for the largest record.
func (o *Options) raftLogBytes() int64 { return max(256<<20, 2*o.MaxRecordBytes) }

// catchUpBytes returns the value for raftgroup.Options.CatchUpBytes. The entries must fit in a
// peer's send queue and leave space for other frames.
func (o *Options) catchUpBytes() int64 {
	return cmp.Or(o.Cluster.CatchUpBytes, int64(o.messageBytes())/4)
}

// messageBytes returns the size limit for each peer's send queue, and for the received frames that
// are waiting for the Raft loop. If peers send more than that, the node applies backpressure by no
// longer reading from them. A single frame may exceed the limit.
func (o *Options) messageBytes() int {
	return int(min(max(o.LogQueueBytes, 4<<20), 64<<20))
}

// mayBeClaimed reports whether members of an existing cluster could connect to a new node that has
// these options, expecting to find one of their own nodes (see members.ClaimWait). That cannot
// happen if the node's port or secret is also new.
func (o *ClusterOptions) mayBeClaimed() bool {
	return !o.SecretCreated && len(o.Join) == 0 && o.PeerAddr != "" && !strings.HasSuffix(o.PeerAddr, ":0")
}
