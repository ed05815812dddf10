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
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/admin"
	"github.com/prakashpandey/vegadb/internal/node/copies/importer"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/status"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Machine is the environment of a node. The default of each field is the real one; tests and
// simulations replace them.
type Machine struct {
	FS         vfs.FS
	SettingsFS vfs.FS // has the users file and the compression dictionary
	Network    network.Network
	Clock      func() time.Time // the wall clock
	// Elapsed returns a monotonic time since any fixed moment. By default, it uses the monotonic part of
	// Clock's times, which time.Now provides.
	Elapsed func() time.Duration
	// Adjust changes the options before Open uses them. Simulations set sizes that a server has no setting for.
	Adjust func(*Options)
}

// stopwatch returns a function for the monotonic time since this call.
func (m *Machine) stopwatch() func() time.Duration {
	if elapsed := m.Elapsed; elapsed != nil {
		began := elapsed()
		return func() time.Duration { return elapsed() - began }
	}
	began := time.Now()
	return func() time.Duration { return time.Since(began) }
}

// Options configure a node. A zero value means the default, if there is one.
type Options struct {
	// Commands executes the entries of the logs. It is required.
	Commands *command.Table

	Machine
	Dir string // data directory; "": store nothing on disk
	// Import names the first data of a new node, and OpenImport opens it. If it is "", the node starts empty.
	Import     string
	OpenImport func(context.Context) (importer.Source, error)
	// RestoreLibraries compiles and stores the function libraries of the import, before that counts as complete.
	RestoreLibraries func(ctx context.Context, sources [][]byte) error
	RedisFiles       []string // see datadir.Want

	// Partitions is the initial number of partitions. 0 means the existing number, the cluster's number, or a default
	// with automatic splits.
	Partitions int

	Durability wal.SyncPolicy

	Budget *footprint.Budget // the memory of the process; nil: no limit

	Compression *compression.Codec // compresses values in memory; nil turns compression off
	// DictionaryFile is the path of a compression dictionary in SettingsFS. If it is set, Open replaces Compression.
	DictionaryFile string

	MemoryLimit      int64 // bytes of data; 0: no limit
	MaxValueBytes    int64 // of a string or element in the file of Import; 0: command.MaxValueBytes
	MaxRecordBytes   int64 // maximum size of a log record, and so of an atomic write
	LogSegmentBytes  int64
	LogQueueBytes    int64
	SnapshotLogBytes int64 // write snapshots when the log is larger than this and than the data
	SnapshotKeep     int   // number of snapshots to keep per partition, ≥ 1
	SnapshotRate     int64 // bytes per second; 0: no limit

	// History is how long committed changes are kept; 0: they are not recorded. See recorder.Options.
	History            time.Duration
	HistoryDiskPercent int
	HistoryFileBytes   int64

	// Cluster allows the node to have peers, and requires Dir. With nil, the node stays single, and
	// its function libraries do not survive a restart.
	Cluster *ClusterOptions

	SweepBudget time.Duration // time limit for each round of the sweeper; default 1 ms

	Rand   io.Reader // default: crypto/rand.Reader
	Logger *slog.Logger
	// OnFatal is called when continuing could lose or damage data, for example after a failed fsync. It
	// should end the process.
	OnFatal func(error)
}

// ClusterOptions allow a node to have peers. At first, the node is a cluster with one member.
type ClusterOptions struct {
	PeerAddr      string   // address of the peer port, host:port; "": the node is standalone
	AdvertisePeer string   // address at which other nodes reach it; default: PeerAddr
	Join          []string // peer addresses of members; only used while the node has no cluster
	Name          string   // for people; see meta.State.NameOf
	Zone          string   // machines in the same zone may fail together
	Capacity      uint32   // relative to other nodes; 0 counts as 1
	Replicas      int      // wanted replicas of each partition, if this node creates the cluster
	Version       string   // version of the program
	Secret        []byte   // secret of the cluster, see transport.Options; nil: none

	// highest peer protocol version to use; 0: that of this build. Tests of rolling upgrades set it
	NewestVersion uint8

	KeepBytes       int64         // see raftgroup.Options
	CatchUpBytes    int64         // see raftgroup.Options; the default depends on LogQueueBytes
	RetainBytes     int64         // see snapshots.SchedulerOptions
	GroupCommitFrom int           // see raftgroup.Options
	LargeFrom       int           // members from which the cluster is large (peers/relay.go); 0: 13
	KeepLeaders     bool          // no transfers to preferred leaders; for the laboratory's scenarios
	NoProbes        bool          // see peers.GossipConfig; for the same scenarios
	RequestTimeout  time.Duration // see raftgroup.Options
	SecretCreated   bool          // Secret was created at this start, so no other node can have it
	SplitPeriod     time.Duration // of the measurements for automatic splits; 0: crosspartition.Period
	TLS             *tls.Config
	Settings        func() map[string]string // returns the settings that should be equal on all nodes; may be nil
	// Archiver uploads the change log; nil: the node refuses the setting archive.
	Archiver Archiver
	// BeforeDrop is called before a split deletes the moved keys, so that tests can delay that. It may be nil.
	BeforeDrop func(ctx context.Context)
	// Requests serves a connection on which another node forwards requests of its clients; see
	// transport.Options.
	Requests func(conn net.Conn)
	// OnWait is members.Search.OnWait.
	OnWait func()
	// Report answers peers.CallReport of another node. It may be nil.
	Report peers.CallHandler

	// FirstUsers are the users of a cluster that this node creates: see catalog.Users.
	FirstUsers string
	// Users gets each revision of the users, from the log and from peers. If it is nil, it must be so on all nodes.
	Users peers.Users
	// UsersProblem returns wire.NodeStatus.UsersProblem. It may be nil.
	UsersProblem func() string
}

// Archiver uploads the node's change log.
type Archiver interface {
	admin.Archive
	status.Archive
}

// defaultQueueBytes limits the size of accepted entries that are not on disk yet.
const defaultQueueBytes = 64 << 20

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

// defaultPartitions returns the number of partitions with which a new node or cluster starts. It never depends on
// the machine, because the number affects results such as the order of the change feed. One partition is fastest,
// but a cluster without replication cannot split, and needs several to use more nodes. See docs/decisions/0069.
func (o *Options) defaultPartitions() int {
	const unreplicatedPartitions = 16
	if o.hasPeerAddr() && o.Cluster.Replicas == 1 {
		return unreplicatedPartitions
	}
	return 1
}

// hasPeerAddr decides the mode of the process: with a peer address, the partitions are Raft groups.
func (o *Options) hasPeerAddr() bool { return o.Cluster != nil && o.Cluster.PeerAddr != "" }

// sharedBytes limits a shared entry. It must also be small within a segment of the log, because its members
// have claimed their space there as small records.
func (o *Options) sharedBytes() int {
	const most = 64 << 10
	return int(min(most, cmp.Or(o.LogSegmentBytes/16, most)))
}

// raftLogBytes limits the entries that all groups together hold in memory, apart from the queue of proposals. The
// largest record must fit.
func (o *Options) raftLogBytes() int64 { return max(256<<20, 2*o.MaxRecordBytes) }

// catchUpBytes returns raftgroup.Options.CatchUpBytes. The entries must fit into the queue for a peer, next to the
// other frames.
func (o *Options) catchUpBytes() int64 {
	return cmp.Or(o.Cluster.CatchUpBytes, int64(o.messageBytes())/4)
}

// messageBytes limits the frames that wait for one peer, and the received frames that wait for the
// loop. If peers send more, the node stops reading from them (backpressure). A single frame may be larger.
func (o *Options) messageBytes() int {
	return int(min(max(o.LogQueueBytes, 4<<20), 64<<20))
}

// mayBeClaimed reports whether members of another cluster could connect to a new node with these options, and expect
// one of their own nodes: see members.ClaimWait. They cannot connect if the port or the secret is new too.
func (o *ClusterOptions) mayBeClaimed() bool {
	return !o.SecretCreated && len(o.Join) == 0 && o.PeerAddr != "" && !strings.HasSuffix(o.PeerAddr, ":0")
}
